using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace ControlPlane.Conformance.Security;

/// <summary>
/// An HTTPS server that omits its intermediate certificate, and the HTTP server that its certificate names for it.
/// Kestrel would download the intermediate itself, and send it.
/// </summary>
internal sealed class IncompleteChainServer : IDisposable
{
    private readonly TcpListener _server = new(IPAddress.Loopback, 0);
    private readonly TcpListener _downloads = new(IPAddress.Loopback, 0);
    private readonly X509Certificate2 _root = Issue("CN=root", null, Authority);
    private readonly X509Certificate2 _intermediate;
    private readonly X509Certificate2 _leaf;

    public IncompleteChainServer()
    {
        _server.Start();
        _downloads.Start();
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        var issuerUrl = new X509AuthorityInformationAccessExtension(null, [$"http://{_downloads.LocalEndpoint}/ca"]);
        _intermediate = Issue("CN=intermediate", _root, Authority);
        _leaf = Issue("CN=leaf", _intermediate, names.Build(), issuerUrl);
    }

    public string Url => $"https://{_server.LocalEndpoint}";

    public string RootPem => _root.ExportCertificatePem();

    private static X509Extension Authority => X509BasicConstraintsExtension.CreateForCertificateAuthority();

    /// <summary>Responds to one download of the intermediate.</summary>
    public async Task ServeIntermediateAsync()
    {
        using var client = await _downloads.AcceptTcpClientAsync();
        await RespondAsync(client.GetStream(), _intermediate.RawData);
    }

    /// <summary>Responds to one HTTPS request.</summary>
    public async Task ServeAsync(string body)
    {
        using var client = await _server.AcceptTcpClientAsync();
        await using var tls = new SslStream(client.GetStream());
        await tls.AuthenticateAsServerAsync(new SslServerAuthenticationOptions
        {
            ServerCertificateContext = SslStreamCertificateContext.Create(_leaf, null, offline: true),
        });
        await RespondAsync(tls, Encoding.UTF8.GetBytes(body));
    }

    public void Dispose()
    {
        _server.Dispose();
        _downloads.Dispose();
    }

    private static async Task RespondAsync(Stream stream, byte[] body)
    {
        using var request = new StreamReader(stream, leaveOpen: true);
        var line = await request.ReadLineAsync();
        while (!string.IsNullOrEmpty(line)) line = await request.ReadLineAsync();
        var head = $"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {body.Length}\r\n\r\n";
        await stream.WriteAsync(Encoding.ASCII.GetBytes(head));
        await stream.WriteAsync(body);
    }

    private static X509Certificate2 Issue(string subject, X509Certificate2? issuer, params X509Extension[] extensions)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256);
        foreach (var extension in extensions) request.CertificateExtensions.Add(extension);
        var now = DateTimeOffset.UtcNow;
        if (issuer is null) return request.CreateSelfSigned(now.AddDays(-1), now.AddDays(1));
        using var issued = request.Create(issuer, issuer.NotBefore, issuer.NotAfter, serialNumber: [1]);
        return issued.CopyWithPrivateKey(key);
    }
}
