using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Placement.Queues;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Preemption;

/// <summary>A terminating pod whose grace period must be shortened.</summary>
/// <param name="Cause">Why, for its event.</param>
internal sealed record GraceCut(ScheduledPod Pod, long Seconds, string Cause);

/// <summary>
/// Bounds the time for which a borrower's grace period delays another queue's guarantee. That includes pods which their
/// owner deleted, or could otherwise hold capacity indefinitely. A revocable pod has the same bound toward everyone.
/// A queue's maximum run time sets a longer bound, which admission can apply only to a pod's spec.
/// </summary>
internal static class GraceCap
{
    public const int Seconds = 30;

    /// <summary>Returns the grace period of a preempted pod, or null if its own applies.</summary>
    public static long? For(ScheduledPod victim, Claimant preemptor) =>
        MustYield(victim, preemptor) && victim.Pod.As<Pod>().Spec.TerminationGracePeriodSeconds > Seconds
            ? Seconds : null;

    /// <summary>Returns the grace periods to cut, each to its lowest bound.</summary>
    public static List<GraceCut> Overdue(ClusterState state) => state.Terminating.Count == 0
        ? [] : [.. OfBorrowers(state).Concat(BeyondMaximum(state)).DistinctBy(cut => cut.Pod)];

    private static bool Exceeds(ScheduledPod pod, long seconds) =>
        (pod.CutGraceSeconds ?? pod.Pod.As<Pod>().Metadata.DeletionGracePeriodSeconds) > seconds;

    private static IEnumerable<GraceCut> BeyondMaximum(ClusterState state) =>
        from pod in state.Terminating
        where pod.Queue.RunTimeMaxSeconds is not null && !pod.IsService && Exceeds(pod, RunTimeLimits.GraceSecondsMax)
        select new GraceCut(pod, RunTimeLimits.GraceSecondsMax, $"queue \"{pod.Queue.Name}\" has a maximum run time");

    /// <summary>Returns the terminating borrowers whose grace period a guaranteed pod is waiting out.</summary>
    private static List<GraceCut> OfBorrowers(ClusterState state)
    {
        var tree = state.Queues.Tree;
        var slow = state.Terminating.Where(pod => Exceeds(pod, Seconds)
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
               select new GraceCut(borrower, Seconds, borrower.Class.IsRevocable
                   ? "it runs on revocable capacity"
                   : $"queue \"{claimant.Guarantee}\" needs its guaranteed capacity"),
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
