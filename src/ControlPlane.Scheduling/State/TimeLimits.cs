using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Scheduling.State;

/// <summary>What follows from a pod's <c>activeDeadlineSeconds</c>.</summary>
internal static class TimeLimits
{
    // A deadline counts from when the agent sees the binding.
    private static readonly TimeSpan StartDelay = TimeSpan.FromSeconds(5);

    // A pod that outlives its limit by this much is on a lost node, or cannot be killed.
    private static readonly TimeSpan OverrunMax = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan HorizonMin = TimeSpan.FromHours(6);

    /// <summary>Returns by when a pod has exited, with its grace period. A pending one is taken to start now.</summary>
    /// <returns>Null if it has no limit, or has overrun it.</returns>
    public static DateTimeOffset? EndOf(ScheduledPod pod, DateTimeOffset now)
    {
        var view = pod.Pod.As<Pod>();
        if (view.Spec.ActiveDeadlineSeconds is not { } seconds) return null;
        var start = view.Status.StartTime ?? Saturating.Add(pod.BoundAt ?? now, StartDelay);
        var end = Saturating.Add(start, Saturating.Seconds(seconds) + Saturating.Seconds(GraceSecondsOf(view)));
        return now - end > OverrunMax ? null : end;
    }

    /// <summary>Returns whether its queue's maximum bounds a pod. A tenant's own deadline protects nothing.</summary>
    public static bool IsWithinMaximum(ScheduledPod pod, DateTimeOffset now)
    {
        if (pod.Queue.RunTimeMaxSeconds is not { } max || pod.IsService || pod.Class.IsRevocable) return false;
        var view = pod.Pod.As<Pod>();
        return view.Spec.ActiveDeadlineSeconds <= max && GraceSecondsOf(view) <= RunTimeLimits.GraceSecondsMax
            && EndOf(pod, now) is not null;
    }

    /// <summary>Returns how long a reservation may wait for limits without stalling.</summary>
    /// <remarks>Without a bound, a team could idle nodes behind its own pod with a deadline of years.</remarks>
    public static TimeSpan HorizonOf(ClusterState state)
    {
        var maxSeconds = state.Queues.All.Max(queue => queue.RunTimeMaxSeconds) ?? 0;
        var longestRun = Saturating.Seconds(maxSeconds + RunTimeLimits.GraceSecondsMax) + OverrunMax;
        return longestRun > HorizonMin ? longestRun : HorizonMin;
    }

    private static long GraceSecondsOf(Pod pod) => Math.Max(0, pod.Spec.TerminationGracePeriodSeconds ?? 30);
}
