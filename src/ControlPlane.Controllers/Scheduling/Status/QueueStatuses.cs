using System.Text.Json.Nodes;
using ControlPlane.Controllers.Scheduling.Constraints;
using ControlPlane.Controllers.Scheduling.State;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Queues;
using Amounts = System.Collections.Generic.Dictionary<int, System.Int128>;

namespace ControlPlane.Controllers.Scheduling.Status;

/// <summary>Computes each Queue's usage, entitlement and pending demand.</summary>
internal static class QueueStatuses
{
    /// <summary>Returns the status of each queue in the tree, by name.</summary>
    internal static Dictionary<string, JsonObject> Of(ClusterState state)
    {
        var tree = state.Queues.Tree;
        var waiting = new Dictionary<QueueNode, Amounts>();
        var entitled = Entitlements(state);
        var heldBack = new Dictionary<QueueNode, Amounts>();
        foreach (var queue in state.Queues.All)
        {
            if (queue.Node is not { } node) continue;
            AddUp(waiting, node, queue.Requested());
            foreach (var (wanted, count) in queue.Classes)
            {
                if (tree.FindExceededLimit(node, wanted.Requests) is not var (limited, _)) continue;
                if (!heldBack.TryGetValue(limited, out var sum)) heldBack.Add(limited, sum = []);
                Add(sum, Times(count, wanted.Requests));
            }
        }

        // Offers count toward the share, but `used` reports pods: its pod count is shown as running.
        var used = tree.All.ToDictionary(node => node, tree.UsageOf);
        foreach (var offer in state.Offers.All)
        {
            if (state.Offers.QueueOf(offer) is not { } node) continue;
            AddUp(used, node, Times(-1, offer.Requests));
        }

        foreach (var task in state.Nominations.All)
        {
            AddUp(used, task.Queue, Times(-1, task.Size.Requests));
            AddUp(waiting, task.Queue, Times(1, task.Size.Requests));
        }

        foreach (var one in state.Demanding)
        {
            AddUp(waiting, state.Queues.Of(one.Name.Namespace!).Node, Times(one.DemandCount, one.DemandUnit.Requests));
        }

        return tree.All.ToDictionary(node => node.Name, StatusOf);

        JsonObject StatusOf(QueueNode node)
        {
            var status = new JsonObject
            {
                ["used"] = Quantities(state.Nodes, used[node]),
                ["waiting"] = Quantities(state.Nodes, waiting.GetValueOrDefault(node, [])),
                ["share"] = QueueShares.Percent(tree.DominantShareOf(tree.UsageOf(node))),
                ["entitlement"] = QueueShares.Percent(tree.DominantShareOf(entitled.GetValueOrDefault(node, []))),
            };
            if (heldBack.TryGetValue(node, out var amounts)) status["heldBack"] = Quantities(state.Nodes, amounts);
            return status;
        }
    }

    /// <summary>Returns the resources that each queue is entitled to. Queues without demand are absent.</summary>
    internal static Dictionary<QueueNode, Amounts> Entitlements(ClusterState state)
    {
        var shares = new QueueShares(state);
        var entitled = new Dictionary<QueueNode, Amounts>();
        foreach (var (node, (part, _)) in shares.Entitled)
        {
            AddUp(entitled, node, shares.Demands[node].Select(amount =>
                new KeyValuePair<int, Int128>(amount.Key, (Int128)((double)amount.Value * part))));
        }

        return entitled;
    }

    private static IEnumerable<KeyValuePair<int, Int128>> Times(int count, IEnumerable<ResourceAmount> requests) =>
        requests.Select(request => KeyValuePair.Create(request.Resource, count * (Int128)request.Amount));

    // Adds to the queue and all its ancestors.
    private static void AddUp(
        Dictionary<QueueNode, Amounts> sums, QueueNode? queue, IEnumerable<KeyValuePair<int, Int128>> more)
    {
        for (var node = queue; node is not null; node = node.Parent)
        {
            if (!sums.TryGetValue(node, out var sum)) sums.Add(node, sum = []);
            Add(sum, more);
        }
    }

    private static void Add(Amounts sum, IEnumerable<KeyValuePair<int, Int128>> more)
    {
        foreach (var (resource, amount) in more) sum[resource] = sum.GetValueOrDefault(resource) + amount;
    }

    private static JsonObject Quantities(NodeTable nodes, Amounts amounts)
    {
        var byName = new SortedDictionary<string, JsonNode?>(StringComparer.Ordinal);
        foreach (var (resource, amount) in amounts)
        {
            if (amount <= 0 || nodes.IsHostPort(resource)) continue;
            var name = nodes.ResourceName(nodes.RegularOf(resource));
            byName.Add(nodes.IsRevocable(resource) ? $"revocable-{name}" : name,
                PodDemand.QuantityOf(name, amount).ToString());
        }

        return new(byName);
    }
}
