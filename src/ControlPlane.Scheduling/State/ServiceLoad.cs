using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Scheduling.State;

/// <summary>What services hold on each node. No turn frees it. Valid until the state changes.</summary>
internal sealed class ServiceLoad(ClusterState state)
{
    private readonly Dictionary<(int Row, int Resource), long> _onNode = [];
    private readonly Dictionary<PodClass, bool> _fits = [];

    public long On(int row, int resource)
    {
        if (_onNode.TryGetValue((row, resource), out var known)) return known;
        return _onNode[(row, resource)] = state.PodsOn(state.Nodes.AttributesOf(row)!.Name)
            .Where(pod => pod is { IsService: true, CountsAsRunning: true })
            .Sum(pod => NodeTable.AmountOf(pod.Class.Requests, resource));
    }

    /// <summary>Returns whether such a pod fits on some node once all pods that can finish have done so.</summary>
    public bool LeavesCapacityFor(PodClass wanted)
    {
        if (_fits.TryGetValue(wanted, out var known)) return known;
        return _fits[wanted] = wanted.FitsEmptyNode(state.Nodes) && wanted.FitsBeside(state.Nodes, On);
    }
}
