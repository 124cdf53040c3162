using System.Collections.Immutable;
using ControlPlane.Api.Control;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// The groups of one object's plan whose last attempt was rejected. Each has its own backoff, so that one that keeps
/// failing delays no other. Immutable. Times are uptimes.
/// </summary>
/// <param name="Version">The object's UID and generation. A new spec is tried at once.</param>
internal sealed record RejectedGroups(string Version, ImmutableDictionary<string, RejectedGroups.Entry> Entries)
{
    // Without jitter, groups that one quota rejected are retried in one plan, which then tries only the first.
    private static readonly Backoff RetryBackoff = new(TimeSpan.FromMilliseconds(5), TimeSpan.FromMinutes(1), 0);

    public static RejectedGroups None { get; } = new("", []);

    /// <summary>The groups that have an error.</summary>
    public IEnumerable<string> Names =>
        Entries.Where(entry => entry.Value.Error is not null).Select(entry => entry.Key);

    /// <summary>The time of the next retry, or null.</summary>
    public TimeSpan? NextRetry => Names.Min(name => (TimeSpan?)Entries[name].Until);

    /// <summary>Returns the groups that must not be tried yet.</summary>
    public IReadOnlySet<string> HeldAt(TimeSpan now) => Names.Where(name => Entries[name].Until > now).ToHashSet();

    /// <summary>Returns the state after a plan.</summary>
    /// <param name="held">The groups that were not tried.</param>
    public RejectedGroups After(Plan plan, IReadOnlySet<string>? held, PlanOutcome outcome, TimeSpan now)
    {
        if (Entries.IsEmpty && outcome.RejectedGroups.Count == 0) return this;
        var entries = Entries.ToBuilder();
        var planned = plan.Steps.Select(step => step.Group).ToHashSet();
        // A plan that ended early may not have reached a group.
        foreach (var (group, entry) in outcome is PlanOutcome.Succeeded ? Entries : [])
        {
            if (held?.Contains(group) == true) continue;
            // A reconciler may omit a group only because it was rejected. Its backoff must still grow.
            if (planned.Contains(group) || now > entry.Until + RetryBackoff.Cap) entries.Remove(group);
            else entries[group] = entry with { Error = null };
        }

        foreach (var (group, rejection) in outcome.RejectedGroups)
        {
            var failures = (Entries.GetValueOrDefault(group)?.Failures ?? 0) + 1;
            var delay = rejection.DelayAfter(RetryBackoff.After(failures, 0));
            entries[group] = new(rejection.Status.Message, failures, now + delay);
        }

        return this with { Entries = entries.ToImmutable() };
    }

    /// <param name="Error">Null if the last plan omitted the group.</param>
    internal sealed record Entry(string? Error, int Failures, TimeSpan Until);
}
