using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Affinity;

/// <summary>
/// Hard topology spread: limits how many more matching pods a domain may have than the emptiest domain.
/// </summary>
/// <param name="counted">The nodes whose domains and pods are counted.</param>
/// <param name="skewMax"><c>maxSkew</c>, including the incoming pod.</param>
/// <param name="domainsMin"><c>minDomains</c>. With fewer domains, the minimum counts as zero.</param>
/// <param name="isMember">Whether the incoming pod matches the selector itself.</param>
public sealed class SpreadRule(
    PodSet pods, Topology topology, NodeFilter counted, int skewMax, int domainsMin, bool isMember)
    : InterPodRule(pods, topology, "node(s) didn't match pod topology spread constraints")
{
    protected override bool NeedsDomain => true;

    protected override Span<int> Count() => Pods.CountIn(Topology, counted.Rows());

    protected override (int Least, int Most) BoundsOf(ReadOnlySpan<int> counts)
    {
        var rows = counted.Rows();
        var fewest = Topology.LeastOf(counts, rows);
        if (domainsMin > 1 && Topology.CountDomains(rows) < domainsMin) fewest = 0;
        return (0, (int)Math.Min(int.MaxValue, (long)skewMax + fewest - (isMember ? 1 : 0)));
    }
}
