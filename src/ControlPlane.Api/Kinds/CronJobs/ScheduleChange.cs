using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Kinds.CronJobs;

/// <summary>
/// The last change of the slots of a CronJob or Workflow. Without it, a slot that the new schedule has in the past
/// would count as missed, and one that was waiting under the old schedule would be lost.
/// </summary>
/// <param name="Time">The new schedule has no slot until this time.</param>
/// <param name="Waiting">The slots of earlier schedules that were due and had not started, oldest first.</param>
internal sealed record ScheduleChange(DateTimeOffset Time, IReadOnlyList<DateTimeOffset> Waiting)
{
    public const string Annotation = "controlplane.dev/schedule-changed";

    public const string WaitingAnnotation = "controlplane.dev/waiting-slots";

    // Bounds the size of the annotation.
    private const int WaitingMax = 100;

    /// <summary>Returns null if no change is recorded.</summary>
    public static ScheduleChange? Of(ObjectMeta metadata) => Parse(
        metadata.Annotations?.GetValueOrDefault(Annotation),
        metadata.Annotations?.GetValueOrDefault(WaitingAnnotation));

    /// <summary>Sets the annotations in an update, or keeps them if the client has omitted them.</summary>
    public static void Record(JsonObject updated, JsonObject existing, DateTimeOffset now)
    {
        var change = Parse(AnnotationOf(existing, Annotation), AnnotationOf(existing, WaitingAnnotation));
        if (SlotsOf(updated) != SlotsOf(existing)) change = Between(existing, updated, change, now);
        updated.Object("metadata", "annotations")?.RemoveAll((name, _) => name is Annotation or WaitingAnnotation);
        if (change is null) return;
        var annotations = updated.Metadata().ObjectOrNew("annotations");
        annotations[Annotation] = Timestamps.Format(change.Time);
        if (change.Waiting.Count == 0) return;
        annotations[WaitingAnnotation] = string.Join(',', change.Waiting.Select(Timestamps.Format));
    }

    // Returns null if neither schedule has a slot since the last run, because tools report an annotation as drift.
    private static ScheduleChange? Between(
        JsonObject existing, JsonObject updated, ScheduleChange? previous, DateTimeOffset now)
    {
        existing.TryGetTime(out var created, "metadata", "creationTimestamp");
        var last = existing.TryGetTime(out var scheduled, "status", "lastScheduleTime") ? scheduled : created;
        var isSuspended = existing.Flag("spec", "suspend") == true;
        var old = isSuspended ? null : CronClock.Of(existing, created, last)?.With(previous);
        var waiting = old is null ? [] : WaitingSlots(old, existing, last, now);
        var hasPastSlot = CronClock.Of(updated, created, last)?.Next(last) <= now;
        return hasPastSlot || waiting.Count > 0 ? new(now, waiting) : null;
    }

    private static List<DateTimeOffset> WaitingSlots(
        CronClock clock, JsonObject existing, DateTimeOffset last, DateTimeOffset now)
    {
        var since = last;
        if (existing.Number("spec", "startingDeadlineSeconds") is { } seconds
            && now - last > Saturating.Seconds(seconds))
        {
            since = now - Saturating.Seconds(seconds);
        }

        if (AnnotationOf(existing, CronClock.MissedRunsAnnotation) == nameof(MissedRuns.All))
        {
            return [.. clock.After(since).TakeWhile(slot => slot <= now).Take(WaitingMax)];
        }

        return clock.LatestIn(since, now) is { } latest ? [latest] : [];
    }

    private static ScheduleChange? Parse(string? time, string? waiting)
    {
        if (!Timestamps.TryParse(time, out var changed)) return null;
        var slots = new List<DateTimeOffset>();
        foreach (var text in waiting?.Split(',').Take(WaitingMax) ?? [])
        {
            if (Timestamps.TryParse(text, out var slot) && slot <= changed) slots.Add(slot);
        }

        slots.Sort();
        return new(changed, slots);
    }

    private static (string Schedule, string Zone, string? ClockChanges) SlotsOf(JsonObject document) =>
        (document.Text("spec", "schedule"), document.Text("spec", "timeZone"),
            AnnotationOf(document, CronClock.ClockChangesAnnotation));

    private static string? AnnotationOf(JsonObject document, string name) =>
        document.TextOrNull("metadata", "annotations", name);
}
