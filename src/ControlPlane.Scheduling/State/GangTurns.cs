using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Scheduling.State;

/// <summary>Lets a gang that has waited for its turn use it, like one pod of the same size (ADR 29).</summary>
/// <remarks>
/// A gang of two pods that fills the cluster has twice its share. Judged pod by pod, an equal queue's backlog would
/// take half of its reservation, or preempt half of it once it ran.
/// </remarks>
internal static class GangTurns
{
    // A gang that starts at once has borrowed idle capacity, and has not earned a turn.
    private static readonly TimeSpan WaitMin = TimeSpan.FromSeconds(10);

    /// <summary>Changes once a minute while there are gangs, so that the end of a turn is noticed.</summary>
    public static long PeriodOf(ClusterState state) =>
        state.Gangs.All.Count > 0 ? state.Usage.Now.UtcTicks / TimeSpan.TicksPerMinute : 0;

    /// <summary>Returns how many pods a queue loses with this one, if an equal queue's Job claims it.</summary>
    public static int UnitSizeOf(ClusterState state, ScheduledPod pod)
    {
        if (pod.Gang is not { Group: not null } gang || pod.IsService) return 1;
        if (pod.IsPending) return pod.Unit.Gang?.Held.Count ?? 1;
        if (gang.AssignedCount > gang.MinCount) return 1;
        var view = pod.Pod.As<Pod>();
        var boundAt = view.Status.Conditions.Find("PodScheduled")?.LastTransitionTime;
        var hasWaited = boundAt - view.Metadata.CreationTimestamp >= WaitMin;
        // A gang that never finishes must give its excess back in the end.
        var isWithinTurn = state.Usage.Now - boundAt < state.Usage.HalfLife / 4;
        return hasWaited && isWithinTurn ? gang.AssignedCount : 1;
    }
}
