using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;

namespace ControlPlane.Api.Kinds.RuntimeClasses;

/// <summary>Applies a RuntimeClass to a new pod: its handler, overhead, node selector and tolerations.</summary>
public static class RuntimeClassAdmission
{
    /// <summary>The pod annotation that carries the handler, so that agents need not read RuntimeClasses.</summary>
    public const string HandlerAnnotation = "controlplane.dev/runtime-handler";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("node.k8s.io", "v1", "runtimeclasses");

    /// <summary>
    /// Returns a pod's runtime handler, or "" for the default. If there is no such RuntimeClass,
    /// <c>runtimeClassName</c> itself is the handler.
    /// </summary>
    public static string HandlerOf(ObjectMeta pod, string? runtimeClassName) => string.IsNullOrEmpty(runtimeClassName)
        ? ""
        : pod.Annotations?.GetValueOrDefault(HandlerAnnotation) ?? runtimeClassName;

    /// <exception cref="ApiException">403 if a required class is missing, or the pod conflicts with it.</exception>
    internal static void Admit(JsonObject pod, ResourceDescriptor pods, Surroundings others)
    {
        var spec = pod.ObjectOrNew("spec");
        if (!spec.TryGetText(out var name, "runtimeClassName")) return;
        if (others.Find(Resource, null, name) is not { } runtimeClass)
        {
            throw Rejected($"RuntimeClass \"{name}\" not found; create it, or remove spec.runtimeClassName");
        }

        pod.Metadata().ObjectOrNew("annotations")[HandlerAnnotation] = runtimeClass.Text("handler");
        var overhead = runtimeClass.At("overhead", "podFixed");
        if (spec.Has("overhead") && !JsonNode.DeepEquals(spec["overhead"], overhead))
        {
            throw Rejected($"spec.overhead differs from the overhead of RuntimeClass \"{name}\"; leave it out");
        }

        if (overhead is not null) spec["overhead"] = overhead.DeepClone();
        foreach (var (key, value) in runtimeClass.Object("scheduling", "nodeSelector") ?? [])
        {
            if (spec.At("nodeSelector", key) is { } own && !JsonNode.DeepEquals(own, value))
            {
                throw Rejected($"spec.nodeSelector[{key}] is {Fields.Show(own)}, and RuntimeClass \"{name}\" requires"
                    + $" {Fields.Show(value)}; leave it out");
            }

            spec.ObjectOrNew("nodeSelector")[key] = value?.DeepClone();
        }

        foreach (var toleration in runtimeClass.Items("scheduling", "tolerations"))
        {
            if (spec.Items("tolerations").Any(own => JsonNode.DeepEquals(own, toleration))) continue;
            if (spec["tolerations"] is not JsonArray tolerations) spec["tolerations"] = tolerations = [];
            tolerations.Add(toleration.DeepClone());
        }

        ApiException Rejected(string reason) =>
            ApiErrors.Forbidden(pods, pod.Text("metadata", "name"), $"pod rejected: {reason}");
    }
}
