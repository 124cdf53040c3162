using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.DaemonSets;

namespace ControlPlane.Controllers.Planning;

/// <summary>Compares a workload's existing pods with its desired pods.</summary>
/// <param name="PlacedCount">The number of pods that are bound to a node.</param>
/// <param name="Waiting">The pending pods.</param>
/// <param name="Surplus">Pending pods beyond the desired count, which are deleted first.</param>
/// <param name="Missing">The documents of the pods that remain to be created.</param>
public sealed record ExistingPods(int PlacedCount, ImmutableArray<ResourceObject> Waiting,
    ImmutableArray<ResourceObject> Surplus, ImmutableArray<JsonObject> Missing)
{
    /// <param name="present">The workload's pods. Terminating pods are ignored.</param>
    /// <param name="complete">The documents of all desired pods, from <see cref="WorkloadPods.Of"/>.</param>
    public static ExistingPods Of(
        ResourceObject workload, IEnumerable<ResourceObject> present, IReadOnlyList<JsonObject> complete)
    {
        var staying = present.Where(pod => !pod.As<Pod>().Metadata.IsBeingDeleted)
            .ToLookup(pod => pod.As<Pod>().IsBound);
        if (workload.Resource.Kind == DaemonSet.Resource.Kind)
        {
            // Each DaemonSet pod targets one node, so they are not interchangeable.
            var names = staying.SelectMany(pods => pods)
                .Select(pod => WorkloadPods.DaemonName(workload.Name, DaemonPods.NodeOf(pod.As<Pod>()) ?? ""))
                .ToHashSet();
            return new(staying[true].Count(), [.. staying[false]], [],
                [.. complete.Where(pod => !names.Contains(pod["metadata"]!["name"]!.ToString()))]);
        }

        var placedCount = Math.Min(staying[true].Count(), complete.Count);
        var waitingCount = Math.Min(staying[false].Count(), complete.Count - placedCount);
        return new(placedCount, [.. staying[false].Take(waitingCount)], [.. staying[false].Skip(waitingCount)],
            [.. complete.Skip(placedCount + waitingCount)]);
    }
}
