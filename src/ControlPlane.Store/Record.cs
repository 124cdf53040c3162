using System.Runtime.InteropServices;

namespace ControlPlane.Store;

/// <summary>
/// An immutable key-value pair at one revision. Its bytes are shared with events, results and possibly the log entry,
/// and must not be modified.
/// </summary>
/// <param name="Key">The key. Keys are ordered as unsigned bytes.</param>
/// <param name="Value">The value, stored once.</param>
/// <param name="Created">The revision at which the key was last created.</param>
/// <param name="Modified">The revision of this value.</param>
/// <param name="Version">1 at creation, incremented by each put.</param>
/// <param name="Lease">The lease that the key is attached to, or <see cref="LeaseId.None"/>.</param>
public sealed record Record(
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> Value,
    Revision Created,
    Revision Modified,
    long Version,
    LeaseId Lease)
{
    /// <summary>
    /// The memory per record in addition to its key and value: the object, two array headers and a leaf slot.
    /// </summary>
    internal const int OverheadBytes = 144;

    // The unrelated bytes that a record may keep alive. A copy would cost about as much.
    private const int ForeignBytesMax = 256;

    /// <summary>The combined size of the key and the value.</summary>
    internal int DataBytes => Key.Length + Value.Length;

    /// <summary>The estimated memory that the record uses.</summary>
    internal int SizeBytes => OverheadBytes + DataBytes;

    /// <summary>
    /// Returns this record, or a copy if its bytes are a small slice of a larger array. Otherwise a log entry, frame or
    /// snapshot part would stay in memory as long as any record that came from it.
    /// </summary>
    public Record WithOwnBytes()
    {
        if (HeldBytes(Value) <= (2 * DataBytes) + ForeignBytesMax
            && HeldBytes(Key) <= (2 * DataBytes) + ForeignBytesMax)
        {
            return this;
        }

        var own = new byte[DataBytes];
        Key.CopyTo(own);
        Value.CopyTo(own.AsMemory(Key.Length));
        return this with { Key = own.AsMemory(0, Key.Length), Value = own.AsMemory(Key.Length) };
    }

    private static int HeldBytes(ReadOnlyMemory<byte> bytes) =>
        MemoryMarshal.TryGetArray(bytes, out var segment) ? segment.Array!.Length : bytes.Length;
}
