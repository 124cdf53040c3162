using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Backends;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Streams admission reviews to a plug-in (GET) and receives its responses (POST). See ADR 96.</summary>
internal sealed class PluginReviewEndpoint(PluginBackends backends, CancellationToken stopping)
{
    public async Task ServeAsync(HttpContext http)
    {
        var caller = http.Caller();
        var plugin = http.Request.Text("plugin");
        if (plugin.Length == 0) throw ApiErrors.BadRequest("plugin: is required");
        if (!caller.IsIn(Caller.Masters) && PluginUser.PluginOf(caller) != plugin)
        {
            throw ApiErrors.ForbiddenPath($"User \"{caller.Name}\" cannot serve the reviews of another plug-in");
        }

        if (HttpMethods.IsGet(http.Request.Method))
        {
            await StreamAsync(http, plugin);
            return;
        }

        http.Request.RequirePost();
        // Kestrel limits the size.
        using var body = new MemoryStream();
        await http.Request.Body.CopyToAsync(body, http.RequestAborted);
        backends.Respond(plugin, http.Request.Text("id"), body.ToArray());
        http.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    private async Task StreamAsync(HttpContext http, string plugin)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, stopping);
        using var stream = backends.Connect(plugin);
        http.Response.ContentType = "application/x-ndjson";
        try
        {
            await http.Response.Body.FlushAsync(end.Token);
            await foreach (var line in stream.Lines.Reader.ReadAllAsync(end.Token))
            {
                await http.Response.BodyWriter.WriteAsync(line, end.Token);
            }
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested)
        {
            // The plug-in disconnected, or the server is stopping.
            return;
        }
    }
}
