using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.CronJobs;

namespace ControlPlane.Controllers.CronJobs;

/// <summary>Resumes a schedule that would otherwise wait for a time that a wrong clock has stored.</summary>
internal static class ClockCorrection
{
    // Smaller differences are waited out, so that clock skew between two leaders cannot repeat a slot.
    public static readonly TimeSpan SkewMax = TimeSpan.FromMinutes(5);

    /// <summary>Returns the new <c>lastScheduleTime</c>, or null if it needs no correction.</summary>
    public static DateTimeOffset? For<T>(Plan plan, T owner, DateTimeOffset? last, MissedRuns missed, World world)
        where T : class, IResource<T>
    {
        var since = last ?? owner.Metadata.CreationTimestamp;
        if (since - world.Now <= SkewMax) return null;
        var hasRunAll = missed == MissedRuns.All && last is not null;
        plan.Event(owner, "Warning", "ClockMovedBack",
            $"The schedule had reached {Timestamps.Format(since)}, which is in the future; check the servers' clocks. "
            + (hasRunAll ? "All runs until then were started; recreate the object to repeat them" : "It resumes now"));
        return hasRunAll ? null : DateTimeOffset.FromUnixTimeSeconds(world.Now.ToUnixTimeSeconds());
    }
}
