using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Scheduling.State;
using ControlPlane.Scheduler.Kernels;

namespace ControlPlane.Controllers.Scheduling.Preemption;

/// <summary>
/// Bounds the time for which a borrower's grace period delays another queue's guarantee. That includes pods which their
/// owner deleted, or could otherwise hold capacity indefinitely.
/// </summary>
internal static class GraceCap
{
    public const int Seconds = 30;

    /// <summary>Returns the grace period of a preempted pod, or null if its own applies.</summary>
    public static long? For(ScheduledPod victim, ScheduledPod preemptor) =>
        IsOutside(victim, preemptor) && victim.Pod.As<Pod>().Spec.TerminationGracePeriodSeconds > Seconds
            ? Seconds : null;

    /// <summary>Returns the terminating borrowers whose grace period a guaranteed pod is waiting out.</summary>
    /// <param name="starved">See <see cref="VictimSelector.Starved"/>.</param>
    public static List<(ScheduledPod Borrower, ScheduledPod Claimant)> Overdue(
        ClusterState state, IReadOnlyList<ScheduledPod> starved)
    {
        if (!state.IsolatesTenants || state.Terminating.Count == 0) return [];
        var tree = state.Queues.Tree;
        var slow = state.Terminating.Where(pod => !pod.IsGraceCapped
            && pod.Pod.As<Pod>().Metadata.DeletionGracePeriodSeconds > Seconds
            && tree.FindGuarantee(pod.Queue.Node, pod.Class.Requests, isAllocated: true) is null).ToList();
        if (slow.Count == 0) return [];
        var nominated = state.InFlight(SchedulingPhase.Nominated).ToLookup(pod => pod.NodeName);
        return
        [
            .. from borrower in slow
               let claimant = nominated[borrower.NodeName].FirstOrDefault(pod => IsOutside(borrower, pod))
                   ?? starved.FirstOrDefault(pod => IsOutside(borrower, pod) && Blocks(borrower, pod))
               where claimant is not null
               select (borrower, claimant),
        ];

        // A nominated pod cannot be preempted until it is bound, so the pods that it waits for block its capacity too.
        bool Blocks(ScheduledPod borrower, ScheduledPod pod) =>
            tree.FindExceededLimit(pod.Queue.Node!, pod.Class.Requests) is var (limited, _)
                ? limited.Contains(borrower.Queue.Node)
                : nominated[borrower.NodeName].Any(other => IsOutside(other, pod))
                    && state.Nodes.RowOf(borrower.NodeName!) is var row and not BestFit.None
                    && pod.Class.IsAdmittedBy(state.Nodes, row);
    }

    // Compares names, because the tree is rebuilt whenever a Queue changes.
    private static bool IsOutside(ScheduledPod pod, ScheduledPod claimant)
    {
        var queue = pod.Queue.Node;
        while (queue is not null && queue.Name != claimant.Guarantee) queue = queue.Parent;
        return claimant.Guarantee is not null && queue is null;
    }
}
