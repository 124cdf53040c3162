using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Jobs;

/// <summary>
/// The backoff before a Job replaces failed pods: 10 s after the first failure, doubling up to 6 minutes, and reset by
/// a success. Computed from the existing pods, so it survives a leader change.
/// </summary>
internal static class JobBackoff
{
    private static readonly Backoff Delays = new(TimeSpan.FromSeconds(10), TimeSpan.FromMinutes(6), Jitter: 0);

    /// <summary>Returns the remaining backoff, or zero if pods may be created now.</summary>
    public static TimeSpan Remaining(IEnumerable<Pod> finished, DateTimeOffset now)
    {
        var failures = 0;
        var lastFailure = DateTimeOffset.MinValue;
        foreach (var pod in finished.OrderByDescending(FinishedAt))
        {
            if (pod.Status.Phase == PodPhase.Succeeded) break;
            if (failures++ == 0) lastFailure = FinishedAt(pod);
        }

        return Remaining(failures, lastFailure, now);
    }

    /// <summary>
    /// Returns the remaining backoff after consecutive failures, the last one at <paramref name="lastFailure"/>.
    /// </summary>
    public static TimeSpan Remaining(int failures, DateTimeOffset lastFailure, DateTimeOffset now)
    {
        if (failures <= 0) return TimeSpan.Zero;
        var remaining = Saturating.Add(lastFailure, Delays.After(failures, chance: 0)) - now;
        return remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero;
    }

    /// <summary>
    /// Returns the time at which the last container exited. If none was reported (a lost node), falls back to the time
    /// at which the pod was deleted, became unready or was created.
    /// </summary>
    public static DateTimeOffset FinishedAt(Pod pod)
    {
        DateTimeOffset? last = null;
        foreach (var status in pod.Status.ContainerStatuses)
        {
            if (status.State.Terminated?.FinishedAt is { } time && !(last >= time)) last = time;
        }

        // The deletion timestamp marks the end of the grace period, not its start.
        DateTimeOffset? deleted = pod.Metadata.DeletionTimestamp is { } end
            ? Saturating.Add(end, -Saturating.Seconds(pod.Metadata.DeletionGracePeriodSeconds ?? 0))
            : null;
        return last ?? deleted ?? pod.Status.Conditions.Find("Ready")?.LastTransitionTime
            ?? pod.Metadata.CreationTimestamp;
    }
}
