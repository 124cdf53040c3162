using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Events;

namespace ControlPlane.Controllers.Events;

/// <summary>Deletes events whose last occurrence is older than their TTL.</summary>
internal static class EventExpiry
{
    // Keeps one sweep from flooding the Raft log. The next sweep deletes the rest.
    private const int DeletesMax = 1000;

    private static readonly TimeSpan ClockSkewMax = TimeSpan.FromMinutes(10);

    public static Plan Sweep(World world, TimeSpan lifetime)
    {
        var plan = new Plan();
        var expired = world.All<Event>().Where(item => world.Now - LastOf(item, world.Now) > lifetime);
        foreach (var old in expired.Take(DeletesMax)) plan.Delete(old);

        // The limit was reached, so more may remain. Sweep again soon.
        return plan.Steps.Count == DeletesMax ? plan.RequeueAfter(TimeSpan.FromSeconds(1)) : plan;
    }

    // A time in the future would keep the event until then, so the server's own time replaces it.
    private static DateTimeOffset LastOf(Event item, DateTimeOffset now) =>
        (item.LastTimestamp ?? item.EventTime) is { } last && last <= now + ClockSkewMax
            ? last : item.Metadata.CreationTimestamp;
}
