using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Scheduling.State;
using ControlPlane.Scheduler.Kernels;

namespace ControlPlane.Controllers.Scheduling.Preemption;

/// <summary>
/// Bounds the time for which a borrower's grace period delays another queue's guarantee. That includes pods which their
/// owner deleted, or could otherwise hold capacity indefinitely. A revocable pod has the same bound toward everyone.
/// </summary>
internal static class GraceCap
{
    public const int Seconds = 30;

    /// <summary>Returns the grace period of a preempted pod, or null if its own applies.</summary>
    public static long? For(ScheduledPod victim, Claimant preemptor) =>
        MustYield(victim, preemptor) && victim.Pod.As<Pod>().Spec.TerminationGracePeriodSeconds > Seconds
            ? Seconds : null;

    /// <summary>Returns the terminating borrowers whose grace period a guaranteed pod is waiting out.</summary>
    /// <param name="starved">See <see cref="VictimSelector.Starved"/>.</param>
    public static List<(ScheduledPod Borrower, Claimant Claimant)> Overdue(
        ClusterState state, IReadOnlyList<ScheduledPod> starved)
    {
        if (!(state.IsolatesTenants || state.Reclaims) || state.Terminating.Count == 0) return [];
        var tree = state.Queues.Tree;
        var slow = state.Terminating.Where(pod => !pod.IsGraceCapped
            && pod.Pod.As<Pod>().Metadata.DeletionGracePeriodSeconds > Seconds
            && tree.FindGuarantee(pod.Queue.Node, pod.Class.Requests, isAllocated: true) is null).ToList();
        if (slow.Count == 0) return [];
        var nominated = state.InFlight(SchedulingPhase.Nominated).Select(Claimant.Of)
            .Concat(state.Nominations.All.Select(task => Claimant.Of(state, task))).ToLookup(one => one.NodeName);
        return
        [
            .. from borrower in slow
               let claimant = nominated[borrower.NodeName].FirstOrDefault(one => MustYield(borrower, one))
                   ?? starved.Where(pod => IsOutside(borrower.Queue, pod.Guarantee) && Blocks(borrower, pod))
                       .Select(Claimant.Of).FirstOrDefault()
               where claimant is not null
               select (borrower, claimant),
        ];

        // A nominated pod cannot be preempted until it is bound, so the pods that it waits for block its capacity too.
        bool Blocks(ScheduledPod borrower, ScheduledPod pod) =>
            tree.FindExceededLimit(pod.Queue.Node!, pod.Class.Requests) is var (limited, _)
                ? limited.Contains(borrower.Queue.Node)
                : nominated[borrower.NodeName].Any(other => IsOutside(other.Queue, pod.Guarantee))
                    && state.Nodes.RowOf(borrower.NodeName!) is var row and not BestFit.None
                    && pod.Class.IsAdmittedBy(state.Nodes, row);
    }

    private static bool MustYield(ScheduledPod pod, Claimant claimant) =>
        pod.Class.IsRevocable || IsOutside(pod.Queue, claimant.Guarantee);

    // Compares names, because the tree is rebuilt whenever a Queue changes.
    private static bool IsOutside(PodQueue own, string? guarantee)
    {
        var queue = own.Node;
        while (queue is not null && queue.Name != guarantee) queue = queue.Parent;
        return guarantee is not null && queue is null;
    }
}
