using System.Collections.Immutable;

namespace ControlPlane.Placement.Constraints;

/// <summary>The node affinity of one of a pod's volumes.</summary>
/// <param name="Nodes">The terms, of which at least one must match.</param>
/// <param name="Reason">A description of the volume's location, for scheduling failure messages.</param>
public sealed record VolumeAffinity(ImmutableArray<NodeTerm> Nodes, string Reason);
