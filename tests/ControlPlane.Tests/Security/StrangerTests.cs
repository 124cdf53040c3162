using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Agent.Images;
using ControlPlane.Agent.Registries;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Etcd.Client;
using ControlPlane.Etcd.Hosting;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Tests.ApiServer;
using ControlPlane.Tests.Replica.Hosting;
using PkiFolder = ControlPlane.Security.PkiFolder;

namespace ControlPlane.Tests.Security;

/// <summary>
/// An untrusted peer presents a certificate with an AIA issuer URL that never responds. It must not be fetched.
/// </summary>
public sealed class StrangerTests : IDisposable
{
    private static readonly IPEndPoint AnyPort = new(IPAddress.Loopback, 0);

    private readonly Scratch _scratch = new();
    private readonly TcpListener _issuerAddress = new(AnyPort);
    private readonly RenewableCertificate _stranger;

    public StrangerTests()
    {
        _issuerAddress.Start();
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=admin, O=system:masters", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(
            new X509AuthorityInformationAccessExtension(null, [$"http://{_issuerAddress.LocalEndpoint}/issuer.crt"]));
        var now = DateTimeOffset.UtcNow;
        using var issued = request.Create(
            new("CN=unknown"), X509SignatureGenerator.CreateForECDsa(key), now.AddDays(-1), now.AddDays(1), [1]);
        _stranger = new(issued.CopyWithPrivateKey(key));
    }

    public void Dispose()
    {
        _issuerAddress.Dispose();
        _scratch.Dispose();
    }

    [Fact]
    public async Task The_api_refuses_the_stranger_and_downloads_nothing()
    {
        var identity = Identity();
        var options = new ApiServerOptions
        {
            Listen = [AnyPort],
            ServerCertificate = identity.Certificate,
            ClientAuthority = identity.Authority,
        };
        await using var api = await ApiServerHost.StartAsync(options, new LocalStore(), CancellationToken.None);
        await AssertRefusedAsync(api.Addresses[0].Port);
    }

    [Fact]
    public async Task The_port_for_etcds_clients_refuses_the_stranger_and_downloads_nothing()
    {
        var identity = Identity();
        var options =
            new EtcdHostOptions { Listen = AnyPort, Tls = new(identity.Certificate, identity.Authority, _ => true) };
        await using var etcd = await EtcdHost.StartAsync(options, new LocalStore(), null, CancellationToken.None);
        await AssertRefusedAsync(etcd.Url.Port);
    }

    [Fact]
    public async Task The_port_for_members_refuses_the_stranger_and_downloads_nothing()
    {
        var identity = Identity();
        await using var members = await HostGroup.StartAsync(
            1, options => options with { Tls = new(identity.Certificate, [identity.Authority]) });
        await AssertRefusedAsync(IPEndPoint.Parse(members.Options(0).PeerListen!).Port);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_client_downloads_nothing_for_a_strange_server(bool skipsVerification)
    {
        var config = new ClientConfig { Servers = [], SkipsServerVerification = skipsVerification };

        var refusal = await CallStrangeServerAsync(async port =>
        {
            await using var secured = await ConnectAsync(port);
            await secured.AuthenticateAsClientAsync(ClientTls.Of(config));
        });

        Assert.Equal(skipsVerification ? null : typeof(AuthenticationException), refusal?.GetType());
    }

    [Fact]
    public async Task A_client_of_etcd_without_authorities_refuses_a_strange_server_and_downloads_nothing()
    {
        var refusal = await CallStrangeServerAsync(async port =>
        {
            using var etcd = new EtcdConnection(new($"https://127.0.0.1:{port}"), credentials: null);
            await etcd.Maintenance.StatusAsync(new());
        });

        Assert.IsType<AuthenticationException>(refusal?.GetBaseException());
    }

    [Fact]
    public async Task A_pull_from_a_strange_registry_downloads_nothing_and_says_why_it_fails()
    {
        using var http = new HttpMessageInvoker(new SocketsHttpHandler
        {
            UseProxy = false,
            SslOptions = ClientTls.TrustingMachineRoots(),
        });

        var refusal = await CallStrangeServerAsync(port =>
            new RegistryClient(http, RegistryAddresses.Parse($"r.lan=https://127.0.0.1:{port}"), TimeProvider.System)
                .Open(ImageReference.Parse("r.lan/web:1"), null, new())[0]
                .GetManifestAsync("1", CancellationToken.None));

        Assert.Contains("certificate is invalid", Assert.IsType<RegistryException>(refusal).Message);
        Assert.Contains("must trust the registry's CA", refusal.Message);
    }

    /// <returns>The exception that the call threw.</returns>
    private async Task<Exception?> CallStrangeServerAsync(Func<int, Task> call)
    {
        using var server = new TcpListener(AnyPort);
        server.Start();
        var calling = Record.ExceptionAsync(() => call(((IPEndPoint)server.LocalEndpoint).Port));
        await using var served = new SslStream(new NetworkStream(await server.AcceptSocketAsync(), ownsSocket: true));
        await Record.ExceptionAsync(() => served.AuthenticateAsServerAsync(
            new SslServerAuthenticationOptions { ServerCertificateContext = _stranger.Context }));

        var ending = await calling;
        Assert.False(_issuerAddress.Pending());
        return ending;
    }

    private PkiFolder Identity() => PkiFolder.OpenOrCreate(_scratch["pki"], [], TimeProvider.System);

    private async Task AssertRefusedAsync(int port)
    {
        var tls = ClientTls.AcceptingAnyServer();
        tls.ClientCertificateContext = _stranger.Context;
        await using var secured = await ConnectAsync(port);
        var answerLength = 0;

        var ending = await Record.ExceptionAsync(async () =>
        {
            await secured.AuthenticateAsClientAsync(tls);
            await secured.WriteAsync("GET /version HTTP/1.1\r\nHost: server\r\n\r\n"u8.ToArray());
            answerLength = await secured.ReadAsync(new byte[1]).AsTask().WaitAsync(ServerFixture.Deadline);
        });

        Assert.False(_issuerAddress.Pending());
        Assert.True(ending is null or IOException or AuthenticationException, $"{ending}");
        Assert.Equal(0, answerLength);
    }

    private static async Task<SslStream> ConnectAsync(int port)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, port);
        return new(new NetworkStream(socket, ownsSocket: true));
    }
}
