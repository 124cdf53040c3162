using System.Text.Json;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Dashboard.Pieces;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace ControlPlane.Dashboard.Live;

/// <summary><c>POST /do?at=ADDRESS</c>: a button was pressed on a page. Answers an <see cref="ActionAnswer"/>, or a
/// refusal in words.</summary>
internal sealed class ActionEndpoint(ActionRunner runner)
{
    // An object's YAML twice, before and after an edit; the API takes no larger objects.
    private const int BytesMax = 8 * 1024 * 1024;

    /// <param name="kinds">Those that are served now.</param>
    public async Task ServeAsync(HttpContext context, ResourceRegistry kinds)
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
                ?? throw ApiErrors.BadRequest("the body must say what to do, such as {\"do\":\"restart\"}");
            var answer = await runner.RunAsync(about, request, context.RequestAborted);
            context.Response.ContentType = "application/json";
            await context.Response.WriteAsync(JsonSerializer.Serialize(answer, LiveJson.Default.ActionAnswer));
        }
        catch (ApiException refusal)
        {
            await RefuseAsync(refusal.Status.Code, refusal.Message);
        }
        catch (JsonException mistake)
        {
            await RefuseAsync(StatusCodes.Status400BadRequest, $"the body is not what it should be: {mistake.Message}");
        }

        Task RefuseAsync(int code, string why)
        {
            context.Response.StatusCode = code;
            context.Response.ContentType = "text/plain; charset=utf-8";
            return context.Response.WriteAsync(why);
        }
    }
}
