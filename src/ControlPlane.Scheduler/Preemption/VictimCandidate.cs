using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Scheduler.Preemption;

/// <summary>A pod assigned to a node, as a potential preemption victim.</summary>
/// <param name="Pod">The caller's record of the pod.</param>
/// <param name="Queue">Null if its queue was deleted.</param>
/// <param name="Age">Higher for pods that have been assigned longer.</param>
/// <param name="IsBorrowing">Whether it uses capacity that other queues are entitled to.</param>
/// <param name="IsTerminating">Whether it is already terminating.</param>
public readonly record struct VictimCandidate<T>(
    T Pod, PodClass Class, QueueNode? Queue, int Priority, long Age, bool IsBorrowing, bool IsTerminating)
{
    /// <summary>The pod's GPUs on the node.</summary>
    public GpuSet Gpus { get; init; }

    /// <summary>The number of other pods that would be preempted with it.</summary>
    public int CompanionCount { get; init; }
}
