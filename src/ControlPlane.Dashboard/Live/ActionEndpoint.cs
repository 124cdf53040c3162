using System.Text.Json;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Components;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace ControlPlane.Dashboard.Live;

/// <summary>
/// Handles <c>POST /do?at=ADDRESS</c>, which performs an action. Returns an <see cref="ActionResponse"/> or a
/// plain-text error.
/// </summary>
internal sealed class ActionEndpoint(ActionRunner runner)
{
    // Enough for an object's YAML before and after an edit, at the API's maximum object size.
    private const int BytesMax = 8 * 1024 * 1024;

    /// <param name="kinds">The kinds that are currently served.</param>
    public async Task ServeAsync(HttpContext context, IDashboardUser user, ResourceRegistry kinds)
    {
        if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } limit)
        {
            limit.MaxRequestBodySize = BytesMax;
        }

        try
        {
            if (ObjectAddresses.Find(context.Request.Query["at"].FirstOrDefault() ?? "", kinds) is not { } about)
            {
                throw ApiErrors.BadRequest("\"at\" must be the address of an object, such as /o/core/nodes/worker-1");
            }

            var request = await JsonSerializer.DeserializeAsync(
                context.Request.Body, LiveJson.Default.ActionRequest, context.RequestAborted)
                ?? throw ApiErrors.BadRequest("the body must specify an action, such as {\"do\":\"restart\"}");
            var response = await runner.RunAsync(user, about, request, context.RequestAborted);
            context.Response.ContentType = "application/json";
            await context.Response.WriteAsync(JsonSerializer.Serialize(response, LiveJson.Default.ActionResponse));
        }
        catch (ApiException rejection)
        {
            await RejectAsync(rejection.Status.Code, PatchError.Shorten(rejection.Message));
        }
        catch (JsonException error)
        {
            await RejectAsync(StatusCodes.Status400BadRequest, $"invalid request body: {error.Message}");
        }

        Task RejectAsync(int code, string message)
        {
            context.Response.StatusCode = code;
            context.Response.ContentType = "text/plain; charset=utf-8";
            return context.Response.WriteAsync(message);
        }
    }
}
