using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Affinity;

/// <summary>Requires all pods of a group to be in one topology domain, such as a rack.</summary>
/// <param name="pods">The group's pods.</param>
/// <param name="name">A name that is unique among groups.</param>
public sealed class ColocationRule(PodSet pods, Topology topology, string name)
    : InterPodRule(pods, topology, $"node(s) were not in the {topology.Label} of the pod's group")
{
    // The domain currently being tried. All others are excluded.
    private int? _tried;

    public string Name => name;

    public string Label => Topology.Label;

    protected override bool NeedsDomain => true;

    internal override void Filter(Span<byte> rows)
    {
        base.Filter(rows);
        if (_tried is not { } tried) return;
        var domains = Topology.DomainOfRows();
        for (var row = 0; row < domains.Length; row++)
        {
            if (domains[row] != tried) RowBits.Set(rows, row, false);
        }
    }

    /// <summary>Tries each domain in turn until one fits all pods.</summary>
    /// <param name="rule">The group's rule, or null if it has none.</param>
    /// <param name="attempt">Places all pods or none.</param>
    internal static bool TryDomains(ColocationRule? rule, Func<bool> attempt)
    {
        // If some pods of the group are already placed, their domain is fixed.
        if (rule is null || rule.Pods.CountIn(rule.Topology).ContainsAnyExcept(0)) return attempt();
        var isPlaced = false;
        var count = rule.Topology.DomainCount;
        for (var domain = 0; domain < count && !isPlaced; domain++)
        {
            rule._tried = domain;
            isPlaced = attempt();
        }

        rule._tried = null;
        return isPlaced;
    }

    protected override (int Least, int Most) BoundsOf(ReadOnlySpan<int> counts) =>
        (counts.ContainsAnyExcept(0) ? 1 : 0, int.MaxValue);
}
