using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace ControlPlane.Harness.Backends;

/// <summary>
/// An HTTPS server on loopback that plays webhooks and aggregated APIs. Its certificate is for 127.0.0.1 and
/// <c>backend.default.svc</c>, and is issued by an intermediate CA.
/// </summary>
internal sealed class FakeBackend : IAsyncDisposable
{
    private static readonly X509Certificate2 Root = Issue("root", null);
    private static readonly X509Certificate2 Intermediate = Issue("intermediate", Root);
    private static readonly X509Certificate2 Leaf = Issue("leaf", Intermediate, isServer: true);
    private static readonly X509Certificate2 LeafWithRootName = Issue("root", Root, isServer: true);

    private readonly WebApplication _app;

    private FakeBackend(bool hasRootName)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, listen =>
            listen.UseHttps(new HttpsConnectionAdapterOptions
            {
                ServerCertificate = hasRootName ? LeafWithRootName : Leaf,
                ServerCertificateChain = [Intermediate],
                ClientCertificateMode = ClientCertificateMode.AllowCertificate,
                ClientCertificateValidation = (_, _, _) => true,
            })));
        _app = builder.Build();
        _app.UseWebSockets();
        _app.Run(http => Routes.GetValueOrDefault(http.Request.Path.Value!, NotFoundAsync)(http));
    }

    public static string CaBundle => BundleOf(Root);

    public static string IntermediateBundle => BundleOf(Intermediate);

    /// <summary>Another CA that has the name of the one that issued the server's certificate.</summary>
    public static string ForeignBundle => BundleOf(Issue("intermediate", Root));

    public static string UnrelatedBundle => BundleOf(Issue("root", null));

    public Uri Address => new(_app.Urls.Single());

    public ConcurrentDictionary<string, RequestDelegate> Routes { get; } = [];

    /// <summary>The admission requests received, with the names of their webhooks.</summary>
    public ConcurrentQueue<(string Name, JsonObject Request)> Reviews { get; } = [];

    /// <param name="hasRootName">Whether its certificate has the subject of its CA, as those of Knative do.</param>
    public static async Task<FakeBackend> StartAsync(bool hasRootName = false)
    {
        var backend = new FakeBackend(hasRootName);
        await backend._app.StartAsync();
        return backend;
    }

    public static JsonObject Patched(string patch) => new()
    {
        ["allowed"] = true,
        ["patchType"] = "JSONPatch",
        ["patch"] = Convert.ToBase64String(Encoding.UTF8.GetBytes(patch)),
    };

    /// <summary>Serves a webhook at <c>/NAME</c>.</summary>
    /// <param name="respond">Returns the response to a request, by default with its UID. Null allows all.</param>
    /// <returns>The fields that a configuration requires, as members of a YAML flow mapping.</returns>
    public string Webhook(string name, Func<JsonObject, Task<JsonObject>>? respond = null, string version = "v1")
    {
        Routes[$"/{name}"] = async http =>
        {
            var review = (await JsonNode.ParseAsync(http.Request.Body))!;
            var request = review["request"]!.DeepClone().AsObject();
            Reviews.Enqueue((name, request));
            var response = respond is null ? new() { ["allowed"] = true } : await respond(request);
            response["uid"] ??= request["uid"]!.DeepClone();
            review["response"] = response;
            http.Response.ContentType = "application/json";
            await http.Response.WriteAsync(review.ToJsonString());
        };
        return $"name: {name}.example.com, sideEffects: None, admissionReviewVersions: [{version}], "
            + $"clientConfig: {{url: '{Address}{name}', caBundle: '{CaBundle}'}}";
    }

    public string Webhook(string name, JsonObject response) =>
        Webhook(name, _ => Task.FromResult(response.DeepClone().AsObject()));

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    private static Task NotFoundAsync(HttpContext http)
    {
        http.Response.StatusCode = 404;
        return Task.CompletedTask;
    }

    private static string BundleOf(X509Certificate2 certificate) =>
        Convert.ToBase64String(Encoding.ASCII.GetBytes(certificate.ExportCertificatePem()));

    private static X509Certificate2 Issue(string name, X509Certificate2? issuer, bool isServer = false)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        names.AddDnsName("backend.default.svc");
        request.CertificateExtensions.Add(
            isServer ? names.Build() : new X509BasicConstraintsExtension(true, false, 0, true));
        return issuer is null
            ? request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1))
            : request.Create(issuer, issuer.NotBefore, issuer.NotAfter, [1, .. RandomNumberGenerator.GetBytes(8)])
                .CopyWithPrivateKey(key);
    }
}
