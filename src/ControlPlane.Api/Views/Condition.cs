using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace ControlPlane.Api.Views;

/// <summary>
/// A status condition, keyed by type. This view is shared by all kinds, and each kind uses only some of the timestamps.
/// </summary>
public sealed record Condition
{
    // UTC ticks plus one, with 0 for null. This takes a third of the memory of nullable times, and every pod has five
    // conditions.
    private readonly (long Heartbeat, long Probe, long Update, long Transition) _times;

    public string Type { get; init => field = value ?? ""; } = "";

    /// <summary><c>True</c>, <c>False</c> or <c>Unknown</c>.</summary>
    public string Status { get; init => field = value ?? ""; } = "";

    /// <summary>Set only on nodes.</summary>
    public DateTimeOffset? LastHeartbeatTime
    {
        get => TimeOf(_times.Heartbeat);
        init => _times.Heartbeat = TicksOf(value);
    }

    /// <summary>Set only on pods and Jobs.</summary>
    public DateTimeOffset? LastProbeTime
    {
        get => TimeOf(_times.Probe);
        init => _times.Probe = TicksOf(value);
    }

    /// <summary>The time of the last update, even if the status did not change. Set only on Deployments.</summary>
    public DateTimeOffset? LastUpdateTime
    {
        get => TimeOf(_times.Update);
        init => _times.Update = TicksOf(value);
    }

    /// <summary>The generation that the condition refers to. Set only on disruption budgets.</summary>
    public long? ObservedGeneration { get; init; }

    public DateTimeOffset? LastTransitionTime
    {
        get => TimeOf(_times.Transition);
        init => _times.Transition = TicksOf(value);
    }

    public string? Reason { get; init; }

    public string? Message { get; init; }

    [JsonIgnore]
    public bool IsTrue => Status == "True";

    private static DateTimeOffset? TimeOf(long ticks) => ticks == 0 ? null : new(ticks - 1, TimeSpan.Zero);

    private static long TicksOf(DateTimeOffset? time) => time is { } known ? known.UtcTicks + 1 : 0;
}

/// <summary>Extension methods for lists of conditions.</summary>
public static class Conditions
{
    /// <summary>Returns the condition of a type, or null.</summary>
    public static Condition? Find(this ImmutableArray<Condition> conditions, string type)
    {
        foreach (var condition in conditions)
        {
            if (condition.Type == type) return condition;
        }

        return null;
    }

    public static bool IsTrue(this ImmutableArray<Condition> conditions, string type) =>
        conditions.Find(type) is { IsTrue: true };

    /// <summary>
    /// Returns the list with a condition replaced in place or appended. The transition time is preserved if the status
    /// is unchanged.
    /// </summary>
    public static ImmutableArray<Condition> Set(this ImmutableArray<Condition> conditions, Condition condition)
    {
        for (var i = 0; i < conditions.Length; i++)
        {
            if (conditions[i].Type != condition.Type) continue;
            var statusChanged = conditions[i].Status != condition.Status;
            return conditions.SetItem(
                i, statusChanged ? condition
                    : condition with { LastTransitionTime = conditions[i].LastTransitionTime });
        }

        return conditions.Add(condition);
    }
}
