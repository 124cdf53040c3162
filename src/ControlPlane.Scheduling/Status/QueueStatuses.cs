using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Rules;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Preemption;
using ControlPlane.Placement.Queues;
using ControlPlane.Scheduling.Constraints;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;
using Amounts = System.Collections.Generic.Dictionary<int, System.Int128>;

namespace ControlPlane.Scheduling.Status;

/// <summary>Computes each Queue's usage, entitlement and pending demand.</summary>
internal static class QueueStatuses
{
    /// <summary>Returns the status of each queue, by name.</summary>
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

        if (ReservedCapacity.TotalIn(state) is { } reserved)
        {
            AddUp(used, reserved.Queue, Times(-1, reserved.Requests));
            AddUp(waiting, reserved.Queue, Times(1, reserved.Requests));
        }

        foreach (var one in state.Demanding)
        {
            AddUp(waiting, state.Queues.Of(one.Name.Namespace!).Node, Times(one.DemandCount, one.DemandUnit.Requests));
        }

        var statuses = tree.All.ToDictionary(node => node.Name, StatusOf);
        AddConditions(statuses, state.Queues);
        AddLines(statuses, state);
        return statuses;

        JsonObject StatusOf(QueueNode node)
        {
            var status = new JsonObject
            {
                ["used"] = Quantities(state.Nodes, used[node]),
                ["waiting"] = Quantities(state.Nodes, waiting.GetValueOrDefault(node, [])),
                ["share"] = Percent(ReservedCapacity.ShareWithout(state, node)),
                ["entitlement"] = Percent(tree.DominantShareOf(entitled.GetValueOrDefault(node, []))),
            };
            if (heldBack.TryGetValue(node, out var amounts)) status["heldBack"] = Quantities(state.Nodes, amounts);
            if (state.StoredUsage.Of(node) is { } past) status[StoredUsage.Field] = past;
            PoolStatus.AddTo(status, state, node.Name);
            var fair = Quantities(state.Nodes, entitled.GetValueOrDefault(node, []));
            if (fair.Count > 0) status["entitled"] = fair;
            return status;
        }
    }

    /// <summary>Returns each queue's <see cref="Entitlement"/>, as far as it has pods that could use it.</summary>
    internal static Dictionary<QueueNode, Amounts> Entitlements(ClusterState state)
    {
        var tree = state.Queues.Tree;
        var entitlement = new Entitlement(tree);
        var frameworks = state.Demanding.ToLookup(one => state.Queues.Of(one.Name.Namespace!));
        var reserved = ReservedCapacity.TotalIn(state);
        var entitled = new Dictionary<QueueNode, Amounts>();
        foreach (var queue in state.Queues.All)
        {
            if (queue.Node is not { } node) continue;
            var demand = tree.UsageOf(node).ToDictionary(one => one.Key, one => tree.RunningOf(node, one.Key));
            if (reserved?.Queue == node) Add(demand, Times(1, reserved.Requests));
            var pending = queue.Waiting.Where(pod => WaitsForOtherQueues(state, pod));
            foreach (var (wanted, count) in pending.CountBy(pod => pod.Class))
            {
                Add(demand, Times(count, wanted.Requests));
            }

            foreach (var one in frameworks[queue].Where(one => one.DemandUnit.FitsEmptyNode(state.Nodes)))
            {
                Add(demand, Times(one.DemandCount, one.DemandUnit.Requests));
            }

            AddUp(entitled, node, demand.Where(amount => amount.Value > 0).ToDictionary(amount => amount.Key,
                amount => Int128.Min(amount.Value, (Int128)entitlement.Of(node, amount.Key))));
        }

        return entitled;
    }

    /// <summary>Formats a share as a percentage, such as <c>24.2%</c>.</summary>
    internal static string Percent(double share) => (share * 100).ToString("0.#", CultureInfo.InvariantCulture) + "%";

    private static void AddLines(Dictionary<string, JsonObject> statuses, ClusterState state)
    {
        foreach (var queue in state.Queues.All.Where(queue => queue.Node is not null))
        {
            if (LineStatus.Of(state, queue) is { Count: > 0 } line) statuses[queue.Name]["line"] = line;
        }
    }

    private static void AddConditions(Dictionary<string, JsonObject> statuses, QueueMap queues)
    {
        foreach (var name in queues.Children)
        {
            JsonNode ready = queues.AwaitedBy(name) is { } missing
                ? ReadyConditions.Of(ReadyConditions.Ready, false, "ParentMissing", $"there is no queue {missing}")
                : ReadyConditions.Of(ReadyConditions.Ready, true, "Scheduling", "its pods can be scheduled");
            statuses.TryAdd(name, []);
            statuses[name]["conditions"] = new JsonArray(ready);
        }
    }

    // A larger share would not help a pod that no node admits, or that only its own queue's pods keep waiting.
    private static bool WaitsForOtherQueues(ClusterState state, ScheduledPod pod) =>
        state.Searches.Of(pod)?.Obstacle > Obstacle.Priority;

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

    internal static JsonObject Quantities(NodeTable nodes, Amounts amounts)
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
