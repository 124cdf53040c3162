using ControlPlane.Dashboard.Components;
using ControlPlane.Dashboard.Live;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace ControlPlane.Dashboard;

/// <summary>The routes of scripts, styles and images.</summary>
internal static class AssetEndpoints
{
    public static void MapAssets(this IEndpointRouteBuilder routes)
    {
        routes.MapGet("/assets/{version}/{**name}", context => SendAsync(context, $"{context.GetRouteValue("name")}"));
        routes.MapGet("/tools/{asset}", context => SendAsync(context, $"tools/{context.GetRouteValue("asset")}"));
        foreach (var name in (string[])["dashboard.css", "dashboard.js", "dashboard.svg"])
        {
            routes.MapGet("/" + name, context => SendAsync(context, name));
        }
    }

    // Read from the assembly for each request, so that the libraries stay off the heap.
    private static async Task SendAsync(HttpContext context, string name)
    {
        SecurityHeaders.Add(context);
        await using var asset = EmbeddedAssets.Open(name);
        if (asset is null)
        {
            context.Response.StatusCode = StatusCodes.Status404NotFound;
            return;
        }

        // During an upgrade, the page can be from a server of another release.
        if (EmbeddedAssets.Version.Equals(context.GetRouteValue("version")))
        {
            context.Response.Headers.CacheControl = "max-age=31536000, immutable";
        }

        context.Response.ContentLength = asset.Length;
        context.Response.ContentType = Path.GetExtension(name) switch
        {
            ".js" or ".mjs" => "text/javascript; charset=utf-8",
            ".css" => "text/css; charset=utf-8",
            ".svg" => "image/svg+xml",
            _ => "text/plain; charset=utf-8",
        };
        await asset.CopyToAsync(context.Response.Body, context.RequestAborted);
    }
}
