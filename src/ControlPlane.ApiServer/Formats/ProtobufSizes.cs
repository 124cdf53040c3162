using ControlPlane.Store;

namespace ControlPlane.ApiServer.Formats;

/// <summary>
/// Remembers how large listed records are in protobuf. A list starts with its length, so without this, every item is
/// encoded twice. Takes 2 MiB from its first use, and a record displaces the one in its slot. Thread-safe.
/// </summary>
internal sealed class ProtobufSizes(int slotCount = 1 << 17)
{
    private readonly Lock _lock = new();
    private Slot[]? _slots;

    /// <summary>Returns the remembered size, or calls <paramref name="measure"/> and remembers its result.</summary>
    public int GetOrAdd(Record record, GroupVersionKind encodedAs, Func<Record, int> measure)
    {
        var kindHash = encodedAs.GetHashCode();
        var index = (int)((ulong)(record.Modified.Value + kindHash) % (ulong)slotCount);

        // The objects of one transaction, and the views of one object, share a revision.
        var content = new HashCode();
        content.Add(kindHash);
        content.AddBytes(record.Value.Span);
        var hash = content.ToHashCode();
        var revision = record.Modified.Value;
        lock (_lock)
        {
            _slots ??= new Slot[slotCount];
            var slot = _slots[index];
            if (slot.Size > 0 && slot.Revision == revision && slot.Hash == hash) return slot.Size;
        }

        var size = measure(record);
        lock (_lock) _slots[index] = new Slot(revision, hash, size);
        return size;
    }

    private readonly record struct Slot(long Revision, int Hash, int Size);
}
