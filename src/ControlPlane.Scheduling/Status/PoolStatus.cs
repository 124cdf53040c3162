using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Placement.Columns;
using ControlPlane.Scheduling.Constraints;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Status;

/// <summary>Describes the pool in the queues' statuses, for users who may read neither nodes nor all pods.</summary>
internal static class PoolStatus
{
    // Bounds the search in a backlog of which no pod can start, such as one over its limit.
    private const int FrontCount = 200;

    public static void AddTo(JsonObject status, ClusterState state, string queue)
    {
        // In every queue, it would rewrite all of them whenever a pod starts.
        if (queue == Queue.DefaultName) status["pool"] = PoolOf(state);
        if (ReservationReport.Of(state, queue) is { } report) status["reservation"] = StatusOf(state, report);
        if (state.History.PreemptedCountOf(queue) is > 0 and var count) status["preemptedPods"] = count;
    }

    private static JsonObject PoolOf(ClusterState state)
    {
        var pool = CapacityOf(state.Nodes);
        if (NextQueueOf(state) is { } next) pool["nextQueue"] = next;
        return pool;
    }

    // Asks the tree as a round does. Every round starts by resetting what this leaves behind.
    private static string? NextQueueOf(ClusterState state)
    {
        var tree = state.Queues.Tree;
        tree.StartRound();
        foreach (var queue in state.Queues.All)
        {
            if (queue.Node is not { } node) continue;
            var first = queue.Waiting.Take(FrontCount).FirstOrDefault(pod =>
                state.Searches.WaitsForCapacity(pod) && tree.FindExceededLimit(node, pod.Class.Requests) is null);
            if (first is not null) tree.SetNext(node, first.Class.Requests);
        }

        return tree.Next() is { } next ? state.Queues.All.First(queue => queue.Node == next).Name : null;
    }

    private static JsonObject CapacityOf(NodeTable nodes)
    {
        var resources = Enumerable.Range(0, nodes.ResourceCount).Where(one => nodes.TotalOf(one) > 0).ToList();
        var free = resources.ToDictionary(resource => resource, _ => Int128.Zero);
        for (var row = 0; row < nodes.RowCount; row++)
        {
            if (nodes.AttributesOf(row) is not { IsUnschedulable: false } node || NodeConverter.IsLost(node)) continue;
            foreach (var resource in resources) free[resource] += Math.Max(0, nodes.FreeOf(row, resource));
        }

        var largest = resources.ToDictionary(resource => resource, resource => (Int128)nodes.LargestOf(resource));
        return new()
        {
            ["total"] = QueueStatuses.Quantities(nodes, resources.ToDictionary(resource => resource, nodes.TotalOf)),
            ["free"] = QueueStatuses.Quantities(nodes, free),
            ["largestNode"] = QueueStatuses.Quantities(nodes, largest),
        };
    }

    private static JsonObject StatusOf(ClusterState state, ReservationReport report)
    {
        var reservation = new JsonObject
        {
            ["podUid"] = report.PodUid,
            ["since"] = Timestamps.Format(state.History.ReservedSince),
            ["requested"] = QueueStatuses.Quantities(state.Nodes, report.Requested),
            ["collected"] = QueueStatuses.Quantities(state.Nodes, report.Collected),
        };
        if (report.StartsBy is { } start) reservation["startsBy"] = Timestamps.Format(start);
        return reservation;
    }
}
