using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Schedules;

namespace ControlPlane.Api.Kinds.Workflows;

/// <summary>
/// The slots of a schedule between two dates or times, both inclusive. A client lets a server find them, because
/// Windows has no IANA time zones.
/// </summary>
/// <param name="ClockChanges">The value of <see cref="CronClock.ClockChangesAnnotation"/>, or null.</param>
/// <param name="Start">The start of a repeating interval that has none of its own.</param>
internal sealed record SlotRange(
    string Schedule, string? TimeZone, string? ClockChanges, string Start, string From, string To)
{
    /// <summary>Takes <see cref="ToJson"/> in a POST, and returns <c>slots</c>.</summary>
    public const string Route = "/controlplane/v1/workflow-slots";

    public const int SlotsMax = 1_000;

    public bool HasFixedSlots => Schedule != "" && !Schedule.Contains("@every");

    public static SlotRange Of(Workflow workflow, string from, string to) => new(
        workflow.Spec.Schedule ?? "", workflow.Spec.TimeZone,
        workflow.Metadata.Annotations?.GetValueOrDefault(CronClock.ClockChangesAnnotation),
        Timestamps.Format(workflow.Metadata.CreationTimestamp), from, to);

    public static SlotRange FromJson(JsonNode? json) => new(json.Text("schedule"), json.TextOrNull("timeZone"),
        json.TextOrNull("clockChanges"), json.Text("start"), json.Text("from"), json.Text("to"));

    public static bool IsDateOrTime(string text) => Parse(text, TimeOnly.MinValue, TimeZoneInfo.Utc) is not null;

    public JsonObject ToJson() => new()
    {
        ["schedule"] = Schedule,
        ["timeZone"] = TimeZone,
        ["clockChanges"] = ClockChanges,
        ["start"] = Start,
        ["from"] = From,
        ["to"] = To,
    };

    /// <summary>Returns the past slots, at most one more than <see cref="SlotsMax"/>.</summary>
    /// <returns>Null if this host lacks the time zone.</returns>
    /// <exception cref="FormatException">The schedule or a time is invalid.</exception>
    public List<DateTimeOffset>? Find(DateTimeOffset now)
    {
        if (!HasFixedSlots) throw new FormatException("the schedule has no fixed slots; use a cron expression");
        if (!TimeZones.TryFind(TimeZone, out var zone)) return null;
        if (Parse(Start, TimeOnly.MinValue, zone) is not { } start
            || Parse(From, TimeOnly.MinValue, zone) is not { } first
            || Parse(To, TimeOnly.MaxValue, zone) is not { } last)
        {
            throw new FormatException("start, from and to must be such as 2026-01-31 or 2026-01-31T06:00:00Z");
        }

        if (first > now) return [];
        var clock = new CronClock(CronSchedule.ParseWithIntervals(Schedule, start), zone, ClockChanges, start);
        var slots = clock.After(first.AddSeconds(-1)).TakeWhile(slot => slot <= last && slot <= now);
        return [.. slots.Take(SlotsMax + 1)];
    }

    private static DateTimeOffset? Parse(string text, TimeOnly timeOfDay, TimeZoneInfo zone)
    {
        var culture = CultureInfo.InvariantCulture;
        if (DateOnly.TryParseExact(text, "yyyy-MM-dd", culture, default, out var day) && day.Year is >= 1970 and < 9999)
        {
            var local = day.ToDateTime(timeOfDay);
            if (!zone.IsAmbiguousTime(local)) return new DateTimeOffset(local, zone.GetUtcOffset(local));

            // A day starts at the first of two midnights, and ends at the second of two last moments.
            var offsets = zone.GetAmbiguousTimeOffsets(local);
            return new DateTimeOffset(local, timeOfDay == TimeOnly.MinValue ? offsets.Max() : offsets.Min());
        }

        string[] formats = ["yyyy-MM-dd'T'HH:mm:ss'Z'", "yyyy-MM-dd'T'HH:mm:sszzz"];
        var isTime = DateTimeOffset.TryParseExact(text, formats, culture, DateTimeStyles.AssumeUniversal, out var time);
        return isTime && time.Year >= 1970 ? time : null;
    }
}
