using System.Collections.Immutable;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Affinity;

/// <summary>A pod class's inter-pod affinity rules and scheduling preferences.</summary>
public sealed record AffinityProfile
{
    public static readonly AffinityProfile None = new();

    /// <summary>The pod sets that a pod of this class joins once it is placed.</summary>
    public ImmutableArray<PodSet> Sets { get; init; } = [];

    /// <summary>The required rules. The first one that excludes a node provides the reason.</summary>
    public ImmutableArray<InterPodRule> Rules { get; init; } = [];

    public ImmutableArray<NodePreference> NodePreferences { get; init; } = [];

    public ImmutableArray<PodPreference> PodPreferences { get; init; } = [];

    public ImmutableArray<SpreadPreference> SpreadPreferences { get; init; } = [];

    /// <summary>The other replicas of the pod's workload, or null if it is not spread by default.</summary>
    public ReplicaSpread? Replicas { get; init; }

    /// <summary>Null unless its placement creates local volumes. It ranks after all other preferences.</summary>
    public StorageSpread? Storage { get; init; }

    /// <summary>
    /// Whether the pod itself states a preference, which then ranks ahead of <see cref="Replicas"/>. The terms of other
    /// pods do not, or they could gather all replicas on one node.
    /// </summary>
    public bool HasOwnPreferences { get; init; }

    /// <summary>Whether placing other pods cannot change which node is best, as long as it has capacity.</summary>
    internal bool IsStatic => Rules.IsEmpty && PodPreferences.IsEmpty && SpreadPreferences.IsEmpty && Replicas is null
        && Storage is null;

    internal bool HasPreferences => HasScores || Replicas is not null || Storage is not null;

    internal bool HasScores => !NodePreferences.IsEmpty || !PodPreferences.IsEmpty || !SpreadPreferences.IsEmpty;
}

/// <summary>Preferred node affinity.</summary>
/// <param name="Weight">From 1 to 100.</param>
public sealed record NodePreference(NodeFilter Nodes, int Weight);

/// <summary>Preferred pod affinity or anti-affinity.</summary>
/// <param name="Weight">The score per matching pod in a domain. Negative for anti-affinity.</param>
public sealed record PodPreference(PodSet Pods, Topology Topology, int Weight);

/// <summary>Soft topology spread, which prefers domains with fewer matching pods.</summary>
/// <param name="Counted">The nodes whose pods are counted.</param>
public sealed record SpreadPreference(PodSet Pods, Topology Topology, NodeFilter Counted);
