using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Etcd.Client;
using ControlPlane.Etcd.Hosting;
using ControlPlane.Harness;
using ControlPlane.Images;
using ControlPlane.Images.Registries;
using ControlPlane.Replica;
using ControlPlane.Tests.Replica.Hosting;
using PkiDirectory = ControlPlane.Server.Security.PkiDirectory;

namespace ControlPlane.Tests.Security;

/// <summary>
/// An untrusted peer presents a certificate with an AIA issuer URL that never responds. It must not be fetched.
/// </summary>
public sealed class UntrustedCertificateTests : IDisposable
{
    private static readonly IPEndPoint AnyPort = new(IPAddress.Loopback, 0);

    private readonly Scratch _scratch = new();
    private readonly TcpListener _issuerAddress = new(AnyPort);
    private readonly RenewableCertificate _untrusted;

    public UntrustedCertificateTests()
    {
        _issuerAddress.Start();
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=admin, O=system:masters", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(
            new X509AuthorityInformationAccessExtension(null, [$"http://{_issuerAddress.LocalEndpoint}/issuer.crt"]));
        var now = DateTimeOffset.UtcNow;
        using var issued = request.Create(
            new("CN=unknown"), X509SignatureGenerator.CreateForECDsa(key), now.AddDays(-1), now.AddDays(1), [1]);
        _untrusted = new(issued.CopyWithPrivateKey(key));
    }

    public void Dispose()
    {
        _issuerAddress.Dispose();
        _scratch.Dispose();
    }

    [Fact]
    public async Task The_api_rejects_an_untrusted_client_and_downloads_nothing()
    {
        var identity = Identity();
        var options = new ApiServerOptions
        {
            Listen = [AnyPort],
            ServerCertificate = identity.Certificate,
            ClientTrust = identity.Trust,
        };
        await using var api = await ApiServerHost.StartAsync(options, new LocalStore(), CancellationToken.None);
        await AssertRejectedAsync(api.Addresses[0].Port);
    }

    [Fact]
    public async Task The_etcd_port_rejects_an_untrusted_client_and_downloads_nothing()
    {
        var identity = Identity();
        var options =
            new EtcdHostOptions { Listen = AnyPort, Tls = new(identity.Certificate, identity.Trust, _ => true) };
        await using var etcd = await EtcdHost.StartAsync(options, new LocalStore(), null, CancellationToken.None);
        await AssertRejectedAsync(etcd.Url.Port);
    }

    [Fact]
    public async Task The_peer_port_rejects_an_untrusted_client_and_downloads_nothing()
    {
        var identity = Identity();
        await using var members = await HostGroup.StartAsync(
            1, options => options with { Tls = new(identity.Certificate, identity.Trust) });
        await AssertRejectedAsync(IPEndPoint.Parse(members.Options(0).PeerListen!).Port);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_client_downloads_nothing_for_an_untrusted_server(bool skipsVerification)
    {
        var config = new ClientConfig { Servers = [], SkipsServerVerification = skipsVerification };

        var rejection = await CallUntrustedServerAsync(async port =>
        {
            await using var secured = await ConnectAsync(port);
            await secured.AuthenticateAsClientAsync(ClientTls.Of(config));
        });

        Assert.Equal(skipsVerification ? null : typeof(AuthenticationException), rejection?.GetType());
    }

    [Fact]
    public async Task An_etcd_client_without_CAs_rejects_an_untrusted_server_and_downloads_nothing()
    {
        var rejection = await CallUntrustedServerAsync(async port =>
        {
            using var etcd = new EtcdConnection(new($"https://127.0.0.1:{port}"), credentials: null);
            await etcd.Maintenance.StatusAsync(new());
        });

        Assert.IsType<AuthenticationException>(rejection?.GetBaseException());
    }

    [Fact]
    public async Task A_pull_from_an_untrusted_registry_downloads_nothing_and_reports_why_it_fails()
    {
        using var http = new HttpMessageInvoker(new SocketsHttpHandler
        {
            UseProxy = false,
            SslOptions = ClientTls.TrustingSystemRoots(),
        });

        var rejection = await CallUntrustedServerAsync(port =>
            new RegistryClient(http, RegistryAddresses.Parse($"r.lan=https://127.0.0.1:{port}"), TimeProvider.System)
                .Open(ImageReference.Parse("r.lan/web:1"), null, new())[0]
                .GetManifestAsync("1", CancellationToken.None));

        Assert.Contains("certificate is invalid", Assert.IsType<RegistryException>(rejection).Message);
        Assert.Contains("must trust the registry's CA", rejection.Message);
    }

    /// <returns>The exception that the call threw.</returns>
    private async Task<Exception?> CallUntrustedServerAsync(Func<int, Task> call)
    {
        using var server = new TcpListener(AnyPort);
        server.Start();
        var calling = Record.ExceptionAsync(() => call(((IPEndPoint)server.LocalEndpoint).Port));
        await using var served = new SslStream(new NetworkStream(await server.AcceptSocketAsync(), ownsSocket: true));
        await Record.ExceptionAsync(() => served.AuthenticateAsServerAsync(
            new SslServerAuthenticationOptions { ServerCertificateContext = _untrusted.Context }));

        var ending = await calling;
        Assert.False(_issuerAddress.Pending());
        return ending;
    }

    private PkiDirectory Identity() => SharedPki.CopyTo(_scratch["pki"], [], TimeProvider.System);

    private async Task AssertRejectedAsync(int port)
    {
        var tls = ClientTls.AcceptingAnyServer();
        tls.ClientCertificateContext = _untrusted.Context;
        await using var secured = await ConnectAsync(port);
        var responseLength = 0;

        var ending = await Record.ExceptionAsync(async () =>
        {
            await secured.AuthenticateAsClientAsync(tls);
            await secured.WriteAsync("GET /version HTTP/1.1\r\nHost: server\r\n\r\n"u8.ToArray());
            responseLength = await secured.ReadAsync(new byte[1]).AsTask().OrTimeoutAsync();
        });

        Assert.False(_issuerAddress.Pending());
        Assert.True(ending is null or IOException or AuthenticationException, $"{ending}");
        Assert.Equal(0, responseLength);
    }

    private static async Task<SslStream> ConnectAsync(int port)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, port);
        return new(new NetworkStream(socket, ownsSocket: true));
    }
}
