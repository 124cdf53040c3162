using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Nodes;

/// <summary>
/// Marks unresponsive nodes and evicts their pods at a limited rate. If most nodes are unreachable, a network partition
/// is more likely than mass failure, so nothing is evicted.
/// </summary>
internal static class NodeLifecycle
{
    private const string Silent = "NodeStatusUnknown";

    private static readonly ImmutableArray<string> ToldByAgents =
        ["Ready", "MemoryPressure", "DiskPressure", "PIDPressure"];

    /// <summary>Plans updates for the nodes that may need one.</summary>
    /// <param name="doubtful">
    /// The names of those nodes, sorted. All other nodes are healthy and sent a recent heartbeat.
    /// </param>
    /// <param name="nodeCount">The number of nodes in the cluster.</param>
    /// <param name="lastHeard">Returns the time of a node's last heartbeat, or null if there was none.</param>
    public static Plan Sweep(World world, IEnumerable<string> doubtful, int nodeCount, NodeOptions options,
        Func<string, DateTimeOffset?> lastHeard)
    {
        var plan = new Plan();
        var troubled = new List<(Node Node, ImmutableArray<Condition> Conditions)>();
        foreach (var name in doubtful)
        {
            if (Readable(world, name) is not { } node) continue;
            plan.Consider(node, () =>
            {
                var conditions = ConditionsNow(node, world.Now, options, lastHeard, plan);
                if (conditions != node.Status.Conditions || !NodeTaints.IsUntroubled(node))
                {
                    troubled.Add((node, conditions));
                }
            });
        }

        var silentCount = troubled.Count(node => NodeTaints.Trouble(node.Conditions) == NodeTaints.Unreachable);
        var pool = PoolHealth.Of(nodeCount, silentCount, troubled.Select(node => node.Node), options, world.Now);
        var allowance = pool.Allowance;
        foreach (var (node, conditions) in troubled)
        {
            var isNew = NodeTaints.Trouble(conditions) is not null && !NodeTaints.IsGivenUp(node);
            var mayGiveUp = isNew && allowance-- > 0;
            plan.Consider(node, () =>
            {
                Tell(plan, world, node, conditions);
                Taint(plan, node, NodeTaints.For(node, conditions, mayGiveUp, pool.IsCutOff, world.Now));
            });
            if (!pool.IsCutOff || NodeTaints.Trouble(conditions) != NodeTaints.Unreachable)
            {
                Evictions.From(plan, world, node, options);
            }
        }

        return plan;
    }

    private static Node? Readable(World world, string name)
    {
        try
        {
            return world.Get<Node>(null, name);
        }
        catch (JsonException)
        {
            // The informer's handler has already reported the malformed node.
            return null;
        }
    }

    private static ImmutableArray<Condition> ConditionsNow(
        Node node, DateTimeOffset now, NodeOptions options, Func<string, DateTimeOffset?> lastHeard, Plan plan)
    {
        var conditions = node.Status.Conditions;
        var ready = conditions.Find("Ready");
        var grace = ready is null ? options.StartupGracePeriod : options.GracePeriod;
        var left = (lastHeard(node.Metadata.Name) ?? node.Metadata.CreationTimestamp) + grace - now;
        if (left > TimeSpan.Zero)
        {
            if (left < options.SweepPeriod) plan.ReconcileAgain(left);
            return conditions;
        }

        foreach (var type in ToldByAgents)
        {
            var known = conditions.Find(type);
            if (known?.Status == "Unknown") continue;
            conditions = conditions.Set(new()
            {
                Type = type,
                Status = "Unknown",
                LastHeartbeatTime = known?.LastHeartbeatTime ?? node.Metadata.CreationTimestamp,
                LastTransitionTime = now,
                Reason = known is null ? "NodeStatusNeverUpdated" : Silent,
                Message = known is null ? "Kubelet never posted node status." : "Kubelet stopped posting node status.",
            });
        }

        return conditions;
    }

    private static void Tell(Plan plan, World world, Node node, ImmutableArray<Condition> conditions)
    {
        if (conditions == node.Status.Conditions) return;
        plan.SetStatus(node, node with { Status = node.Status with { Conditions = conditions } });
        plan.Event(node, "Normal", "NodeNotReady", $"Node {node.Metadata.Name} status is now: NodeNotReady");
        foreach (var pod in world.PodsOnNode(node.Metadata.Name).Where(pod => pod.IsReady))
        {
            MarkNotReady(plan, pod, world.Now);
        }
    }

    // Services must stop routing to pods on an unreachable node.
    private static void MarkNotReady(Plan plan, Pod pod, DateTimeOffset now)
    {
        var ready = pod.Status.Conditions.Find("Ready")! with { Status = "False", LastTransitionTime = now };
        plan.SetStatus(pod, pod with { Status = pod.Status with { Conditions = pod.Status.Conditions.Set(ready) } });
        plan.Event(pod, "Warning", "NodeNotReady", "Node is not ready");
    }

    private static void Taint(Plan plan, Node node, ImmutableArray<Taint> taints)
    {
        if (taints.SequenceEqual(node.Spec.Taints)) return;
        var tainted = JsonSerializer.SerializeToNode(
            node with { Spec = node.Spec with { Taints = taints } }, Node.TypeInfo);
        plan.Patch(node,
            new JsonObject { ["spec"] = new JsonObject { ["taints"] = tainted?["spec"]?["taints"]?.DeepClone() } });
    }
}
