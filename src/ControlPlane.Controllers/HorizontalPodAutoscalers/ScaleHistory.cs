using System.Collections.Immutable;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.HorizontalPodAutoscalers;

/// <summary>An autoscaler's scaling behavior in one direction.</summary>
/// <param name="Stabilization">
/// The stabilization window. A change is made only if every recommendation in the window calls for it.
/// </param>
/// <param name="IsLeastChange">True to select the most restrictive policy, false for the least restrictive.</param>
/// <param name="Policies">The scaling policies. Empty disables scaling in this direction.</param>
internal sealed record ScalingRules(TimeSpan Stabilization, bool IsLeastChange, ImmutableArray<ScalePolicy> Policies)
{
    private static readonly ScalePolicy Doubling = new("Percent", 100, 15);

    // The Kubernetes defaults.
    private static readonly ScalingRules Up = new(TimeSpan.Zero, false, [new("Pods", 4, 15), Doubling]);
    private static readonly ScalingRules Down = new(TimeSpan.FromMinutes(5), false, [Doubling]);

    public static ScalingRules UpOf(ScaleBehavior? behavior) => Of(behavior?.ScaleUp, Up);

    public static ScalingRules DownOf(ScaleBehavior? behavior) => Of(behavior?.ScaleDown, Down);

    private static ScalingRules Of(ScaleRules? rules, ScalingRules standard)
    {
        if (rules is null) return standard;
        var stabilization =
            rules.StabilizationWindowSeconds is { } seconds ? Saturating.Seconds(seconds) : standard.Stabilization;
        var policies = rules.Policies.IsEmpty ? standard.Policies : rules.Policies;
        return new(stabilization, rules.SelectPolicy == "Min", rules.SelectPolicy == "Disabled" ? [] : policies);
    }
}

/// <summary>
/// The recent recommendations and scale events of one autoscaler. Held in memory only, so a new leader starts with no
/// history, as in Kubernetes.
/// </summary>
internal sealed class ScaleHistory
{
    private readonly List<(DateTimeOffset At, int Replicas)> _proposals = [];
    private readonly List<(DateTimeOffset At, int Change)> _changes = [];

    /// <summary>
    /// Records a recommendation and returns the replica count after applying the stabilization windows.
    /// </summary>
    public int Stabilize(DateTimeOffset now, int current, int proposed, ScalingRules up, ScalingRules down)
    {
        // The initial replica count serves as the first recommendation.
        if (_proposals.Count == 0) _proposals.Add((now, current));
        var lowest = Since(now - up.Stabilization).Append(proposed).Min();
        var highest = Since(now - down.Stabilization).Append(proposed).Max();
        var longest = up.Stabilization > down.Stabilization ? up.Stabilization : down.Stabilization;
        _proposals.RemoveAll(proposal => proposal.At <= now - longest);
        _proposals.Add((now, proposed));
        return Math.Clamp(current, lowest, highest);
    }

    /// <summary>
    /// Returns the policies' limit on the replica count: the maximum when scaling up, the minimum when scaling down.
    /// </summary>
    public int Bound(DateTimeOffset now, int current, ScalingRules speed, bool isUp)
    {
        if (speed.Policies.IsEmpty) return current;
        var bounds = speed.Policies.Select(policy =>
        {
            var period = Saturating.Seconds(policy.PeriodSeconds);
            var start = current - _changes.Where(change => change.At > now - period).Sum(change => (long)change.Change);
            var change = policy.Type == "Percent" ? start * (policy.Value / 100m) : policy.Value;
            var bound = isUp ? Math.Ceiling(start + change) : Math.Floor(start - change);
            return (int)Math.Clamp(bound, isUp ? current : 0, isUp ? int.MaxValue : current);
        });
        return speed.IsLeastChange == isUp ? bounds.Min() : bounds.Max();
    }

    /// <summary>Records a scale event.</summary>
    public void RecordChange(DateTimeOffset now, int before, int after)
    {
        // 30 minutes is the longest valid policy period.
        _changes.RemoveAll(change => change.At <= now - TimeSpan.FromMinutes(30));
        _changes.Add((now, after - before));
    }

    private IEnumerable<int> Since(DateTimeOffset start) =>
        _proposals.Where(proposal => proposal.At > start).Select(proposal => proposal.Replicas);
}
