using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Preemption;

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
    public static List<(ScheduledPod Borrower, Claimant Claimant)> Overdue(ClusterState state)
    {
        if (!(state.IsolatesTenants || state.Reclaims) || state.Terminating.Count == 0) return [];
        var tree = state.Queues.Tree;
        var slow = state.Terminating.Where(pod => !pod.IsGraceCapped
            && pod.Pod.As<Pod>().Metadata.DeletionGracePeriodSeconds > Seconds
            && tree.FindGuarantee(pod.Queue.Node, pod.Class.Requests, isAllocated: true) is null).ToList();
        if (slow.Count == 0) return [];
        var nominated = state.InFlight(SchedulingPhase.Nominated)
            .Select(pod => (Claimant: Claimant.Of(pod), pod.Class))
            .Concat(state.Nominations.All.Select(task => (Claimant: Claimant.Of(state, task), Class: task.Size)))
            .ToList();
        var byNode = nominated.ToLookup(one => one.Claimant.NodeName, one => one.Claimant);
        var limited = (from one in nominated
                       where one.Claimant.Queue.Node is not null
                       let queue = tree.FindOverLimit(one.Claimant.Queue.Node!, one.Class.Requests)
                       where queue is not null
                       select (Queue: queue, one.Claimant))
            .DistinctBy(one => (one.Queue, one.Claimant.Guarantee)).ToList();
        return
        [
            .. from borrower in slow
               let underLimit = limited.Where(one => one.Queue.Contains(borrower.Queue.Node))
               let claimant = byNode[borrower.NodeName].Concat(underLimit.Select(one => one.Claimant))
                   .FirstOrDefault(one => MustYield(borrower, one))
               where claimant is not null
               select (borrower, claimant),
        ];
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
