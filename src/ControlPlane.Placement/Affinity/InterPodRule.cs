using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Affinity;

/// <summary>Filters nodes by the number of matching pods in their topology domain.</summary>
/// <param name="pods">The matching pods.</param>
/// <param name="topology">The grouping of nodes into domains.</param>
/// <param name="reason">The failure reason, in kube-scheduler's wording.</param>
public abstract class InterPodRule(PodSet pods, Topology topology, string reason)
{
    public string Reason => reason;

    public PodSet Pods => pods;

    protected Topology Topology => topology;

    /// <summary>Whether nodes that are in no domain are excluded.</summary>
    protected abstract bool NeedsDomain { get; }

    /// <summary>Clears the bits of the excluded rows.</summary>
    internal virtual void Filter(Span<byte> rows)
    {
        var counts = Count();
        var (least, most) = BoundsOf(counts);
        topology.RetainWithin(rows, counts, least, most, NeedsDomain);
    }

    /// <summary>Returns whether the rule admits one row.</summary>
    internal bool Admits(int row)
    {
        var domain = topology.DomainOfRows()[row];
        if (domain == Topology.None) return !NeedsDomain;
        var counts = Count();
        var (least, most) = BoundsOf(counts);
        return counts[domain] >= least && counts[domain] <= most;
    }

    protected virtual Span<int> Count() => pods.CountIn(topology);

    /// <summary>Returns the minimum and maximum number of matching pods that a domain may have.</summary>
    protected abstract (int Least, int Most) BoundsOf(ReadOnlySpan<int> counts);
}
