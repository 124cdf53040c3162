using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Status;

/// <summary>Publishes the order in which a queue's pending work starts, so that no view has to derive it.</summary>
internal static class LineStatus
{
    private const int EntriesMax = 25;

    // Bounds the work for a backlog that belongs to few controllers.
    private const int PodsMax = 5000;

    /// <summary>Returns the reservation's holder, and then the front of those that can start as pods finish.</summary>
    public static JsonArray Of(ClusterState state, PodQueue queue)
    {
        var holder = ReservedCapacity.LeaderIn(state, queue);
        var waiting = queue.Turns.Order(queue.Waiting).Take(PodsMax).Where(IsQueued);
        var entries = holder.Concat(waiting).Select(pod => QueueLineEntry.Of(pod.Pod.As<Pod>()));
        return new([.. entries.Distinct().Take(EntriesMax).Select(uid => (JsonNode)uid)]);
    }

    private static bool IsQueued(ScheduledPod pod) =>
        pod.Unit.IsLedByPod && (pod.ReportedCause is not { } cause || WaitCauses.IsQueued(cause));
}
