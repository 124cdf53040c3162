using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Images;

/// <summary>Layers that are unpacked while their image is incomplete. Concurrent pulls share them, and they outlive a
/// failed pull, so that its retry downloads only the rest. Thread-safe.</summary>
internal sealed class StagedLayers(TimeProvider time)
{
    /// <summary>The lifetime of a layer that no pull uses. Longer than the longest back-off.</summary>
    public static readonly TimeSpan Retention = TimeSpan.FromMinutes(15);

    private readonly Dictionary<string, Slot> _slots = new(StringComparer.Ordinal);

    /// <summary>The slot of a layer, by its directory name in the store. The caller must release it.</summary>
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

    /// <param name="retain">Keep the content for a retry.</param>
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
            if (slot.Content is { } content) FolderRemoval.Delete(content.Folder);
        }
        catch (IOException)
        {
            // The agent's next start removes what is left.
        }
    }

    internal sealed class Slot(string layer)
    {
        private volatile StagedLayer? _content;

        public string Layer => layer;

        /// <summary>Held while the layer is downloaded and unpacked.</summary>
        public SemaphoreSlim Gate { get; } = new(1, 1);

        /// <summary>Null: not unpacked yet, or moved into the store.</summary>
        public StagedLayer? Content
        {
            get => _content;
            set => _content = value;
        }

        public int UserCount { get; set; }

        public ITimer? Expiry { get; set; }
    }
}

/// <param name="Undescribed">See <see cref="Layers.LayerWriter.Undescribed"/>.</param>
internal sealed record StagedLayer(string Folder, IReadOnlyCollection<string> Undescribed);
