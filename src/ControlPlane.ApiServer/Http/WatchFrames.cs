using System.Buffers;
using System.Buffers.Binary;
using System.Buffers.Text;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Formats;
using ControlPlane.ApiServer.Watches;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// Encodes the events of one watch. It is stateful, because a Table has column definitions only in its first event.
/// </summary>
/// <remarks>
/// JSON: <c>{"type":"ADDED","object":{…}}\n</c>. Protobuf: a four-byte big-endian length, then a <c>WatchEvent</c>
/// whose field 1 is the type and whose field 2 is a <c>RawExtension</c> with the enveloped object in field 1. For type
/// ADDED and the object <c>01 02 03</c>: <c>00 00 00 0e | 0a 05 41 44 44 45 44 | 12 05 0a 03 01 02 03</c>.
/// </remarks>
internal sealed class WatchFrames(ResourceDescriptor resource, ResponseFormat form, TimeProvider time)
{
    // An empty list of the kind, from which a WatchList client learns the list type to assemble.
    private readonly string _blueprint = Convert.ToBase64String(Encoding.UTF8.GetBytes(
        $"{{\"kind\":\"{resource.Kind.Kind}List\",\"apiVersion\":\"{resource.Kind.ApiVersion}\""
            + ",\"metadata\":{},\"items\":null}\n"));

    // Other requests run after each chunk over HTTP/2, and otherwise at each yield. With smaller chunks, the
    // interleaved writes produce events faster than the watch can send them.
    private const int ChunkSizeBytes = 256 * 1024, ChunksPerYield = 4;

    // Holds the framing of any event but a Table's.
    private const int FramingSizeBytes = 64;

    private static readonly byte[][] JsonHeads = [.. Enum.GetValues<WatchEventType>()
        .Select(byte[] (type) => [.. "{\"type\":\""u8, .. NameOf(type), .. "\",\"object\":"u8])];

    private readonly bool _isPlainJson = form is { Shape: ResponseShape.Object, Media: not MediaKind.Protobuf };
    private bool _hasColumns;
    private int _chunkCount;

    /// <summary>Whether an event has the same bytes for every watcher of this format.</summary>
    public bool AreShareable => form.Shape != ResponseShape.Table;

    /// <summary>Returns a whole event, encoded once for all watchers. Needs <see cref="AreShareable"/>.</summary>
    public ReadOnlyMemory<byte> SharedFrameOf(SelectedChange change)
    {
        var forms = change.Encodings;
        if (forms.FindFrame(form, change.Type) is { } known) return known;
        var bytes = forms.Get(form, time.GetUtcNow());
        var frame = new ArrayBufferWriter<byte>(bytes.Length + FramingSizeBytes);
        Begin(frame, change.Type, bytes.Length, change.Revision);
        frame.Write(bytes.Span);
        End(frame);
        forms.AddFrame(form, change.Type, frame.WrittenMemory);
        return frame.WrittenMemory;
    }

    /// <summary>Writes an event, in chunks if it is large, and flushes once a chunk is buffered.</summary>
    /// <param name="revision">The revision of the event.</param>
    public async ValueTask WriteAsync(
        PipeWriter output, WatchEventType type, EncodingCache forms, long revision, CancellationToken cancellationToken)
    {
        if (_isPlainJson && forms.WithNulls.Content.Length <= ChunkedWriter.SizeBytes)
        {
            BeginJson(output, type);
            forms.WithNulls.WriteJson(output);
        }
        else
        {
            var bytes = forms.Get(form, time.GetUtcNow());
            Begin(output, type, bytes.Length, revision);
            if (bytes.Length > ChunkedWriter.SizeBytes) await output.WriteChunkedAsync(bytes, cancellationToken);
            else output.Write(bytes.Span);
        }

        End(output);
        if (output.UnflushedBytes < ChunkSizeBytes) return;
        await output.SendAsync(cancellationToken);
        if (++_chunkCount % ChunksPerYield == 0) await Task.Yield();
    }

    private void Begin(IBufferWriter<byte> output, WatchEventType type, int size, long revision)
    {
        if (form.Media == MediaKind.Protobuf)
        {
            BeginProtobuf(output, NameOf(type), size);
            return;
        }

        BeginJson(output, type);
        if (form.Shape != ResponseShape.Table) return;
        Span<byte> metadata = stackalloc byte[48];
        ObjectEncoder.WriteTableHead(
            output, resource, form.MetaVersion, metadata[..ListMetadata(metadata, revision)], !_hasColumns);
        _hasColumns = true;
    }

    private void End(IBufferWriter<byte> output)
    {
        if (form.Media == MediaKind.Protobuf) return;
        output.Write(form.Shape == ResponseShape.Table ? "]}}\n"u8 : "}\n"u8);
    }

