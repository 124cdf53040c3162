using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;

namespace ControlPlane.Controllers.CronJobs;

/// <summary>Applies the <see cref="ScheduleHold"/> in a reconciler.</summary>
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

    /// <summary>Returns whether a slot that is due must wait, and if so records an event.</summary>
    public static bool Delay<T>(Plan plan, T owner, World world) where T : class, IResource<T>
    {
        if (!AreHeld(world)) return false;
        plan.Event(owner, "Warning", ScheduleHold.Reason, $"Not starting because {ScheduleHold.Message}");
        plan.RequeueAfter(ReportInterval);
        return true;
    }
}
