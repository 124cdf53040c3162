using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;

namespace ControlPlane.Controllers.CronJobs;

/// <summary>Applies the <see cref="ScheduleHold"/> and the <see cref="RestoredWork"/> in a reconciler.</summary>
internal static class HeldSchedules
{
    // Repeats the event before it expires.
    private static readonly TimeSpan ReportInterval = TimeSpan.FromMinutes(10);

    /// <summary>Reads the hold, and reconciles all objects of a kind when it ends.</summary>
    public static Interest WatchesHold<T>(this Interest interest) where T : class, IResource<T> =>
        interest.WatchesDeletions<ConfigMap>((map, world) => map.Metadata.Name != ScheduleHold.Key.Name
            || map.Metadata.Namespace != ScheduleHold.Key.Namespace ? []
                : world.All<T>().Select(item => new ObjectName(item.Metadata.Namespace, item.Metadata.Name)));

    public static bool AreHeld(World world) =>
        world.Get<ConfigMap>(ScheduleHold.Key.Namespace, ScheduleHold.Key.Name) is not null;

    /// <summary>Returns the last slot that a restored cluster's original may have run, or null.</summary>
    /// <param name="since">The last slot that was started, or else the time of the creation.</param>
    public static DateTimeOffset? SkipRestored<T>(
        Plan plan, T owner, DateTimeOffset since, CronClock clock, World world) where T : class, IResource<T>
    {
        if (ResumedAt(world) is not { } resumedAt || resumedAt <= since) return null;
        if (DueSlots.Find(since, null, clock, MissedRuns.Latest, resumedAt).Slot is not { } last) return null;
        var first = clock.Next(since) ?? last;
        plan.Event(owner, "Normal", RestoredWork.SkippedReason, $"Skipped the runs from {clock.Show(first)} to "
            + $"{clock.Show(last)}, because the cluster was restored, and its original may have started them");
        return last;
    }

    /// <summary>Suspends a new Job if the original of a restored cluster may have run it for the same owner.</summary>
    public static JsonObject SuspendIfRestored(JsonObject job, ObjectMeta owner, World world)
    {
        if (!(owner.CreationTimestamp < ResumedAt(world))) return job;
        job.Metadata().ObjectOrNew("labels")[RestoredWork.SuspendedLabel] = "true";
        job.ObjectOrNew("spec")["suspend"] = true;
        return job;
    }

    /// <summary>Returns whether a slot that is due must wait, and if so records an event.</summary>
    public static bool Delay<T>(Plan plan, T owner, World world) where T : class, IResource<T>
    {
        if (!AreHeld(world)) return false;
        plan.Event(owner, "Warning", ScheduleHold.Reason, $"Not starting because {ScheduleHold.Message}");
        plan.RequeueAfter(ReportInterval);
        return true;
    }

    // A time in the future comes from a wrong clock, and must not suspend the schedules.
    private static DateTimeOffset? ResumedAt(World world) =>
        world.Get<ConfigMap>(RestoredWork.Key.Namespace, RestoredWork.Key.Name)?.Metadata.CreationTimestamp is { } time
        && time - world.Now <= ClockCorrection.SkewMax ? time : null;
}
