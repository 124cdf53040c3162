using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Affinity;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Scheduling.Constraints;

/// <summary>Tracks the replicas of each workload that is spread by default (ADR 34). Not thread-safe.</summary>
internal sealed class DefaultSpread(NodeTable nodes)
{
    private readonly Dictionary<string, ReplicaSpread> _byOwner = new(StringComparer.Ordinal);

    // A replica on a lost or drained node is about to be replaced, and must not keep its successor out of the zone.
    private readonly NodeFilter _reachable = new(nodes, node => !node.IsUnschedulable && !node.Taints.Any(taint =>
        taint.Key is "node.kubernetes.io/not-ready" or "node.kubernetes.io/unreachable" or "controlplane.dev/silent"));

    /// <summary>The number of workloads, including those that no longer have pods.</summary>
    public int Count => _byOwner.Count;

    public void Clear() => _byOwner.Clear();

    /// <summary>Returns the replicas that a pod is spread against, or null if it is packed.</summary>
    /// <param name="key">Receives a key that is equal for the pods of one workload.</param>
    public ReplicaSpread? Of(Pod pod, out string key)
    {
        key = "";
        if (pod.Metadata.IsBeingDeleted || !Spreading.AppliesTo(pod)) return null;
        key = pod.Metadata.ControllerRef!.Uid;
        if (_byOwner.TryGetValue(key, out var known)) return known;
        return _byOwner[key] = new ReplicaSpread(nodes.TopologyOf(Spreading.ZoneLabel), _reachable);
    }
}
