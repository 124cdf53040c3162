using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Images;

/// <summary>
/// Tracks unpacked layers whose image is still incomplete. Concurrent pulls share them, and they outlive a failed pull,
/// so that a retry downloads only the rest. Thread-safe.
/// </summary>
internal sealed class StagedLayers(TimeProvider time)
{
    /// <summary>How long a layer is kept while no pull uses it. Exceeds the maximum pull backoff.</summary>
    public static readonly TimeSpan Retention = TimeSpan.FromMinutes(15);

    private readonly Dictionary<string, Slot> _slots = new(StringComparer.Ordinal);

    /// <summary>Returns the slot of a layer, by its directory name in the store. The caller must release it.</summary>
    public Slot Acquire(string layer)
    {
        lock (_slots)
        {
            if (!_slots.TryGetValue(layer, out var slot)) slot = _slots[layer] = new(layer);
            slot.UserCount++;
            slot.Expiry?.Dispose();
            return slot;
        }
    }

    /// <param name="retain">Whether to keep the content for a retry.</param>
    public void Release(Slot slot, bool retain)
    {
        lock (_slots)
        {
            if (--slot.UserCount > 0) return;
            if (retain && slot.Content is not null)
            {
                slot.Expiry = time.CreateTimer(_ => Discard(slot), null, Retention, Timeout.InfiniteTimeSpan);
                return;
            }
        }

        Discard(slot);
    }

    private void Discard(Slot slot)
    {
        lock (_slots)
        {
            if (slot.UserCount > 0 || _slots.GetValueOrDefault(slot.Layer) != slot) return;
            _slots.Remove(slot.Layer);
            slot.Expiry?.Dispose();
        }

        try
        {
            if (slot.Content is { } content) RecursiveDelete.Delete(content.DirectoryPath);
        }
        catch (IOException)
        {
            // Leftovers are removed when the agent next starts.
        }
    }

    internal sealed class Slot(string layer)
    {
        private volatile StagedLayer? _content;

        public string Layer => layer;

        /// <summary>Held while the layer is downloaded and unpacked.</summary>
        public SemaphoreSlim Gate { get; } = new(1, 1);

        /// <summary>Null if the layer is not unpacked yet or has been moved into the store.</summary>
        public StagedLayer? Content
        {
            get => _content;
            set => _content = value;
        }

        public int UserCount { get; set; }

        public ITimer? Expiry { get; set; }
    }
}

/// <param name="ImplicitDirectories">See <see cref="Layers.LayerWriter.ImplicitDirectories"/>.</param>
internal sealed record StagedLayer(string DirectoryPath, IReadOnlyCollection<string> ImplicitDirectories);
