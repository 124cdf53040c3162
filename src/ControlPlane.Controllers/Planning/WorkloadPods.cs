using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.DaemonSets;
using ControlPlane.Controllers.StatefulSets;
using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Controllers.Planning;

/// <summary>Predicts the pods of a workload before any controller has created them.</summary>
public static class WorkloadPods
{
    private const int CountMax = 100_000;

    /// <summary>Returns the object's pod template, or null if it has none.</summary>
    public static JsonObject? TemplateOf(JsonObject document) =>
        document.Object("spec", "template") ?? document.Object("spec", "jobTemplate", "spec", "template");

    /// <summary>Returns the documents of all of a workload's pods at full scale, or of one run of a Job.</summary>
    /// <param name="workload">The workload, with server-side defaults applied.</param>
    /// <param name="nodes">The cluster's nodes, needed for DaemonSets.</param>
    /// <exception cref="ArgumentException">There are too many pods to plan.</exception>
    public static IReadOnlyList<JsonObject> Of(ResourceObject workload, IEnumerable<ResourceObject> nodes)
    {
        var document = workload.ToDocument();
        if (workload.Resource.Kind == Pod.Resource.Kind) return [document];
        if (TemplateOf(document) is not { } raw) return [];
        if (workload.Resource.Kind == DaemonSet.Resource.Kind) return OfDaemonSet(workload.As<DaemonSet>(), nodes);
        var spec = document.Object("spec", "jobTemplate", "spec") ?? document.Object("spec")!;
        var template = PodTemplate.From(JsonElement.Parse(JsonBytes.Of(raw)));
        var set = workload.Resource.Kind == StatefulSet.Resource.Kind ? workload.As<StatefulSet>() : null;
        return [.. Enumerable.Range(0, CountOf(spec)).Select(index =>
        {
            var name = $"{workload.Name}-{index + (spec.Number("ordinals", "start") ?? 0)}";
            var pod = template.ToPodDocument(workload.Namespace!, name, null);
            if (set is not null) PodClaims.AddVolumes(set, name, pod.ObjectOrNew("spec"));
            return pod;
        })];
    }

    /// <summary>Returns the name that <see cref="Of"/> gives to a DaemonSet's pod on a node.</summary>
    internal static string DaemonName(string set, string node) => $"{set}-{node}";

    // A Job never runs more pods at once than it has completions.
    private static int CountOf(JsonObject spec)
    {
        var count = spec.Number("replicas")
            ?? Math.Min(spec.Number("parallelism") ?? 1, spec.Number("completions") ?? long.MaxValue);
        return count <= CountMax ? (int)count
            : throw new ArgumentException($"cannot plan {count} pods: the limit is {CountMax} per object");
    }

    private static List<JsonObject> OfDaemonSet(DaemonSet set, IEnumerable<ResourceObject> nodes)
    {
        var template = set.Spec.Template.Spec;
        var constraints = PodConstraints.Of(template with { Tolerations = [.. DaemonPods.TolerationsOf(template)] });
        return
        [
            .. nodes.Select(node => NodeConverter.FactsOf(node.As<Node>()))
                .Where(node => constraints.IsSelected(node) && constraints.ToleratesAll(node))
                .Select(node => DaemonPods.DocumentOf(
                    set, DaemonName(set.Metadata.Name, node.Name), node.Name, hash: "")),
        ];
    }
}
