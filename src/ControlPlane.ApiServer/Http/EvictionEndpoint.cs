using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Transport;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// Serves <c>pods/eviction</c>, a delete that respects PodDisruptionBudgets. <c>kubectl drain</c> uses it.
/// </summary>
internal sealed class EvictionEndpoint(ApiPipeline pipeline, RequestBody bodies, ResponseWriter responses)
{
    private static readonly GroupVersionKind Kind = new("policy", "v1", "Eviction");

    public async Task ServeAsync(HttpContext http, RequestTarget target, string verb, Caller caller)
    {
        var form = Negotiation.Choose(
            http.Request, isList: false, isWatch: false, allowsShapes: false, media =>
                responses.CanEncode(media, target.Resource, false));
        using var body = await bodies.ReadDocumentAsync(http.Request, Kind.Kind, http.RequestAborted);
        DocumentReader.RequireKind(body.Content, Kind);
        if (body.Content.Metadata().Text("name") is { Length: > 0 } name && name != target.Name)
        {
            throw ApiErrors.BadRequest("name in URL does not match name in Eviction object");
        }

        var request = http.Request.DeleteRequest(caller, body.Content.Object("deleteOptions"));
        await pipeline.EvictAsync(target.Key, request, http.RequestAborted);
        WarningHeaders.Add(http.Response, request.Warnings.Distinct());
        await responses.WriteSuccessAsync(http, form);
    }
}
