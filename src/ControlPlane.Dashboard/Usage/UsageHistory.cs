using System.Collections.Immutable;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Usage;

/// <param name="FollowsGap">Whether samples are missing before this one.</param>
public readonly record struct UsagePoint(DateTimeOffset Time, ComputeAmounts Used, bool FollowsGap);

/// <summary>The recent CPU and memory usage of one object.</summary>
/// <param name="Points">The totals of the last hour, oldest first.</param>
/// <param name="Latest">The usage of each pod or node in the last sample. Empty if there were no metrics.</param>
public sealed record UsageHistory(
    ImmutableArray<UsagePoint> Points, IReadOnlyDictionary<ResourceKey, ComputeAmounts> Latest)
{
    public static readonly TimeSpan Retention = TimeSpan.FromHours(1);

    public static readonly UsageHistory Empty = new([], ImmutableDictionary<ResourceKey, ComputeAmounts>.Empty);

    public static readonly UsageHistory Forbidden =
        Empty with { Absence = "To see usage, you need the permission to list metrics.k8s.io." };

    /// <summary>Why the current usage is unknown, or null if it is the last point.</summary>
    public string? Absence { get; init; } = "Waiting for the first sample.";

    /// <summary>The time of the last sample, even if that found no metrics.</summary>
    public DateTimeOffset SampledAt { get; init; }

    /// <summary>Null if the object gets no recommendations.</summary>
    internal SizingInput? Sizing { get; init; }

    /// <param name="gapMin">The time since the last point that counts as a gap.</param>
    public UsageHistory Add(
        DateTimeOffset now, IReadOnlyDictionary<ResourceKey, ComputeAmounts> latest, TimeSpan gapMin)
    {
        var kept = Points.RemoveAll(point => now - point.Time > Retention);
        return latest.Count == 0
            ? new(kept, latest) { Absence = "No metrics: nothing is running, or the agent does not respond." }
            : new(kept.Add(new(now, ComputeAmounts.Sum(latest.Values),
                kept is not [.., var last] || now - last.Time > gapMin)), latest)
            {
                Absence = null,
            };
    }
}
