using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Affinity;

/// <summary>Required pod anti-affinity: the domain must contain none of the matching pods.</summary>
/// <param name="isFromExistingPods">Whether the rule belongs to the existing pods rather than the incoming one.</param>
public sealed class AntiAffinityRule(PodSet pods, Topology topology, bool isFromExistingPods) : InterPodRule(
    pods, topology, isFromExistingPods
        ? "node(s) didn't satisfy existing pods anti-affinity rules"
        : "node(s) didn't match pod anti-affinity rules")
{
    protected override bool NeedsDomain => false;

    internal override void Filter(Span<byte> rows)
    {
        if (Topology.IsByNode) Pods.ExcludeOccupiedRows(rows);
        else base.Filter(rows);
    }

    protected override (int Least, int Most) BoundsOf(ReadOnlySpan<int> counts) => (0, 0);
}
