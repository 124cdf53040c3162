using System.Collections.Immutable;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Queues;

/// <summary>The settings of one queue.</summary>
/// <param name="Name">A unique, non-empty name.</param>
/// <param name="ParentName">The parent's name. If null or unknown, the queue is top-level.</param>
public sealed record QueueSettings(string Name, string? ParentName = null)
{
    /// <summary>The weight relative to its siblings: twice the weight gives twice the share. At least 1.</summary>
    public int Weight { get; init; } = 1;

    /// <summary>The tier. If null, it is inherited, and top-level queues default to standard.</summary>
    public QueueTier? Tier { get; init; }

    /// <summary>
    /// The capacity that the queue gets before fair sharing applies. Omitted resources have no guarantee.
    /// </summary>
    public ImmutableArray<ResourceAmount> Guarantee { get; init; } = [];

    /// <summary>The maximum usage of the queue and its descendants. Omitted resources are unlimited.</summary>
    public ImmutableArray<ResourceAmount> Limit { get; init; } = [];

    /// <summary>If false, neither the queue nor its descendants use revocable capacity.</summary>
    public bool UsesRevocable { get; init; } = true;
}
