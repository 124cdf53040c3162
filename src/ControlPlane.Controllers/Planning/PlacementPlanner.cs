using System.Collections.Immutable;
using System.Text;
using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Scheduling;
using ControlPlane.Scheduling.Constraints;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Planning;

/// <summary>The predicted placement of a pod that does not exist yet.</summary>
/// <param name="NodeName">The chosen node, or null if the pod would be pending.</param>
/// <param name="Victims">The pods that it would preempt.</param>
/// <param name="Reason">The reason why it would be pending, or empty.</param>
public sealed record PlannedPod(
    ResourceObject Pod, string? NodeName, ImmutableArray<ResourceKey> Victims, string Reason);

/// <summary>Runs the scheduler in dry-run mode.</summary>
public static class PlacementPlanner
{
    /// <summary>The kinds that the scheduler reads, in the order in which they must be applied.</summary>
    public static ImmutableArray<ResourceDescriptor> Kinds =>
    [
        Queue.Resource, Namespace.Resource, Node.Resource, .. VolumeConstraints.Kinds, PodDisruptionBudget.Resource,
        CompositePodGroup.Resource, PodGroup.Resource, Pod.Resource,
    ];

    /// <summary>Returns whether a plan can do without a kind, which existing roles and servers may not offer.</summary>
    public static bool IsOptional(ResourceDescriptor kind) =>
        kind == CsiKinds.Drivers || kind == CsiKinds.Nodes || kind == CsiKinds.Capacities;

    /// <summary>Lists all objects of <see cref="Kinds"/>, in that order.</summary>
    public static async Task<List<ResourceObject>> ReadAsync(
        IResourceClient client, CancellationToken cancellationToken)
    {
        var cluster = new List<ResourceObject>();
        foreach (var resource in Kinds)
        {
            try
            {
                cluster.AddRange((await client.ListAsync(resource, ListQuery.All, cancellationToken)).Items);
            }
            catch (ApiException absent) when (absent.Status.Code is 403 or 404 && IsOptional(resource))
            {
                // The plan then assumes that every node can attach every volume. Drivers need their capacities.
                cluster.RemoveAll(item => IsOptional(item.Resource));
            }
        }

        return cluster;
    }

    /// <param name="cluster">All objects of <see cref="Kinds"/>, in that order.</param>
    /// <param name="wanted">The pods to place. Each must have a unique UID.</param>
    /// <returns>
    /// One result per pod, in order. Pods that are already pending compete in their normal queue order.
    /// </returns>
    public static IReadOnlyList<PlannedPod> Plan(
        IReadOnlyCollection<ResourceObject> cluster, IReadOnlyList<ResourceObject> wanted, DateTimeOffset now) =>
        Plan(cluster, [.. wanted.Select(ClusterChange.Added)], now, replacementOf: null);

    /// <param name="wanted">Each adds a pod, or replaces one of the cluster.</param>
    /// <param name="replacementOf">See <see cref="SchedulingPreview.ReplacementOf"/>.</param>
    internal static IReadOnlyList<PlannedPod> Plan(IReadOnlyCollection<ResourceObject> cluster,
        List<ClusterChange> wanted, DateTimeOffset now, Func<ResourceObject, ResourceObject>? replacementOf)
    {
        var byKey = cluster.ToDictionary(item => item.Key);
        var byKind = cluster.ToLookup(item => item.Resource.Kind);
        var state = new ClusterState(new(
            (resource, @namespace, name) => byKey.GetValueOrDefault(new(resource, @namespace, name)),
            resource => byKind[resource.Kind]));
        var preview = new SchedulingPreview(state, now) { ReplacementOf = replacementOf };
        var changes = wanted.Select(change => change with { New = WithoutStartOrder(change.Latest) });
        preview.Run(cluster.Select(ClusterChange.Added).Concat(changes));
        return wanted.ConvertAll(change => OutcomeOf(change.Latest));

        PlannedPod OutcomeOf(ResourceObject item)
        {
            // The scheduler ignores pods that are gated or use another scheduler.
            if (state.Find(item.Uid) is not { } pod) return Unmanaged(item);
            if (preview.ReasonOf(pod) is { } reason) return new(pod.Pod, null, [], reason.ToString());
            return new(pod.Pod, pod.NodeName, [.. preview.VictimsOf(pod).Select(victim => victim.Pod.Key)], "");
        }
    }

    // That gate only delays a pod, and the plan shows where it runs afterward.
    private static ResourceObject WithoutStartOrder(ResourceObject pod)
    {
        if (pod.As<Pod>().Spec.SchedulingGates is not [{ Name: StartOrder.Gate }]) return pod;
        var document = pod.ToDocument();
        document["spec"]!.AsObject().Remove("schedulingGates");
        return new(pod.Resource, pod.Namespace, pod.Name, pod.Uid, pod.ResourceVersion,
            Encoding.UTF8.GetBytes(document.ToJsonString()));
    }

    private static PlannedPod Unmanaged(ResourceObject item)
    {
        var pod = item.As<Pod>();
        return pod.IsBound ? new(item, pod.Spec.NodeName, [], "")
            : new(item, null, [], pod.Spec.SchedulingGates.IsEmpty
                ? $"It uses the scheduler \"{pod.Spec.SchedulerName}\", which is not part of this server."
                : "It is blocked until its scheduling gates are removed.");
    }
}
