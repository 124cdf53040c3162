using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using ControlPlane.Harness.Backends;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Platform;

public sealed class RootStoreTests : IAsyncLifetime
{
    private static readonly string Root = PemOf(FakeBackend.CaBundle);
    private static readonly string Unrelated = PemOf(FakeBackend.UnrelatedBundle);

    private readonly Scratch _scratch = new();
    private readonly FakeTimeProvider _time = new();
    private readonly RootStore _store;
    private FakeBackend _backend = null!;

    public RootStoreTests()
    {
        Directory.CreateDirectory(_scratch["real/roots"]);
        Directory.CreateSymbolicLink(_scratch["roots"], _scratch["real/roots"]);
        _store = new RootStore(() => ["", _scratch["bundle.pem"], _scratch["roots"]], _time);
    }

    public async ValueTask InitializeAsync() => _backend = await FakeBackend.StartAsync();

    public async ValueTask DisposeAsync()
    {
        await _backend.DisposeAsync();
        _scratch.Dispose();
    }

    [Fact]
    public async Task A_root_is_found_among_damaged_blocks_and_unreadable_entries()
    {
        var damaged = PemEncoding.WriteString("CERTIFICATE", [1, 2, 3]);
        File.WriteAllText(_scratch["real/ca.pem"], $"# comment\n{damaged}\n{Root}\n");
        File.CreateSymbolicLink(_scratch["roots/relative.pem"], "../ca.pem");
        File.CreateSymbolicLink(_scratch["roots/dangling.pem"], "missing");
        File.CreateSymbolicLink(_scratch["roots/endless.pem"], "/dev/zero");
        Assert.Null(await RejectionAsync());
    }

    [Fact]
    public async Task Only_a_root_with_the_right_key_is_an_anchor()
    {
        var restricted = Root.Replace("CERTIFICATE", "TRUSTED CERTIFICATE");
        File.WriteAllLines(_scratch["bundle.pem"], [Unrelated, PemOf(FakeBackend.IntermediateBundle), restricted]);
        Assert.Contains("errors in the certificate chain", await RejectionAsync());
    }

    [Fact]
    public async Task A_trusted_certificate_for_another_host_is_rejected()
    {
        File.WriteAllText(_scratch["bundle.pem"], Root);
        Assert.Contains("RemoteCertificateNameMismatch", await RejectionAsync(host: "other.example.com"));
    }

    [Theory]
    [InlineData("1.3.6.1.5.5.7.3.1", 1, null)]
    [InlineData("1.3.6.1.5.5.7.3.1", -1, "NotTimeValid")]
    [InlineData("1.3.6.1.5.5.7.3.2", 1, "NotValidForUsage")]
    public async Task A_certificate_must_be_current_and_for_servers(string usage, int daysLeft, string? fault)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=server", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid(usage)], critical: false));
        var now = DateTimeOffset.UtcNow;
        using var certificate = request.CreateSelfSigned(now.AddDays(-2), now.AddDays(daysLeft));
        File.WriteAllText(_scratch["bundle.pem"], certificate.ExportCertificatePem());

        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var dialed = new TcpClient();
        await dialed.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        using var accepted = await listener.AcceptTcpClientAsync();
        await using var server = new SslStream(accepted.GetStream());
        await using var client = new SslStream(dialed.GetStream());
        var serving = Record.ExceptionAsync(() => server.AuthenticateAsServerAsync(certificate));
        var trust = Trust();
        trust.TargetHost = "server";
        var rejection = await Record.ExceptionAsync(() => client.AuthenticateAsClientAsync(trust));
        dialed.Close();
        await serving;
        if (fault is null) Assert.Null(rejection);
        else Assert.Contains(fault, rejection?.GetBaseException().Message);
    }

    [Fact]
    public async Task Adding_or_removing_a_root_applies_to_the_next_handshake()
    {
        Directory.SetLastWriteTimeUtc(_scratch["real/roots"], DateTime.UnixEpoch);
        Assert.NotNull(await RejectionAsync());
        File.WriteAllText(_scratch["roots/ca.pem"], Root);
        Directory.SetLastWriteTimeUtc(_scratch["real/roots"], DateTime.UnixEpoch.AddDays(1));
        Assert.Null(await RejectionAsync());
        File.Delete(_scratch["roots/ca.pem"]);
        Assert.NotNull(await RejectionAsync());
    }

    [Fact]
    public async Task A_file_that_is_edited_in_place_is_read_again_when_the_roots_expire()
    {
        File.WriteAllText(_scratch["roots/ca.pem"], Root);
        Assert.Null(await RejectionAsync());
        File.WriteAllText(_scratch["roots/ca.pem"], Unrelated);
        Assert.Null(await RejectionAsync());
        _time.Advance(RootStore.AgeMax + TimeSpan.FromSeconds(1));
        Assert.NotNull(await RejectionAsync());
    }

    private static string PemOf(string bundle) => Encoding.ASCII.GetString(Convert.FromBase64String(bundle));

    private SslClientAuthenticationOptions Trust()
    {
        var trust = ClientTls.TrustingSystemRoots();
        trust.RemoteCertificateValidationCallback = _store.CreateCallback(decide: null);
        return trust;
    }

    private async Task<string?> RejectionAsync(string? host = null)
    {
        using var http = new HttpClient(HttpHandlers.Create(Trust(), ProxyPolicy.Direct));
        http.DefaultRequestHeaders.Host = host;
        var failure = await Record.ExceptionAsync(() => http.GetAsync(_backend.Address));
        return failure is null ? null : Assert.IsType<AuthenticationException>(failure.GetBaseException()).Message;
    }
}
