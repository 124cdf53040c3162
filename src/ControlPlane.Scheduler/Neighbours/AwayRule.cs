using ControlPlane.Scheduler.Columns;

namespace ControlPlane.Scheduler.Neighbours;

/// <summary>Required pod anti-affinity: the domain must contain none of the matching pods.</summary>
/// <param name="isTheirs">Whether the rule belongs to the existing pods rather than the incoming one.</param>
public sealed class AwayRule(PodSet pods, Topology topology, bool isTheirs) : NeighbourRule(
    pods, topology, isTheirs
        ? "node(s) didn't satisfy existing pods anti-affinity rules"
        : "node(s) didn't match pod anti-affinity rules")
{
    protected override bool NeedsDomain => false;

    internal override void Close(Span<byte> rows)
    {
        if (Topology.IsByNode) Pods.CloseOwnRows(rows);
        else base.Close(rows);
    }

    protected override (int Least, int Most) BoundsOf(ReadOnlySpan<int> counts) => (0, 0);
}
