using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Affinity;

/// <summary>Required pod affinity: the domain must contain at least one matching pod.</summary>
/// <param name="isMember">
/// Whether the incoming pod matches the rule itself. If so, the first such pod can go anywhere, since it would
/// otherwise never be scheduled.
/// </param>
public sealed class AffinityRule(PodSet pods, Topology topology, bool isMember)
    : InterPodRule(pods, topology, "node(s) didn't match pod affinity rules")
{
    protected override bool NeedsDomain => true;

    protected override (int Least, int Most) BoundsOf(ReadOnlySpan<int> counts) =>
        (isMember && !counts.ContainsAnyExcept(0) ? 0 : 1, int.MaxValue);
}
