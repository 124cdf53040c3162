using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;

namespace ControlPlane.Scheduler.Neighbours;

/// <summary>The relations of a class of pods to other pods, and the nodes that they would like.</summary>
public sealed record Neighbourhood
{
    public static readonly Neighbourhood None = new();

    /// <summary>The sets to which a pod of the class belongs once it has a node.</summary>
    public ImmutableArray<PodSet> Sets { get; init; } = [];

    /// <summary>Every one must leave a node open. The first that closes it is given as the reason.</summary>
    public ImmutableArray<NeighbourRule> Rules { get; init; } = [];

    public ImmutableArray<NodeWish> NodeWishes { get; init; } = [];

    public ImmutableArray<NeighbourWish> NeighbourWishes { get; init; } = [];

    public ImmutableArray<SpreadWish> SpreadWishes { get; init; } = [];

    /// <summary>A node that was the best stays it while it has room, whatever pods are placed.</summary>
    internal bool IsStatic => Rules.IsEmpty && NeighbourWishes.IsEmpty && SpreadWishes.IsEmpty;

    internal bool HasWishes => !NodeWishes.IsEmpty || !NeighbourWishes.IsEmpty || !SpreadWishes.IsEmpty;
}

/// <summary>Preferred node affinity.</summary>
/// <param name="Weight">1 to 100.</param>
public sealed record NodeWish(NodeFilter Nodes, int Weight);

/// <summary>Preferred affinity or anti-affinity.</summary>
/// <param name="Weight">Counts for each of the pods in a domain. Negative: rather away from them.</param>
public sealed record NeighbourWish(PodSet Pods, Topology Topology, int Weight);

/// <summary>Soft topology spread: rather in domains with few of the pods.</summary>
/// <param name="Counted">Nodes whose pods count.</param>
public sealed record SpreadWish(PodSet Pods, Topology Topology, NodeFilter Counted);
