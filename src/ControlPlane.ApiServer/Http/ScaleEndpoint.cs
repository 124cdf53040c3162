using ControlPlane.Api.Patches;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Formats;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Writes;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// Serves the <c>scale</c> subresource, through which <c>kubectl scale</c> and autoscalers set the replica count of any
/// kind.
/// </summary>
internal sealed class ScaleEndpoint(ApiPipeline pipeline, RequestBody bodies, ResponseWriter responses)
{
    public async Task ServeAsync(HttpContext http, RequestTarget target, string verb, Caller caller)
    {
        var cancellationToken = http.RequestAborted;
        var form = Negotiation.Choose(
            http.Request, isList: false, isWatch: false, allowsShapes: false, media => media != MediaKind.Protobuf);
        var result = verb switch
        {
            "get" => await pipeline.GetAsync(target.Key, http.Request.FreshnessOfGet(), cancellationToken),
            "update" => await UpdateAsync(http, target, caller, cancellationToken),
            "patch" => await PatchAsync(http, target, caller, cancellationToken),
            _ => throw ApiErrors.MethodNotAllowed(),
        };
        await responses.WriteAsync(http, 200, Scales.Of(result.ToDocument(), target.Resource), form);
    }

    private async Task<ResourceObject> UpdateAsync(
        HttpContext http, RequestTarget target, Caller caller, CancellationToken cancellationToken)
    {
        using var sent = await bodies.ReadDocumentAsync(http.Request, Scales.Kind.Kind, cancellationToken);
        DocumentReader.RequireKind(sent.Content, Scales.Kind);
        return await pipeline.ScaleAsync(
            target.Key, http.Request.WriteRequest(caller, "UpdateOptions", sent.Duplicates), _ => sent.Content,
            isApply: false, cancellationToken);
    }

    private async Task<ResourceObject> PatchAsync(
        HttpContext http, RequestTarget target, Caller caller, CancellationToken cancellationToken)
    {
        // A Scale has no lists, so a strategic merge is the same as a JSON merge.
        var kind = ResourceEndpoint.PatchKindOf(http.Request);
        if (kind == PatchKind.StrategicMerge) kind = PatchKind.Merge;
        using var patch = await bodies.ReadPatchAsync(http.Request, kind, cancellationToken);
        var request = http.Request.PatchRequest(caller, kind, []);
        var configuration = kind == PatchKind.Apply ? ServerSideApply.ConfigurationOf(patch.Content, request) : null;
        return await pipeline.ScaleAsync(
            target.Key, request, scale => configuration ?? Patch.Apply(kind, scale, patch.Content, target.Resource),
            isApply: configuration is not null, cancellationToken);
    }
}
