using System.Buffers;
using System.IO.Compression;
using System.Text;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;
using ControlPlane.Store;
using ControlPlane.Store.States;
using ControlPlane.Store.Watches;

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

    // The changed EndpointSlices as they were before the first of those changes, which has the revision _firstChange.
    private readonly Dictionary<string, Entry> _previous = [];
    private long _firstChange;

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
    public CompactBatch DrainEvents()
    {
        var events = EncodeEvents(_changed, []);
        var batch = new CompactBatch(
            _firstChange, Revision, events, _previous.Count == 0 ? events : EncodeEvents(_changed, _previous));
        _changed.Clear();
        _previous.Clear();
        return batch;
    }

    /// <summary>Returns the events after any revision that the store's history covers, or otherwise null.</summary>
    /// <param name="view">Not older than the table.</param>
    public CompactBatch? EncodeSince(long after, StoreView view)
    {
        var prefix = ObjectKeys.Prefix(selection.Resource, null);
        var changed = new Dictionary<string, Entry>();
        for (var through = after; through < Revision;)
        {
            if (view.ReadChanges(new(through), ChangesPerRead) is not ChangesOutcome.Read read) return null;
            foreach (var (revision, key, _, previous) in read.Changes)
            {
                if (revision.Value > Revision || !key.Span.StartsWith(prefix)) continue;
                var name = Encoding.UTF8.GetString(key.Span);
                if (_buckets[BucketOf(name)].TryGetValue(name, out var entry))
                {
                    if (entry.Revision > after) changed[name] = entry;
                }
                else if (Check(previous) is { } last && selection.Matches(last))
                {
                    changed[name] = new(reduce(last).Value, revision.Value, IsDeleted: true);
                }
            }

            through = read.Through.Value;
        }

        var events = EncodeEvents(changed, []);
        return new(after + 1, Revision, events, events);
    }

    protected override void Reset(long revision)
    {
        BuiltAt = revision;
        _changed.Clear();
        _previous.Clear();
        Array.Clear(_encodedBuckets);
        foreach (var bucket in _buckets) bucket.Clear();
    }

    protected override void Apply(ReadOnlySpan<byte> key, Record? record, long revision)
    {
        var name = Encoding.UTF8.GetString(key);
        var index = BucketOf(name);
        var old = _buckets[index].GetValueOrDefault(name);
        var json = record is not null && selection.Matches(record) ? reduce(record).Value : default;
        if (json.Span.SequenceEqual(old is null ? [] : old.Json.Span)) return;
        var entry = new Entry(json.IsEmpty ? old!.Json : json, revision, json.IsEmpty);
        if (entry.IsDeleted) _buckets[index].Remove(name);
        else _buckets[index][name] = entry;
        _encodedBuckets[index] = null;
        if (revision <= BuiltAt) return;
        if (_changed.Count == 0) _firstChange = revision;
        if (old is not null && selection.Resource == EndpointSlice.Resource && !_changed.ContainsKey(name))
        {
            _previous[name] = old;
        }

        _changed[name] = entry;
    }

    private static uint BucketOf(string name) => (uint)name.GetHashCode(StringComparison.Ordinal) % BucketCount;

    private byte[] EncodeEvents(Dictionary<string, Entry> changed, Dictionary<string, Entry> bases)
    {
        var output = new ArrayBufferWriter<byte>();
        foreach (var (name, entry) in changed.OrderBy(one => one.Value.Revision))
        {
            var delta = !entry.IsDeleted && bases.TryGetValue(name, out var old)
                ? EndpointDelta.Encode(old.Json.Span, entry.Json.Span) : null;
            output.Write("{\"type\":"u8);
            if (entry.IsDeleted) output.Write("\"DELETED\""u8);
            else output.Write(delta is null ? "\"MODIFIED\""u8 : "\"DELTA\""u8);
            output.Write(",\"object\":"u8);
            StoredForm.WriteWithResourceVersion(output, delta is null ? entry.Json.Span : delta, entry.Revision);
            output.Write("}\n"u8);
        }

        Encoding.UTF8.GetBytes($"{{\"type\":\"BOOKMARK\",\"object\":{{{Head("")}}}}}\n", output);
        return Gzip(output.WrittenSpan);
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

/// <summary>The merged changes of a range of revisions, and a bookmark.</summary>
/// <param name="Deltas">The same for a client that accepts deltas, and has seen none of these changes.</param>
internal sealed record CompactBatch(long FirstChange, long Revision, byte[] Events, byte[] Deltas);
