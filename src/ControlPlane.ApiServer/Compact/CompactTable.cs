using System.Buffers;
using System.IO.Compression;
using System.Text;
using ControlPlane.Api.Documents;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;
using ControlPlane.Store;

namespace ControlPlane.ApiServer.Compact;

/// <summary>
/// The reduced objects of one selection, encoded as a list and as watch events. All output is complete gzip members,
/// which can be concatenated, so it is compressed once for all clients. Not thread-safe.
/// </summary>
internal sealed class CompactTable(Selection selection, Func<Record, Record> reduce, StoredValueValidator values)
    : ResourceIndex(selection.Resource, values)
{
    // After a change, a list compresses only that object's bucket again.
    private const int BucketCount = 64;

    private static readonly byte[] Comma = Gzip(","u8), Tail = Gzip("]}"u8);

    private readonly Dictionary<string, Entry>[] _buckets =
        [.. Enumerable.Range(0, BucketCount).Select(_ => new Dictionary<string, Entry>())];

    private readonly byte[]?[] _encodedBuckets = new byte[BucketCount][];

    // An object stays here if it changes back, because a client may have listed it in between.
    private readonly Dictionary<string, Entry> _changed = [];

    /// <summary>The revision at which the table was built. It has no events up to that.</summary>
    public long BuiltAt { get; private set; }

    public bool HasChanges => _changed.Count > 0;

    /// <summary>Returns the parts of a list at the current revision. The items are not sorted.</summary>
    public List<byte[]> EncodeList()
    {
        List<byte[]> parts = [Gzip(Encoding.UTF8.GetBytes($"{{{Head("List")},\"items\":["))];
        foreach (var (index, bucket) in _buckets.Index().Where(one => one.Item.Count > 0))
        {
            if (parts.Count > 1) parts.Add(Comma);
            parts.Add(_encodedBuckets[index] ??= Encode(bucket.Values));
        }

        return [.. parts, Tail];
    }

    /// <summary>Returns an event for each object that changed since the last call, and a bookmark.</summary>
    public byte[] DrainEvents()
    {
        var output = new ArrayBufferWriter<byte>();
        foreach (var entry in _changed.Values.OrderBy(entry => entry.Revision))
        {
            output.Write(entry.IsDeleted ? "{\"type\":\"DELETED\""u8 : "{\"type\":\"MODIFIED\""u8);
            output.Write(",\"object\":"u8);
            StoredForm.WriteWithResourceVersion(output, entry.Json.Span, entry.Revision);
            output.Write("}\n"u8);
        }

        _changed.Clear();
        Encoding.UTF8.GetBytes($"{{\"type\":\"BOOKMARK\",\"object\":{{{Head("")}}}}}\n", output);
        return Gzip(output.WrittenSpan);
    }

    protected override void Reset(long revision)
    {
        BuiltAt = revision;
        _changed.Clear();
        Array.Clear(_encodedBuckets);
        foreach (var bucket in _buckets) bucket.Clear();
    }

    protected override void Apply(ReadOnlySpan<byte> key, Record? record, long revision)
    {
        var name = Encoding.UTF8.GetString(key);
        var index = (uint)name.GetHashCode(StringComparison.Ordinal) % BucketCount;
        var old = _buckets[index].GetValueOrDefault(name);
        var json = record is not null && selection.Matches(record) ? reduce(record).Value : default;
        if (json.Span.SequenceEqual(old is null ? [] : old.Json.Span)) return;
        var entry = new Entry(json.IsEmpty ? old!.Json : json, revision, json.IsEmpty);
        if (entry.IsDeleted) _buckets[index].Remove(name);
        else _buckets[index][name] = entry;
        _encodedBuckets[index] = null;
        if (revision > BuiltAt) _changed[name] = entry;
    }

    private static byte[] Encode(IEnumerable<Entry> entries)
    {
        var output = new ArrayBufferWriter<byte>();
        foreach (var entry in entries)
        {
            if (output.WrittenCount > 0) output.Write(","u8);
            StoredForm.WriteWithResourceVersion(output, entry.Json.Span, entry.Revision);
        }

        return Gzip(output.WrittenSpan);
    }

    private static byte[] Gzip(ReadOnlySpan<byte> bytes)
    {
        var output = new MemoryStream();
        using (var gzip = new GZipStream(output, CompressionLevel.Optimal)) gzip.Write(bytes);
        return output.ToArray();
    }

    private string Head(string suffix) =>
        $"\"kind\":\"{selection.Resource.Kind.Kind}{suffix}\",\"apiVersion\":\"{selection.Resource.Kind.ApiVersion}\","
        + $"\"metadata\":{{\"resourceVersion\":\"{Revision}\"}}";

    private sealed record Entry(ReadOnlyMemory<byte> Json, long Revision, bool IsDeleted);
}
