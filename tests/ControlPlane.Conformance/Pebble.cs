using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance;

/// <summary>Let's Encrypt's test CA on loopback, with a DNS server that resolves every name to one proxy.</summary>
internal sealed class Pebble : IAsyncDisposable
{
    private readonly int[] _ports = Scratch.FreePorts(4);
    private readonly X509Certificate2Collection _roots = [];
    private readonly BinaryProcess _dns;
    private readonly HttpClient _http;
    private readonly string _serverPem;

    private Pebble(Scratch scratch, IPEndPoint proxy, int lifetimeSeconds)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=pebble", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        var server = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        File.WriteAllText(scratch["pebble.crt"], _serverPem = server.ExportCertificatePem());
        File.WriteAllText(scratch["pebble.key"], key.ExportPkcs8PrivateKeyPem());
        File.WriteAllText(scratch["pebble.json"], $$"""
            { "pebble": {
              "listenAddress": "127.0.0.1:{{_ports[0]}}", "managementListenAddress": "127.0.0.1:{{_ports[1]}}",
              "certificate": "pebble.crt", "privateKey": "pebble.key", "httpPort": {{proxy.Port}},
              "certificateValidityPeriod": {{lifetimeSeconds}}
            } }
            """);
        _dns = BinaryProcess.Start("pebble-challtestsrv", scratch.DirectoryPath, null,
        [
            $"-dns01=127.0.0.1:{_ports[2]}", $"-management=127.0.0.1:{_ports[3]}", $"-defaultIPv4={proxy.Address}",
            "-defaultIPv6=", "-http01=", "-https01=", "-tlsalpn01=",
        ]);
        Process = BinaryProcess.Start("env", scratch.DirectoryPath, null,
        [
            "PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0", "pebble", "-strict", "-config=pebble.json",
            $"-dnsserver=127.0.0.1:{_ports[2]}",
        ]);
        var tls = new SslClientAuthenticationOptions { CertificateChainPolicy = Platform.Trust.Only([server]) };
        _http = new(new SocketsHttpHandler { UseProxy = false, SslOptions = tls });
    }

    public BinaryProcess Process { get; }

    public Uri DirectoryUrl => new($"https://127.0.0.1:{_ports[0]}/dir");

    /// <summary>Verifies the certificates that this CA issues.</summary>
    public X509ChainPolicy Trust => Platform.Trust.Only(_roots);

    /// <summary>Skips the test if Pebble is not installed.</summary>
    /// <param name="proxy">The HTTP address at which challenges are validated.</param>
    public static async Task<Pebble> StartAsync(Scratch scratch, IPEndPoint proxy, int lifetimeSeconds = 86400)
    {
        Assert.SkipWhen(TestImage.FindBinary("pebble") is null, "pebble is not installed");
        var ca = new Pebble(scratch, proxy, lifetimeSeconds);
        try
        {
            await ca.WhenServedAsync(ca.DirectoryUrl.AbsoluteUri);
            ca._roots.ImportFromPem(await ca.WhenServedAsync($"https://127.0.0.1:{ca._ports[1]}/roots/0"));
            return ca;
        }
        catch
        {
            await ca.DisposeAsync();
            throw;
        }
    }

    public async Task ConfigureAsync(JsonCluster cluster)
    {
        const string Class = "/apis/networking.k8s.io/v1/ingressclasses/controlplane";
        await cluster.UntilAsync(Class, found => found is not null);
        await cluster.PatchAsync(Class, $"""
            metadata:
              annotations:
                controlplane.dev/acme-directory: {DirectoryUrl}
                controlplane.dev/acme-email: admin@shop.example
                controlplane.dev/acme-ca: {JsonSerializer.Serialize(_serverPem)}
            """);
    }

    /// <summary>Changes DNS, with a command such as <c>add-a</c> or <c>set-servfail</c>.</summary>
    public async Task SetDnsAsync(string command, string host, params string[] addresses)
    {
        using var body = new StringContent(JsonSerializer.Serialize(new { host, addresses }));
        using var response = await _http.PostAsync($"http://127.0.0.1:{_ports[3]}/{command}", body);
        response.EnsureSuccessStatusCode();
    }

    /// <summary>Returns the serial number that a proxy presents, or null unless this CA vouches for it.</summary>
    public async Task<string?> SerialAsync(IPEndPoint proxy, string host)
    {
        try
        {
            using var connection = new TcpClient();
            await connection.ConnectAsync(proxy);
            await using var tls = new SslStream(connection.GetStream());
            await tls.AuthenticateAsClientAsync(
                new SslClientAuthenticationOptions { TargetHost = host, CertificateChainPolicy = Trust });
            return tls.RemoteCertificate!.GetSerialNumberString();
        }
        catch (Exception failure) when (failure is IOException or SocketException or AuthenticationException)
        {
            return null;
        }
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await Process.DisposeAsync();
        await _dns.DisposeAsync();
    }

    private Task<string?> WhenServedAsync(string url)
    {
        return Eventually.BecomesAsync(GetAsync, body => body is not null);

        async Task<string?> GetAsync()
        {
            try
            {
                return await _http.GetStringAsync(url);
            }
            catch (HttpRequestException)
            {
                return null;
            }
        }
    }
}
