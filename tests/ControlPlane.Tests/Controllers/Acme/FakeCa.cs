using System.Buffers.Text;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;

namespace ControlPlane.Tests.Controllers.Acme;

/// <summary>A CA with one order at a time, for faults that Pebble lacks. It verifies no signature.</summary>
internal sealed class FakeCa(TimeProvider time) : HttpMessageHandler
{
    private string _status = "", _chain = "";

    public List<string> Paths { get; } = [];

    public int OrderCount { get; private set; }

    /// <summary>Called after a request has taken effect. May replace the response, or throw.</summary>
    public Func<string, HttpResponseMessage?> Intercept { get; set; } = _ => null;

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        var path = request.RequestUri!.AbsolutePath;
        Paths.Add(path);
        if (path == "/new")
        {
            _status = "pending";
            OrderCount += 1;
        }

        if (path == "/challenge") _status = "ready";
        if (path == "/finalize") Issue(await request.Content!.ReadAsStringAsync(cancellationToken));
        var status = path == "/authorization" && _status != "pending" ? "valid" : _status;
        var response = Intercept(path) ?? new(HttpStatusCode.OK)
        {
            Content = new StringContent(path == "/certificate" ? _chain : $$"""
                { "newNonce": "@nonce", "newAccount": "@account", "newOrder": "@new", "status": "{{status}}",
                  "authorizations": ["@authorization"], "finalize": "@finalize", "certificate": "@certificate",
                  "challenges": [{ "type": "http-01", "token": "t", "url": "@challenge", "status": "{{status}}" }] }
                """.Replace("@", "https://ca.test/")),
        };
        response.Headers.Location = new("https://ca.test/order");
        response.Headers.Add("Replay-Nonce", "n");
        return response;
    }

    private void Issue(string signed)
    {
        var payload = JsonNode.Parse(Base64Url.DecodeFromChars(JsonNode.Parse(signed).Text("payload")));
        var request = CertificateRequest.LoadSigningRequest(Base64Url.DecodeFromChars(payload.Text("csr")),
            HashAlgorithmName.SHA256, CertificateRequestLoadOptions.UnsafeLoadCertificateExtensions);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var issued = request.Create(new("CN=ca"), X509SignatureGenerator.CreateForECDsa(key),
            time.GetUtcNow(), time.GetUtcNow().AddDays(90), [1]);
        _status = "valid";
        _chain = issued.ExportCertificatePem();
    }
}