    /// <summary>Writes a bookmark: all events up to the revision have been sent.</summary>
    /// <param name="isSnapshotEnd">Marks the end of the initial events.</param>
    public void WriteBookmark(IBufferWriter<byte> output, long revision, bool isSnapshotEnd)
    {
        if (form.Shape == ResponseShape.Table)
        {
            BeginJson(output, WatchEventType.Bookmark);
            Span<byte> metadata = stackalloc byte[48];
            ObjectEncoder.WriteTableHead(
                output, resource, form.MetaVersion, metadata[..ListMetadata(metadata, revision)], hasColumns: false);
            if (isSnapshotEnd)
            {
                output.Write(Encoding.UTF8.GetBytes(
                    $"{{\"cells\":[],\"object\":{Bookmark(revision, true).ToJsonString()}}}"));
            }

            output.Write("]}}\n"u8);
            return;
        }

        var bookmark = Encode(Bookmark(revision, isSnapshotEnd));
        Begin(output, WatchEventType.Bookmark, bookmark.Length, revision);
        output.Write(bookmark);
        End(output);
    }

    /// <summary>Writes an error event, which ends the stream.</summary>
    public void WriteError(IBufferWriter<byte> output, ApiStatus status)
    {
        var bytes = Encode(status.ToDocument());
        if (form.Media == MediaKind.Protobuf)
        {
            BeginProtobuf(output, "ERROR"u8, bytes.Length);
            output.Write(bytes);
            return;
        }

        output.Write("{\"type\":\"ERROR\",\"object\":"u8);
        output.Write(bytes);
        output.Write("}\n"u8);
    }

    private JsonObject Bookmark(long revision, bool isSnapshotEnd)
    {
        var metadata = new JsonObject { ["resourceVersion"] = revision.ToString(), ["creationTimestamp"] = null };
        if (isSnapshotEnd)
        {
            metadata["annotations"] = new JsonObject
            {
                ["k8s.io/initial-events-end"] = "true",
                ["kubernetes.io/initial-events-list-blueprint"] = _blueprint,
            };
        }

        var isPartial = form.Shape == ResponseShape.PartialObjectMetadata;
        return new JsonObject
        {
            ["kind"] = isPartial ? "PartialObjectMetadata" : resource.Kind.Kind,
            ["apiVersion"] = isPartial ? $"meta.k8s.io/{form.MetaVersion}" : resource.Kind.ApiVersion,
            ["metadata"] = metadata,
        };
    }

    private byte[] Encode(JsonObject document) =>
        form.Media == MediaKind.Protobuf
            ? ProtobufTranscoder.TryEncode(document) ?? []
            : ResponseWriter.ToJson(document, isPretty: false);

    // Use a single write, because each write takes the connection's lock twice.
    private static void BeginJson(IBufferWriter<byte> output, WatchEventType type) =>
        output.Write(JsonHeads[(int)type]);

    private static void BeginProtobuf(IBufferWriter<byte> output, ReadOnlySpan<byte> type, int length)
    {
        var extensionSize = 1 + VarintSize(length) + length;
        var size = 2 + type.Length + 1 + VarintSize(extensionSize) + extensionSize;
        var head = output.GetSpan(32);
        BinaryPrimitives.WriteInt32BigEndian(head, size);
        var at = 4;
        head[at++] = 0x0a;
        head[at++] = (byte)type.Length;
        type.CopyTo(head[at..]);
        at += type.Length;
        head[at++] = 0x12;
        at += WriteVarint(head[at..], extensionSize);
        head[at++] = 0x0a;
        at += WriteVarint(head[at..], length);
        output.Advance(at);
    }

    private static int VarintSize(int value)
    {
        var size = 1;
        for (var rest = (uint)value; rest >= 0x80; rest >>= 7) size++;
        return size;
    }

    private static int WriteVarint(Span<byte> output, int value)
    {
        var at = 0;
        var rest = (uint)value;
        for (; rest >= 0x80; rest >>= 7) output[at++] = (byte)(rest | 0x80);
        output[at++] = (byte)rest;
        return at;
    }

    private static int ListMetadata(Span<byte> output, long revision)
    {
        "\"resourceVersion\":\""u8.CopyTo(output);
        Utf8Formatter.TryFormat(revision, output["\"resourceVersion\":\"".Length..], out var digits);
        var at = "\"resourceVersion\":\"".Length + digits;
        output[at] = (byte)'"';
        return at + 1;
    }

    private static ReadOnlySpan<byte> NameOf(WatchEventType type) => type switch
    {
        WatchEventType.Added => "ADDED"u8,
        WatchEventType.Modified => "MODIFIED"u8,
        WatchEventType.Deleted => "DELETED"u8,
        _ => "BOOKMARK"u8,
    };
}
