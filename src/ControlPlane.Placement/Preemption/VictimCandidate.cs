using System.Collections.Immutable;
using ControlPlane.Placement.Affinity;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;

namespace ControlPlane.Placement.Preemption;

/// <summary>How capacity is held, from the cheapest to take to the most expensive.</summary>
public enum HolderKind
{
    /// <summary>It will be freed without further action.</summary>
    Terminating,

    /// <summary>It is set aside for a pending pod as it becomes free, so it can overcommit the node.</summary>
    Reservation,

    /// <summary>It is offered to a framework.</summary>
    Offer,

    /// <summary>It is held for a pending pod whose victims are terminating.</summary>
    Nomination,

    /// <summary>A pod runs on revocable capacity.</summary>
    Revocable,

    /// <summary>A pod runs on regular capacity.</summary>
    Running,
}

/// <summary>What is lost with a victim, from the least to the most.</summary>
public enum VictimLoss
{
    /// <summary>A controller replaces it.</summary>
    Replaced,

    /// <summary>Nothing replaces it.</summary>
    Final,

    /// <summary>The pods that it owns are deleted with it.</summary>
    WithDependents,
}

/// <summary>A holder of capacity on a node, as a potential preemption victim.</summary>
/// <param name="Holder">The caller's record of the pod or offer.</param>
/// <param name="Row">Negative if its node is not in the table.</param>
/// <param name="Queue">Null if its queue was deleted.</param>
public sealed record VictimCandidate(
    object Holder, HolderKind Kind, int Row, ImmutableArray<ResourceAmount> Requests, QueueNode? Queue, int Priority)
{
    /// <summary>Higher for pods that have been assigned longer.</summary>
    public long Age { get; init; }

    /// <inheritdoc cref="PreemptingPod.IsCritical"/>
    public bool IsCritical { get; init; }

    /// <summary>The pod's GPUs on the node.</summary>
    public GpuSet Gpus { get; init; }

    /// <summary>The pod sets that it is counted in.</summary>
    public ImmutableArray<PodSet> Sets { get; init; } = [];

    /// <summary>The number of other pods that would be preempted with it.</summary>
    public int CompanionCount { get; init; }

    /// <summary>The number of such pods that its queue must be able to spare, for an equal queue to take it.</summary>
    public int UnitSize { get; init; } = 1;

    /// <summary>Whether the preemptor must wait for its time limit, rather than take it for a share.</summary>
    public bool KeepsTurn { get; init; }

    public VictimLoss Loss { get; init; }

    /// <summary>The ready pods of its app. Null unless it is one of them.</summary>
    public ReadyPods? App { get; init; }
}

/// <summary>Counts the ready pods of one app, so that its last one is preempted last.</summary>
public sealed class ReadyPods
{
    public int Count { get; set; }
}
