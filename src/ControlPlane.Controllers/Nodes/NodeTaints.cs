using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Nodes;

/// <summary>Computes the taints that are derived from a node's state. All other taints are left unchanged.</summary>
internal static class NodeTaints
{
    public const string NotReady = "node.kubernetes.io/not-ready";
    public const string Unreachable = "node.kubernetes.io/unreachable";
    public const string NoExecute = "NoExecute";
    private const string NoSchedule = "NoSchedule";
    private const string Unschedulable = "node.kubernetes.io/unschedulable";

    private static readonly ImmutableArray<(string Condition, string Key)> Pressures =
    [
        ("MemoryPressure", "node.kubernetes.io/memory-pressure"),
        ("DiskPressure", "node.kubernetes.io/disk-pressure"),
        ("PIDPressure", "node.kubernetes.io/pid-pressure"),
        ("NetworkUnavailable", "node.kubernetes.io/network-unavailable"),
    ];

    private static readonly ImmutableHashSet<string> ManagedKeys =
        [NotReady, Unreachable, Unschedulable, .. Pressures.Select(pressure => pressure.Key)];

    /// <summary>Returns the taints that a node should have.</summary>
    /// <param name="mayEvict">
    /// Whether a NoExecute taint may be added now. An existing one stays until the node recovers.
    /// </param>
    /// <param name="isPartitioned">
    /// Whether a network partition is assumed. If so, the NoExecute taint is removed from an unreachable node.
    /// </param>
    public static ImmutableArray<Taint> For(
        Node node, ImmutableArray<Condition> conditions, bool mayEvict, bool isPartitioned, DateTimeOffset now)
    {
        var wanted = new List<(string Key, string Effect)>();
        if (ReadinessTaintOf(conditions) is { } readinessTaint)
        {
            wanted.Add((readinessTaint, NoSchedule));
            if (mayEvict || (IsEvicting(node) && !(isPartitioned && readinessTaint == Unreachable)))
            {
                wanted.Add((readinessTaint, NoExecute));
            }
        }

        foreach (var (condition, key) in Pressures)
        {
            if (conditions.IsTrue(condition)) wanted.Add((key, NoSchedule));
        }

        if (node.Spec.Unschedulable) wanted.Add((Unschedulable, NoSchedule));

        var kept = node.Spec.Taints.Where(taint =>
            !ManagedKeys.Contains(taint.Key) || wanted.Contains((taint.Key, taint.Effect)));
        var added = wanted.Where(pair =>
            !node.Spec.Taints.Any(taint => taint.Key == pair.Key && taint.Effect == pair.Effect));
        return [.. kept, .. added.Select(pair => new Taint(pair.Key, null, pair.Effect, now))];
    }

    /// <summary>
    /// Returns the taint key for a node that is not ready, or null if it is ready or has not reported yet.
    /// </summary>
    public static string? ReadinessTaintOf(ImmutableArray<Condition> conditions) =>
        conditions.Find("Ready") switch
        {
            null or { Status: "True" or null } => null,

            // No packet reaches the pods of a node without its address, and all nodes can lose theirs at once.
            { Status: "Unknown" } or { Reason: Node.AddressLostReason } => Unreachable,
            _ => NotReady,
        };

    /// <summary>
    /// Returns whether the node has no NoExecute taint and neither has nor needs a derived taint. True for almost all
    /// nodes.
    /// </summary>
    public static bool IsHealthy(Node node) => !node.Spec.Unschedulable
        && node.Status.Conditions.All(condition => condition.IsTrue == (condition.Type == "Ready"))
        && !node.Spec.Taints.Any(taint => taint.Effect == NoExecute || ManagedKeys.Contains(taint.Key));

    /// <summary>Returns whether the node has a not-ready or unreachable NoExecute taint.</summary>
    public static bool IsEvicting(Node node) => EvictingSince(node) is not null;

    /// <summary>Returns the time at which that NoExecute taint was added, or null.</summary>
    public static DateTimeOffset? EvictingSince(Node node)
    {
        foreach (var taint in node.Spec.Taints)
        {
            if (taint.Effect == NoExecute && taint.Key is NotReady or Unreachable)
            {
                return taint.TimeAdded ?? DateTimeOffset.MinValue;
            }
        }

        return null;
    }
}
