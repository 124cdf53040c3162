using System.Collections.Immutable;
using System.IO.Compression;
using ControlPlane.ApiServer.Definitions;
using ControlPlane.ApiServer.Http;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Discovery;

/// <summary>Serves discovery and OpenAPI: <c>/version</c>, <c>/api…</c>, <c>/apis…</c> and <c>/openapi…</c>.</summary>
/// <param name="remote">Returns the aggregated APIs.</param>
internal sealed class DiscoveryEndpoint(ServedKinds kinds, Func<ImmutableArray<RemoteApi>> remote, Func<string> address)
{
    private const int GzipThresholdBytes = 16 * 1024;

    // Rebuilt when a CRD or an APIService changes the served resources.
    private volatile DiscoveryPages _pages = new(kinds.BuiltIn, [], address);

    /// <summary>Returns false if this endpoint does not serve the path.</summary>
    public async Task<bool> TryServeAsync(HttpContext http, string path)
    {
        var registry = kinds.Latest;
        var apis = remote();
        var pages = _pages;
        if (!ReferenceEquals(pages.Registry, registry) || !pages.Remote.SequenceEqual(apis))
        {
            _pages = pages = new(registry, apis, address);
        }

        if (pages.Find(http.Request, path.Length > 1 ? path.TrimEnd('/') : path) is not { } page) return false;
        http.Request.RequireGet();
        if (page.RedirectTo is { } target)
        {
            http.Response.Redirect(target, permanent: true);
            return true;
        }

        await SendAsync(http, page);
        return true;
    }

    private static async Task SendAsync(HttpContext http, DiscoveryPage page)
    {
        var request = http.Request;
        var response = http.Response;
        response.Headers.ETag = page.Tag;
        response.Headers.Vary = "Accept, Accept-Encoding";
        // A document whose URL contains its hash is immutable.
        response.Headers.CacheControl = page.IsImmutable ? "public, immutable, max-age=31536000" : "public";
        if (request.Headers.IfNoneMatch.ToString() == page.Tag)
        {
            response.StatusCode = StatusCodes.Status304NotModified;
            return;
        }

        response.ContentType = page.ContentType;
        if (page.Bytes.Length >= GzipThresholdBytes
            && request.AcceptsGzip())
        {
            response.Headers.ContentEncoding = "gzip";
            if (HttpMethods.IsHead(request.Method)) return;
            await using var gzip = new GZipStream(
                response.BodyWriter.AsStream(leaveOpen: true), CompressionLevel.Fastest);
            await gzip.WriteAsync(page.Bytes, http.RequestAborted);
            return;
        }

        response.ContentLength = page.Bytes.Length;
        if (!HttpMethods.IsHead(request.Method))
        {
            await response.BodyWriter.WriteChunkedAsync(page.Bytes, http.RequestAborted);
        }
    }
}
