using System.Collections.Concurrent;
using System.Net;
using System.Text;
using ControlPlane.Images;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Harness.Images;

/// <summary>A registry that serves in memory, or on loopback for an agent.</summary>
internal sealed class FakeRegistry : HttpMessageHandler
{
    private readonly ConcurrentDictionary<string, byte[]> _content = new();

    /// <summary>The path and credentials of each request.</summary>
    public ConcurrentQueue<string> Requests { get; } = new();

    /// <summary>Whether to require <c>Bearer good</c>, which <c>/token</c> issues to <c>user:secret</c>.</summary>
    public bool RequiresToken { get; set; }

    /// <summary>Whether every request gets 429.</summary>
    public bool IsLimiting { get; set; }

    /// <summary>The number of bytes after which each response is cut off.</summary>
    public int? BreaksAfter { get; set; }

    /// <summary>The URLs that paths redirect to.</summary>
    public Dictionary<string, Uri> Redirects { get; } = [];

    /// <summary>Makes an image available.</summary>
    /// <param name="name">Repository and tag: <c>team/web:1</c>.</param>
    public void Add(string name, TestImage image)
    {
        var (repository, tag) = name.Split(':') is [var before, var after] ? (before, after) : (name, "latest");
        Add($"{repository}/manifests/{tag}", image.Manifest);
        Add($"{repository}/manifests/{image.Digest}", image.Manifest);
        foreach (var blob in image.Layers.Append(image.Config))
        {
            Add($"{repository}/blobs/{ContentDigest.Of(blob)}", blob);
        }
    }

    /// <summary>Returns the digest of a tag's manifest.</summary>
    public string DigestOf(string name) =>
        ContentDigest.Of(_content[$"/v2/{name.Replace(":", "/manifests/")}"]).ToString();

    public void Add(string path, byte[] content) => _content[$"/v2/{path}"] = content;

    /// <summary>Serves on a free port until disposed.</summary>
    /// <param name="address">Null for loopback.</param>
    public async Task<(WebApplication Server, string Address)> ServeAsync(IPAddress? address = null)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(address ?? IPAddress.Loopback, 0));
        var app = builder.Build();
        app.Run(async context =>
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, $"http://registry{context.Request.Path}");
            using var response = await SendAsync(request, context.RequestAborted);
            context.Response.StatusCode = (int)response.StatusCode;
            context.Response.ContentLength = response.Content.Headers.ContentLength;
            if (context.Request.Path.Value!.Contains("/manifests/"))
            {
                context.Response.ContentType = "application/vnd.oci.image.manifest.v1+json";
            }

            // The pages of a Python package index.
            if (context.Request.Path.Value.Contains("/simple/")) context.Response.ContentType = "text/html";
            await response.Content.CopyToAsync(context.Response.Body);
        });
        await app.StartAsync();
        return (app, new Uri(app.Urls.First()).Authority);
    }

    protected override Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        var path = request.RequestUri!.AbsolutePath;
        Requests.Enqueue($"{path} {request.Headers.Authorization}".TrimEnd());
        return Task.FromResult(Respond(request, path));
    }

    private HttpResponseMessage Respond(HttpRequestMessage request, string path)
    {
        if (IsLimiting) return new(HttpStatusCode.TooManyRequests);
        if (Redirects.TryGetValue(path, out var url)) return new(HttpStatusCode.Found) { Headers = { Location = url } };
        if (path == "/token")
        {
            var login = Convert.ToBase64String("user:secret"u8);
            return request.Headers.Authorization?.Parameter == login
                ? JsonResponse(HttpStatusCode.OK, """{"token":"good","expires_in":300}""")
                : JsonResponse(HttpStatusCode.Unauthorized, """{"errors":[{"message":"wrong login"}]}""");
        }

        if (RequiresToken && request.Headers.Authorization?.Parameter != "good")
        {
            var rejection = JsonResponse(
                HttpStatusCode.Unauthorized, """{"errors":[{"message":"authentication required"}]}""");
            rejection.Headers.WwwAuthenticate.Add(
                new("Bearer", "realm=\"https://auth.example/token\",service=\"fake\",scope=\"repository:x:pull\""));
            return rejection;
        }

        if (!_content.TryGetValue(path, out var content))
        {
            return JsonResponse(HttpStatusCode.NotFound, """{"errors":[{"message":"manifest unknown"}]}""");
        }

        var from = (int)(request.Headers.Range?.Ranges.First().From ?? 0);
        var response = new HttpResponseMessage(from > 0 ? HttpStatusCode.PartialContent : HttpStatusCode.OK);
        var part = content.AsSpan(from);
        response.Content = BreaksAfter is { } most && part.Length > most
            ? new StreamContent(new MemoryStream(part[..most].ToArray())) : new ByteArrayContent(part.ToArray());
        return response;
    }

    private static HttpResponseMessage JsonResponse(HttpStatusCode status, string json) => new(status)
    {
        Content = new ByteArrayContent(Encoding.UTF8.GetBytes(json)),
    };
}
