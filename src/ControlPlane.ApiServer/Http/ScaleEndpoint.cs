using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Views;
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
    private static readonly GroupVersionKind Kind = new("autoscaling", "v1", "Scale");

    // The replica paths of built-in kinds. Their selectors are objects, not strings.
    private static readonly ScalePaths BuiltIn = new(["spec", "replicas"], ["status", "replicas"], null);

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
        await responses.WriteAsync(http, 200, ScaleOf(result.ToDocument(), PathsOf(target.Resource)), form);
    }

    private async Task<ResourceObject> UpdateAsync(
        HttpContext http, RequestTarget target, Caller caller, CancellationToken cancellationToken)
    {
        using var sent = await bodies.ReadDocumentAsync(http.Request, Kind.Kind, cancellationToken);
        DocumentReader.RequireKind(sent.Content, Kind);
        return await ChangeAsync(
            http.Request.WriteRequest(caller, "UpdateOptions", sent.Duplicates), target, _ => sent.Content,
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
        return await ChangeAsync(
            request, target, scale => configuration ?? Patch.Apply(kind, scale, patch.Content, target.Resource),
            isApply: configuration is not null, cancellationToken);
    }

    private Task<ResourceObject> ChangeAsync(
        WriteRequest request,
        RequestTarget target,
        Func<JsonObject, JsonObject> change,
        bool isApply,
        CancellationToken cancellationToken) =>
        pipeline.ChangeAsync(target.Key, null, request with { Tracking = TrackingMode.Recorded }, existing =>
        {
            var paths = PathsOf(target.Resource);
            var (scale, updated) = (ScaleOf(existing, paths), (JsonObject)existing.DeepClone());
            var wanted = request.ManagerOf(target.Resource, "scale", pipeline.Context.Now)
                .Scale(updated, paths.SpecReplicas.AsSpan(), scale, change(scale), isApply ? request.Force : null);
            var parent = updated;
            foreach (var name in paths.SpecReplicas[..^1]) parent = parent.ObjectOrNew(name);
            parent[paths.SpecReplicas[^1]] = ReplicasOf(wanted, target.Key.Name);
            // Apply the caller's preconditions, if any.
            var (metadata, given) = (updated.Metadata(), wanted.Metadata());
            metadata.Remove("resourceVersion");
            foreach (var field in (ReadOnlySpan<string>)["resourceVersion", "uid"])
            {
                if (given.Text(field) is { Length: > 0 } expected) metadata[field] = expected;
            }

            return updated;
        }, cancellationToken);

    private static int ReplicasOf(JsonObject scale, string name)
    {
        // An absent value is zero, as in every Kubernetes object.
        if (scale.Object("spec")?["replicas"] is not { } given) return 0;
        if (given is JsonValue && scale.Object("spec").Number("replicas") is >= 0 and <= int.MaxValue and { } replicas)
        {
            return (int)replicas;
        }

        var errors = new FieldErrors();
        errors.Invalid("spec.replicas", given.ToJsonString(), "must be a whole number from 0 to 2147483647");
        throw ApiErrors.Invalid(Kind, name, errors);
    }

    private static ScalePaths PathsOf(ResourceDescriptor resource) => CustomKind.Of(resource)?.Scale ?? BuiltIn;

    private static JsonObject ScaleOf(JsonObject document, ScalePaths paths)
    {
        var metadata = new JsonObject();
        foreach (var field in (ReadOnlySpan<string>)
            ["name", "namespace", "uid", "resourceVersion", "creationTimestamp"])
        {
            if (document.Metadata()[field] is { } value) metadata[field] = value.DeepClone();
        }

        var status = new JsonObject { ["replicas"] = document.Number(paths.StatusReplicas.AsSpan()) ?? 0 };
        if (paths == BuiltIn && document.Object("spec", "selector") is { } selector)
        {
            status["selector"] = LabelSelectorSpec.Spell(selector);
        }

        if (paths.Selector is { } path && document.TryGetText(out var labels, path.AsSpan()))
        {
            status["selector"] = labels;
        }

        return new JsonObject
        {
            ["kind"] = Kind.Kind,
            ["apiVersion"] = Kind.ApiVersion,
            ["metadata"] = metadata,
            ["spec"] = new JsonObject { ["replicas"] = document.Number(paths.SpecReplicas.AsSpan()) ?? 0 },
            ["status"] = status,
        };
    }
}
