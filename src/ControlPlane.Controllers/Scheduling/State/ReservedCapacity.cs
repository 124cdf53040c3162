using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Controllers.Scheduling.State;

/// <summary>Measures how far the current reservation is from starting.</summary>
internal static class ReservedCapacity
{
    /// <summary>Returns the reserved amounts that other pods still occupy, by resource.</summary>
    public static Dictionary<int, Int128> UncollectedIn(ClusterState state)
    {
        var nodes = state.Nodes;
        var uncollected = new Dictionary<int, Int128>();
        foreach (var onNode in state.Reserving.GroupBy(pod => nodes.RowOf(pod.NodeName!), pod => pod.Class))
        {
            foreach (var (resource, reserved) in PodClass.TotalOf(onNode))
            {
                if (nodes.IsHostPort(resource)) continue;
                var occupied = onNode.Key < 0 ? reserved : Math.Clamp(-nodes.FreeOf(onNode.Key, resource), 0, reserved);
                if (occupied > 0) uncollected[resource] = uncollected.GetValueOrDefault(resource) + occupied;
            }
        }

        return uncollected;
    }
}
