using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.ControllerRevisions;

namespace ControlPlane.Controllers.DaemonSets;

/// <summary>Builds and inspects the pods of a DaemonSet. Each pod targets one node.</summary>
internal static class DaemonPods
{
    private const string GenerationAnnotation = "deprecated.daemonset.template.generation";
    private const string GenerationLabel = "pod-template-generation";

    // Taints that every daemon pod tolerates, so that it runs where other pods are evicted or not scheduled.
    private static readonly (string Taint, string Effect)[] DefaultTolerations =
    [
        ("node.kubernetes.io/not-ready", "NoExecute"),
        ("node.kubernetes.io/unreachable", "NoExecute"),
        ("node.kubernetes.io/disk-pressure", "NoSchedule"),
        ("node.kubernetes.io/memory-pressure", "NoSchedule"),
        ("node.kubernetes.io/pid-pressure", "NoSchedule"),
        ("node.kubernetes.io/unschedulable", "NoSchedule"),
    ];

    private static readonly (string Taint, string Effect) HostNetworkToleration =
        ("node.kubernetes.io/network-unavailable", "NoSchedule");

    public static string HashOf(Pod pod) => pod.Metadata.Labels?.GetValueOrDefault(TemplateHistory.HashLabel) ?? "";

    /// <summary>
    /// Returns the node that the pod is bound to or targets by node affinity, or null if there is neither.
    /// </summary>
    public static string? NodeOf(Pod pod)
    {
        if (pod.IsBound) return pod.Spec.NodeName;
        var terms = pod.Spec.Affinity?.NodeAffinity?.RequiredDuringSchedulingIgnoredDuringExecution?.NodeSelectorTerms
            ?? [];
        return terms.SelectMany(term => term.MatchFields)
            .FirstOrDefault(field => field is { Key: "metadata.name", Operator: "In", Values: [_] })?.Values[0];
    }

    /// <summary>Returns the template's tolerations plus the default daemon tolerations.</summary>
    public static IEnumerable<Toleration> TolerationsOf(PodSpec spec) =>
        spec.Tolerations.Concat(DefaultTolerationsFor(spec).Select(tolerated => new Toleration
        {
            Key = tolerated.Taint,
            Operator = "Exists",
            Effect = tolerated.Effect,
        }));

    /// <summary>Builds a pod that the scheduler will place on the given node.</summary>
    public static JsonObject DocumentOf(DaemonSet set, string name, string node, string hash)
    {
        var document = set.Spec.Template.ToPodDocument(set.Metadata.Namespace!, name, OwnerReference.To(set));
        var labels = Child(Child(document, "metadata"), "labels");
        labels[TemplateHistory.HashLabel] = hash;
        if (set.Metadata.Annotations?.GetValueOrDefault(GenerationAnnotation) is { } generation)
        {
            labels[GenerationLabel] = generation;
        }

        var spec = Child(document, "spec");
        Child(Child(spec, "affinity"), "nodeAffinity")["requiredDuringSchedulingIgnoredDuringExecution"] =
            new JsonObject
            {
                ["nodeSelectorTerms"] = new JsonArray(new JsonObject
                {
                    ["matchFields"] = new JsonArray(new JsonObject
                    {
                        ["key"] = "metadata.name",
                        ["operator"] = "In",
                        ["values"] = new JsonArray(node),
                    }),
                }),
            };
        if (spec["tolerations"] is not JsonArray tolerations) spec["tolerations"] = tolerations = [];
        foreach (var (taint, effect) in DefaultTolerationsFor(set.Spec.Template.Spec))
        {
            tolerations.Add((JsonNode)new JsonObject { ["key"] = taint, ["operator"] = "Exists", ["effect"] = effect });
        }

        return document;
    }

    private static IEnumerable<(string Taint, string Effect)> DefaultTolerationsFor(PodSpec spec) =>
        spec.HostNetwork == true ? DefaultTolerations.Append(HostNetworkToleration) : DefaultTolerations;

    private static JsonObject Child(JsonObject parent, string name)
    {
        if (parent[name] is not JsonObject child) parent[name] = child = [];
        return child;
    }
}
