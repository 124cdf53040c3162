using ControlPlane.Store.States;
using Google.Protobuf;
using Record = ControlPlane.Store.Record;

namespace ControlPlane.Etcd.Keys;

/// <summary>
/// The keys selected by a request's <c>key</c> and <c>range_end</c>, in the form that store operations use.
/// </summary>
/// <param name="Key">The first or only key.</param>
/// <param name="End">
/// The exclusive end. Null selects only <paramref name="Key"/>, and empty means "to the last key".
/// </param>
internal readonly record struct KeyRange(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte>? End)
{
    public static KeyRange Of(ByteString key, ByteString rangeEnd)
    {
        if (rangeEnd.IsEmpty) return new(key.Memory, null);
        return new(key.Memory, rangeEnd.Length == 1 && rangeEnd[0] == 0 ? ReadOnlyMemory<byte>.Empty : rangeEnd.Memory);
    }

    /// <summary>True if the range can contain no key. Always false for a single key.</summary>
    public bool IsEmpty => End is { IsEmpty: false } end && Key.Span.SequenceCompareTo(end.Span) >= 0;

    public bool Contains(ReadOnlySpan<byte> key) => End is { } end
        ? key.SequenceCompareTo(Key.Span) >= 0 && (end.IsEmpty || key.SequenceCompareTo(end.Span) < 0)
        : key.SequenceEqual(Key.Span);

    public long CountIn(StoreView view)
    {
        if (End is null) return view.Get(Key.Span) is null ? 0 : 1;
        return view.Count(Key, EndInView);
    }

    public IEnumerable<Record> In(StoreView view)
    {
        if (End is not null) return view.Range(Key, EndInView);
        return view.Get(Key.Span) is { } record ? [record] : [];
    }

    // A view uses null for "to the last key".
    private ReadOnlyMemory<byte>? EndInView => End is { IsEmpty: true } ? null : End;
}
