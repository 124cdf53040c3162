using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Events;

namespace ControlPlane.Controllers.Events;

/// <summary>Deletes events whose last occurrence is older than their TTL.</summary>
internal static class EventExpiry
{
    // Keeps one sweep from flooding the Raft log. The next sweep deletes the rest.
    private const int DeletesMax = 1000;

    public static Plan Sweep(World world, TimeSpan lifetime)
    {
        var plan = new Plan();
        foreach (var old in world.All<Event>().Where(item => world.Now - LastOf(item) > lifetime).Take(DeletesMax))
        {
            plan.Delete(old);
        }

        // The limit was reached, so more may remain. Sweep again soon.
        return plan.Steps.Count == DeletesMax ? plan.RequeueAfter(TimeSpan.FromSeconds(1)) : plan;
    }

    private static DateTimeOffset LastOf(Event item) =>
        item.LastTimestamp ?? item.EventTime ?? item.Metadata.CreationTimestamp;
}
