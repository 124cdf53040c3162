using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Queues;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Controllers.Scheduler.Accounting;

/// <summary>What agents report of the use of GPUs, in thousandths of a GPU, or the product with seconds.</summary>
/// <param name="HeldMilli">What the measured pods hold.</param>
/// <param name="MemoryMilli">That, times the part of its memory that is in use.</param>
internal readonly record struct MeasuredGpus(double HeldMilli, double BusyMilli, double MemoryMilli)
{
    public MeasuredGpus Plus(MeasuredGpus other, double factor) => new(HeldMilli + (other.HeldMilli * factor),
        BusyMilli + (other.BusyMilli * factor), MemoryMilli + (other.MemoryMilli * factor));

    /// <summary>Returns the sum for each queue, with its descendants.</summary>
    /// <param name="held">The queues' requests. The pods of one without GPUs are not visited.</param>
    public static Dictionary<string, MeasuredGpus> ByQueue(ClusterState state, Dictionary<QueueNode, Amounts> held)
    {
        var sums = new Dictionary<string, MeasuredGpus>();
        foreach (var leaf in state.Queues.All)
        {
            if (leaf.Node is not { } node || held.GetValueOrDefault(node).GpuMilli <= 0) continue;
            var pods = leaf.Assigned.Where(pod => pod.Gpus.Count > 0).Select(pod => pod.Pod.As<Pod>());
            if (GpuUse.Of(pods) is not { } use) continue;
            var measured = new MeasuredGpus(use.HeldMilli, use.BusyMilli, use.HeldMilli * use.MemoryPercent / 100);
            for (var queue = node; queue is not null; queue = queue.Parent)
            {
                sums[queue.Name] = sums.GetValueOrDefault(queue.Name).Plus(measured, 1);
            }
        }

        return sums;
    }
}
