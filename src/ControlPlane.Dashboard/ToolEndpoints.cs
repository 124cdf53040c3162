using ControlPlane.Dashboard.Live;
using ControlPlane.Dashboard.Login;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace ControlPlane.Dashboard;

/// <summary>The routes of the terminal and the apply page, and the assets of these and of the log panel.</summary>
internal static class ToolEndpoints
{
    /// <summary>Maps <c>/shell</c>, <c>/manifests</c> and <c>/tools/</c>.</summary>
    public static void MapTools(this IEndpointRouteBuilder routes,
        DashboardSources sources, IDashboardLogin login, TimeProvider time, CancellationToken stopping)
    {
        routes.Map("/shell", new ShellEndpoint(sources, login, time, stopping).ServeAsync);
        routes.MapPost("/manifests", new ApplyEndpoint(sources, login).ServeAsync);
        routes.MapGet("/tools/{asset}", SendAssetAsync);
    }

    // Read from the assembly for each request, so that xterm.js takes no memory until a terminal is opened.
    private static async Task SendAssetAsync(HttpContext context)
    {
        SecurityHeaders.Add(context);
        var name = $"tools/{context.GetRouteValue("asset")}";
        await using var asset = typeof(ToolEndpoints).Assembly.GetManifestResourceStream(name);
        if (asset is null)
        {
            context.Response.StatusCode = StatusCodes.Status404NotFound;
            return;
        }

        context.Response.ContentLength = asset.Length;
        context.Response.ContentType = Path.GetExtension(name) switch
        {
            ".js" or ".mjs" => "text/javascript; charset=utf-8",
            ".css" => "text/css; charset=utf-8",
            _ => "text/plain; charset=utf-8",
        };
        await asset.CopyToAsync(context.Response.Body, context.RequestAborted);
    }
}
