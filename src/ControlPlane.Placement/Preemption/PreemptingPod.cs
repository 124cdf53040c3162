using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Placement.Preemption;

/// <summary>A pending pod, or a framework's task, as <see cref="PreemptionRule"/> sees it.</summary>
/// <param name="IsCritical">Whether it has a system priority and is in <c>kube-system</c>.</param>
/// <param name="MayEvict">If false, it only takes capacity that is reserved.</param>
public readonly record struct PreemptingPod(
    PodClass Class, QueueNode Queue, int Priority, bool IsCritical = false, bool MayEvict = true)
{
    /// <summary>Whether it never finishes by itself, and so does not wait for a gang's turn to end.</summary>
    public bool IsService { get; init; }

    /// <summary>Returns whether it takes precedence over a pod of its own queue.</summary>
    public bool Outranks(int priority, bool isCritical) => IsCritical == isCritical ? Priority > priority : IsCritical;
}

/// <summary>The capacity that is reserved for a gang or a large pod while it waits.</summary>
/// <param name="Requests">The total of its pods.</param>
public sealed record Reservation(QueueNode Queue, ImmutableArray<ResourceAmount> Requests);
