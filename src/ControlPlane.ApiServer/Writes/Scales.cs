using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Views;

namespace ControlPlane.ApiServer.Writes;

/// <summary>Converts between an object and its <c>Scale</c>.</summary>
internal static class Scales
{
    public static readonly GroupVersionKind Kind = new("autoscaling", "v1", "Scale");

    // The replica paths of built-in kinds. Their selectors are objects, not strings.
    private static readonly ScalePaths BuiltIn = new(["spec", "replicas"], ["status", "replicas"], null);

    public static ScalePaths PathsOf(ResourceDescriptor resource) => CustomKind.Of(resource)?.Scale ?? BuiltIn;

    public static JsonObject Of(JsonObject document, ResourceDescriptor resource)
    {
        var paths = PathsOf(resource);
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

    /// <summary>Copies the replica count of a Scale into its object.</summary>
    /// <exception cref="ApiException">422 if the count is invalid.</exception>
    public static void SetReplicas(JsonObject document, JsonObject scale, ResourceDescriptor resource)
    {
        var path = PathsOf(resource).SpecReplicas;
        var parent = document;
        foreach (var name in path[..^1]) parent = parent.ObjectOrNew(name);
        parent[path[^1]] = ReplicasOf(scale, document.Text("metadata", "name"));
    }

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
}
