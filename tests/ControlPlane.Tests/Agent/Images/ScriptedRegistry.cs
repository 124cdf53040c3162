using System.Collections.Concurrent;
using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Harness.Images;
using ControlPlane.Images;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Tests.Agent.Images;

/// <summary>
/// A loopback registry that behaves like Docker Hub (tokens, an index, HEAD, ranges, a required User-Agent). A test can
/// override any response.
/// </summary>
internal sealed class ScriptedRegistry : IAsyncDisposable
{
    /// <summary>Paths with this prefix serve the same content as without it, for use as redirect targets.</summary>
    public const string Moved = "/moved";

    private readonly WebApplication _server;
    private readonly ConcurrentDictionary<string, byte[]> _content = new();

    private ScriptedRegistry(WebApplication server) => _server = server;

    /// <summary>Host and port.</summary>
    public string Authority => new Uri(_server.Urls.First()).Authority;

    /// <summary>Method, path and query of each request.</summary>
    public ConcurrentQueue<string> Requests { get; } = new();

    /// <summary>
    /// Called first for each request, with the content at its path. Returns true if it has responded.
    /// </summary>
    public Func<HttpContext, byte[], Task<bool>> Intercept { get; set; } = (_, _) => Task.FromResult(false);

    /// <summary>The scope in challenges, which the token request must include.</summary>
    public string Scope { get; set; } = "repository:other/name:pull";

    /// <summary>The password or refresh token that the token service requires, or null.</summary>
    public string? Secret { get; set; }

    public static async Task<ScriptedRegistry> StartAsync()
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.Logging.ClearProviders();
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        var registry = new ScriptedRegistry(builder.Build());
        registry._server.Run(registry.ServeAsync);
        await registry._server.StartAsync();
        return registry;
    }

    /// <summary>Publishes an image behind an index, with the tag <c>1</c>.</summary>
    /// <returns>The digest of the index.</returns>
    public string Push(string repository, TestImage image)
    {
        foreach (var blob in image.Layers.Append(image.Config))
        {
            _content[$"/v2/{repository}/blobs/{ContentDigest.Of(blob)}"] = blob;
        }

        var entry = PushManifest(repository, image.Manifest);
        entry["platform"] = new JsonObject { ["os"] = "linux", ["architecture"] = ImageManifest.Architecture };
        return (string)PushManifest(repository, IndexOf(entry))["digest"]!;
    }

    /// <summary>Publishes a manifest or an index by its digest, and moves the tag <c>1</c> to it.</summary>
    /// <returns>Its descriptor.</returns>
    public JsonObject PushManifest(string repository, byte[] manifest)
    {
        _content[$"/v2/{repository}/manifests/{ContentDigest.Of(manifest)}"] = manifest;
        _content[$"/v2/{repository}/manifests/1"] = manifest;
        return TestImage.Descriptor(manifest);
    }

    public static byte[] IndexOf(params JsonNode[] entries) =>
        Encoding.UTF8.GetBytes(new JsonObject { ["manifests"] = new JsonArray(entries) }.ToJsonString());

    public int Count(string method, string part) => Requests.Count(request =>
        request.StartsWith(method, StringComparison.Ordinal) && request.Contains(part, StringComparison.Ordinal));

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    private async Task ServeAsync(HttpContext context)
    {
        var request = context.Request;
        var response = context.Response;
        Requests.Enqueue($"{request.Method} {request.Path}{request.QueryString}");
        var path = (request.Path.StartsWithSegments(Moved, out var rest) ? rest : request.Path).Value!;
        var content = path == "/token" ? """{"token":"","access_token":"good"}"""u8.ToArray()
            : _content.GetValueOrDefault(path);
        if (await Intercept(context, content ?? [])) return;
        if (!request.Headers.UserAgent.ToString().StartsWith("controlplane/", StringComparison.Ordinal))
        {
            response.StatusCode = 403;
        }
        else if (path == "/token" ? !await MayHaveTokenAsync(request) : request.Headers.Authorization != "Bearer good")
        {
            response.StatusCode = 401;
            response.Headers.WWWAuthenticate =
                $"Basic realm=\"a, b\", BEARER Realm=\"http://{Authority}/token\" , service=mock,scope=\"{Scope}\"";
        }
        else if (content is null)
        {
            response.StatusCode = 404;
        }
        else
        {
            var from = (int)(request.GetTypedHeaders().Range?.Ranges.First().From ?? 0);
            response.StatusCode = from > 0 ? 206 : 200;
            response.ContentLength = content.Length - from;
            response.Headers["Docker-Content-Digest"] = ContentDigest.Of(content).ToString();
            if (request.Method != "HEAD") await response.Body.WriteAsync(content.AsMemory(from));
        }
    }

    private async Task<bool> MayHaveTokenAsync(HttpRequest request)
    {
        if (request.HasFormContentType)
        {
            var form = await request.ReadFormAsync();
            return form["refresh_token"] == Secret && form["scope"].ToString().Split(' ').Contains(Scope);
        }

        var basic = $"Basic {Convert.ToBase64String(Encoding.UTF8.GetBytes($"user:{Secret}"))}";
        return request.Query["service"] == "mock" && request.Query["scope"].Contains(Scope)
            && (Secret is null || request.Headers.Authorization == basic);
    }
}
