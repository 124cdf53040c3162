using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Client.Informers;
using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Controllers.Scheduler.Rebalancing;

/// <summary>Decides whether a node has been well for long enough to move pods to it. Not thread-safe.</summary>
/// <remarks>All times are uptimes. To a new leader, every node has just arrived.</remarks>
internal sealed class NodeStability
{
    private static readonly TimeSpan SettleTime = TimeSpan.FromMinutes(2);

    // A node flaps if it fails again within this time. It must then stay well for as long.
    private static readonly TimeSpan FlapWindow = TimeSpan.FromHours(6);

    private readonly Dictionary<string, History> _nodes = [];

    public bool IsSettled(string name, TimeSpan now) => _nodes.TryGetValue(name, out var node)
        && now - node.ChangedAt >= (node.IsFlapping ? FlapWindow : SettleTime);

    /// <summary>Returns whether a node is unsettled for hours, because it keeps failing.</summary>
    public bool IsFlapping(string name, TimeSpan now) =>
        _nodes.GetValueOrDefault(name)?.IsFlapping == true && !IsSettled(name, now);

    public void Observe(CacheChange change, TimeSpan now)
    {
        var name = change.Latest.Name;
        if (change.IsDeleted)
        {
            _nodes.Remove(name);
            return;
        }

        var condition = ConditionOf(change.Latest.As<Node>());
        if (!_nodes.TryGetValue(name, out var known)) _nodes[name] = known = new(condition, now);
        if (condition == known.Condition) return;
        var next = known with { Condition = condition, ChangedAt = now };
        var hasFailedLately = now - known.FailedAt < FlapWindow;
        if (known.Condition == NodeCondition.Well && condition == NodeCondition.Failed)
        {
            next = next with { FailedAt = now, IsFlapping = hasFailedLately };
        }
        else if (!hasFailedLately)
        {
            next = next with { IsFlapping = false };
        }

        _nodes[name] = next;
    }

    private static NodeCondition ConditionOf(Node node)
    {
        // A drained host's reboot is no failure.
        if (node.Spec.Unschedulable) return NodeCondition.Cordoned;
        var isFailed = NodeConverter.FactsOf(node).Taints.Any(taint => taint.Key == "controlplane.dev/silent"
            || taint.Key.StartsWith("node.kubernetes.io/", StringComparison.Ordinal));
        return isFailed ? NodeCondition.Failed : NodeCondition.Well;
    }

    private enum NodeCondition
    {
        Well,
        Cordoned,
        Failed,
    }

    private sealed record History(
        NodeCondition Condition, TimeSpan ChangedAt, TimeSpan? FailedAt = null, bool IsFlapping = false);
}
