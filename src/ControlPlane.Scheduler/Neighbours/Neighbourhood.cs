using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;

namespace ControlPlane.Scheduler.Neighbours;

/// <summary>A pod class's inter-pod affinity rules and scheduling preferences.</summary>
public sealed record Neighbourhood
{
    public static readonly Neighbourhood None = new();

    /// <summary>The pod sets that a pod of this class joins once it is placed.</summary>
    public ImmutableArray<PodSet> Sets { get; init; } = [];

    /// <summary>The required rules. The first one that excludes a node provides the reason.</summary>
    public ImmutableArray<NeighbourRule> Rules { get; init; } = [];

    public ImmutableArray<NodeWish> NodeWishes { get; init; } = [];

    public ImmutableArray<NeighbourWish> NeighbourWishes { get; init; } = [];

    public ImmutableArray<SpreadWish> SpreadWishes { get; init; } = [];

    /// <summary>Whether placing other pods cannot change which node is best, as long as it has capacity.</summary>
    internal bool IsStatic => Rules.IsEmpty && NeighbourWishes.IsEmpty && SpreadWishes.IsEmpty;

    internal bool HasWishes => !NodeWishes.IsEmpty || !NeighbourWishes.IsEmpty || !SpreadWishes.IsEmpty;
}

/// <summary>Preferred node affinity.</summary>
/// <param name="Weight">From 1 to 100.</param>
public sealed record NodeWish(NodeFilter Nodes, int Weight);

/// <summary>Preferred pod affinity or anti-affinity.</summary>
/// <param name="Weight">The score per matching pod in a domain. Negative for anti-affinity.</param>
public sealed record NeighbourWish(PodSet Pods, Topology Topology, int Weight);

/// <summary>Soft topology spread, which prefers domains with fewer matching pods.</summary>
/// <param name="Counted">The nodes whose pods are counted.</param>
public sealed record SpreadWish(PodSet Pods, Topology Topology, NodeFilter Counted);
