using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Preemption;
using ControlPlane.Placement.Queues;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Status;

/// <summary>Explains why nothing is preempted for pending pods. Valid until the state changes.</summary>
internal sealed class ObstacleMessages(ClusterState state)
{
    private const string TurnText =
        "Nothing is preempted: the pods in its way have no lower priority, or fair sharing protects them. "
        + "It waits for its turn: as pods finish, the queue that has used less goes first.";

    private readonly RunningServices _services = new(state);
    private readonly TurnMessages _turns = new(state);

    /// <summary>Returns null if preemption could not help the pod, or it has not been tried.</summary>
    public PendingReason? Of(ScheduledPod pod)
    {
        if (!pod.Unit.IsReady || pod.NodeName is not null) return null;
        if (state.Searches.Of(pod) is not { Obstacle: { } obstacle } record) return null;
        // The limit itself is the cause, unless something protects the pods under it.
        var isLimited = state.Queues.Tree.FindExceededLimit(pod.Queue.Node!, pod.Class.Requests) is not null;
        if (obstacle == Obstacle.None || (isLimited && obstacle < Obstacle.Policy)) return null;
        var rollout = _services.IsRollingOut(pod)
            ? " For a rollout to proceed in place, raise its maxUnavailable." : "";
        // Each turn swaps the obstacles of two queues, and every new text would be a write.
        if (_turns.WaitsForTurn(pod, obstacle))
        {
            return new(WaitCause.QueueTurn, TurnText,
                $"Wait, or add capacity. Its priority counts only within its queue.{rollout}");
        }

        var queue = $"queue \"{pod.Queue.Name}\"";
        var (cause, cure) = obstacle switch
        {
            Obstacle.Priority => ("the pods in its way have no lower priority", "Raise its priority, or add capacity"),
            Obstacle.Tier => ("the pods in its way are of a higher tier", $"Raise the guarantee of {queue}"),
            Obstacle.Guarantee => ("the pods in its way use guaranteed capacity", "Add capacity"),
            Obstacle.Share => ($"with this pod, {queue} would exceed its fair share, or push another below it",
                "Request less, or raise the queue's guarantee or tier"),
            Obstacle.Policy => ("its preemptionPolicy is Never", "Use a priority class that preempts"),
            Obstacle.Reservation when ReservationReport.HolderFor(state, pod) is { } holder =>
                ($"the free capacity is reserved for {holder}", "Wait until it starts or stalls, or add capacity"),
            Obstacle.Cycle => ("it would repeat a cycle of preemptions between queues", "Wait, or add capacity"),
            Obstacle.Budget => ($"{BudgetOf(record, pod)} allows no more disruptions",
                "Relax that budget, or add capacity"),
            _ => (null, null),
        };
        if (cause is null) return null;
        if (obstacle is Obstacle.Tier or Obstacle.Share
            && state.Queues.Tree.FindExceededGuarantee(pod.Queue.Node!, pod.Class.Requests) is { } resource)
        {
            cause += $", and the guarantee covers no more {state.Nodes.ResourceName(resource)}";
        }

        var exclusion = obstacle == Obstacle.Share && _turns.ExclusionOf(pod.Queue) is { } why ? $" {why}" : "";
        var kind = obstacle == Obstacle.Reservation ? WaitCause.Reserved : WaitCause.Capacity;
        return new(kind, $"Nothing is preempted: {cause}.{exclusion}", $"{cure}.{rollout}");
    }

    private static string BudgetOf(SearchRecord record, ScheduledPod reader) =>
        record.Budget?.Split('/')[0] == reader.Pod.Namespace
            ? $"PodDisruptionBudget \"{record.Budget}\""
            : "a PodDisruptionBudget of another namespace";
}
