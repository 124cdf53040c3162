using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Scheduling.State;

/// <summary>Chooses the numbers of dynamic host ports. The node table only counts them.</summary>
internal static class FreePorts
{
    /// <summary>
    /// Returns the lowest ports that no pod or offer on a node has. Low ones, because each port in use adds a column.
    /// </summary>
    public static ImmutableArray<int> On(ClusterState state, string nodeName, int count)
    {
        if (count == 0) return [];
        var used = state.PodsOn(nodeName).SelectMany(pod =>
            PodDemand.HostPortsOf(pod.Pod.As<Pod>().Spec).Select(port => port.HostPort!.Value).Concat(pod.NewPorts));
        var offered = state.Offers.On(nodeName).SelectMany(offer => offer.Ports);
        return [.. Enumerable.Range(DynamicPorts.First, DynamicPorts.Count).Except(used.Concat(offered)).Take(count)];
    }
}
