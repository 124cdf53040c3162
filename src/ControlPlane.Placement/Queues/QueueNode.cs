using System.Collections.Immutable;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Queues;

/// <summary>One queue of a <see cref="QueueTree"/>. Only the tree modifies it.</summary>
public sealed class QueueNode
{
    internal QueueNode(QueueSettings settings) => Settings = settings;

    public QueueSettings Settings { get; }

    public string Name => Settings.Name;

    /// <summary>The parent queue. Null only for the root.</summary>
    public QueueNode? Parent { get; internal set; }

    /// <summary>The effective tier: its own, or that of the nearest ancestor that sets one.</summary>
    public QueueTier Tier { get; internal set; } = QueueTier.Standard;

    /// <summary>This queue if it has a guarantee, or else the nearest ancestor with one, or null.</summary>
    public QueueNode? NearestGuaranteed => Settings.Guarantee.IsEmpty ? Parent?.NearestGuaranteed : this;

    /// <summary>False if this queue or an ancestor has opted out of revocable capacity.</summary>
    public bool UsesRevocable => Settings.UsesRevocable && Parent?.UsesRevocable != false;

    /// <summary>Returns whether a queue is this one or one of its descendants.</summary>
    public bool Contains(QueueNode? queue)
    {
        while (queue is not null && queue != this) queue = queue.Parent;
        return queue is not null;
    }

    /// <summary>Returns the two siblings at which the paths to this leaf and to another one part.</summary>
    public (QueueNode Own, QueueNode Other) SidesWith(QueueNode other)
    {
        var own = this;
        while (!own.Parent!.Contains(other)) own = own.Parent;
        while (other.Parent != own.Parent) other = other.Parent!;
        return (own, other);
    }

    internal List<QueueNode> Children { get; } = [];

    /// <summary>The usage including descendants, indexed by the tree's resource slots.</summary>
    internal Int128[] Used { get; set; } = [];

    /// <summary>The part of <see cref="Used"/> that is terminating or only reserved.</summary>
    internal Int128[] NotRunning { get; set; } = [];

    /// <summary>Its <see cref="PastUsage"/>, indexed by slot.</summary>
    internal double[] Past { get; set; } = [];

    /// <summary>While it <see cref="IsOpen"/>, the leaf whose pod starts if its parent chooses it.</summary>
    internal Contender Contender { get; set; }

    /// <summary>The requests of the queue's next pod or gang. Default if none is pending or none can start.</summary>
    internal ImmutableArray<ResourceAmount> Next { get; set; }

    /// <summary>The index of its pending pods in the current round.</summary>
    internal int LineIndex { get; set; }

    internal bool HasNext => !Next.IsDefault;

    /// <summary>Whether this queue or a descendant in the current tier has a next pod.</summary>
    internal bool IsOpen { get; set; }

    /// <summary>The share of each resource as the parent counts it, indexed by slot.</summary>
    internal double[] Vector { get; set; } = [];

    /// <summary>Dominant share ÷ weight.</summary>
    internal double Level { get; set; }

    /// <summary>The level in units of 2⁻³², so that equal shares compare equal despite rounding.</summary>
    internal long LevelKey => (long)Math.Round(Math.Min(Level, 1 << 30) * (1L << 32));
}
