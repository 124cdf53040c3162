using System.Collections.Immutable;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Resources;
using ControlPlane.Controllers.Scheduling;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Controllers.Planning;

/// <summary>The scheduler's answer for one pod that is not there yet.</summary>
/// <param name="NodeName">Null: it would wait.</param>
/// <param name="Victims">Pods that would be stopped for it.</param>
/// <param name="Reason">Why it would wait. Empty: it would not.</param>
public sealed record PlannedPod(
    ResourceObject Pod, string? NodeName, ImmutableArray<ResourceKey> Victims, string Reason);

/// <summary>Asks the scheduler where pods would go, without placing them.</summary>
public static class PlacementPlanner
{
    // As many as the scheduler places in one round.
    private const int PlacementsMax = 1000;

    /// <summary>The kinds that the scheduler looks at, in the order in which it must see them.</summary>
    public static ImmutableArray<ResourceDescriptor> Kinds =>
    [
        Queue.Resource, Namespace.Resource, Node.Resource, .. ClaimPlaces.Kinds, PodDisruptionBudget.Resource,
        CompositePodGroup.Resource, PodGroup.Resource, Pod.Resource,
    ];

    /// <summary>Lists all objects of <see cref="Kinds"/>, in that order.</summary>
    public static async Task<List<ResourceObject>> ReadAsync(
        IResourceClient client, CancellationToken cancellationToken)
    {
        var cluster = new List<ResourceObject>();
        foreach (var resource in Kinds)
        {
            cluster.AddRange((await client.ListAsync(resource, ListQuery.All, cancellationToken)).Items);
        }

        return cluster;
    }

    /// <param name="cluster">All objects of <see cref="Kinds"/>, in that order.</param>
    /// <param name="wanted">The pods to ask for; each with a uid of its own.</param>
    /// <returns>One answer a pod, in order. Pods that wait already choose as well, in their turn.</returns>
    public static IReadOnlyList<PlannedPod> Plan(
        IReadOnlyCollection<ResourceObject> cluster, IReadOnlyList<ResourceObject> wanted)
    {
        var byKey = cluster.ToDictionary(item => item.Key);
        var state = new ClusterState(new((resource, @namespace, name) =>
            byKey.GetValueOrDefault(new(resource, @namespace, name))));
        foreach (var item in cluster.Concat(wanted)) state.Apply(new(null, item));
        state.Refresh();
        var places = new Dictionary<string, PlannedPod>();
        while (state.Place(PlacementsMax) is { Count: > 0 } placed)
        {
            foreach (var pod in placed) places[pod.Pod.Uid] = new(pod.Pod, pod.NodeName, [], "");
        }

        var chooser = new EvictionChooser(new StillTime());
        do
        {
            foreach (var (pod, _, victims) in chooser.Choose(state))
            {
                places[pod.Pod.Uid] = new(pod.Pod, pod.NodeName, [.. victims.Select(victim => victim.Pod.Key)], "");
            }
        }
        while (chooser.HasMore);

        var explanations = new Dictionary<PodClass, Explanation>();
        foreach (var pod in state.Waiting)
        {
            places[pod.Pod.Uid] = new(pod.Pod, null, [], PendingReason.Of(state, pod, explanations).ToString());
        }

        // The scheduler does not count pods with gates, with another scheduler, or with a node of their own.
        return [.. wanted.Select(pod => places.GetValueOrDefault(pod.Uid) ?? NotOurs(pod))];
    }

    private static PlannedPod NotOurs(ResourceObject item)
    {
        var pod = item.As<Pod>();
        return pod.IsBound ? new(item, pod.Spec.NodeName, [], "")
            : new(item, null, [], pod.Spec.SchedulingGates.IsEmpty
                ? $"It waits for the scheduler \"{pod.Spec.SchedulerName}\", which is not part of this server."
                : "It is held back until its scheduling gates are removed.");
    }

    // A plan is made at one moment: what failed once is not tried again.
    private sealed class StillTime : TimeProvider
    {
        public override long GetTimestamp() => 0;
    }
}
