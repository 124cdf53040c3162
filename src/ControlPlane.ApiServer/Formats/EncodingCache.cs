using System.Runtime.CompilerServices;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Formats;

/// <summary>
/// The encodings of one version of an object. Each is created on first use and shared by all watchers.
/// </summary>
internal sealed class EncodingCache(ResourceObject source)
{
    private byte[]? _protobuf;
    private Encoded? _metadata;
    private Encoded? _row;
    private StrongBox<ReadOnlyMemory<byte>>? _json;
    private StrongBox<ReadOnlyMemory<byte>>? _sent;
    private Frame? _frames;

    /// <summary>The whole object as JSON, as it is stored.</summary>
    public ReadOnlyMemory<byte> Json => (_json ??= new(source.Json)).Value;

    /// <summary>The object with its <see cref="NullFields"/>. It shares the store's bytes if it lacks none.</summary>
    public ResourceObject WithNulls => field ??= ObjectEncoder.WithNulls(source);

    /// <summary>Returns the object encoded for a watch event. For a Table, returns only the row.</summary>
    /// <param name="now">Used for ages. A shared event shows the age at the time it was first encoded.</param>
    public ReadOnlyMemory<byte> Get(ResponseFormat form, DateTimeOffset now)
    {
        if (form.Shape == ResponseShape.Table)
        {
            return Shared(ref _row, form, () => ObjectEncoder.TableRow(source, form, now));
        }

        if (form.Shape == ResponseShape.PartialObjectMetadata)
        {
            return Shared(ref _metadata, form, () => ObjectEncoder.PartialMetadata(source, form));
        }

        return form.Media == MediaKind.Protobuf
            ? _protobuf ??= ProtobufTranscoder.TryEncodeJson(source.Json.Span) ?? []
            : (_sent ??= new(WithNulls.Json)).Value;
    }

    /// <summary>Returns the watch event that <see cref="AddFrame"/> has cached, or null.</summary>
    public ReadOnlyMemory<byte>? FindFrame(ResponseFormat form, WatchEventType type)
    {
        for (var frame = _frames; frame is not null; frame = frame.Next)
        {
            if (frame.Type == type && frame.Form == form) return frame.Bytes;
        }

        return null;
    }

    /// <summary>Caches a whole watch event with this object. Selectors can give one change different types.</summary>
    public void AddFrame(ResponseFormat form, WatchEventType type, ReadOnlyMemory<byte> bytes) =>
        _frames = new Frame(form, type, bytes, _frames);

    // One slot is enough, because in practice all watchers of a kind use the same format. Format and bytes are one
    // object, so a concurrent reader never sees a mismatched pair.
    private static byte[] Shared(ref Encoded? slot, ResponseFormat form, Func<byte[]> encode)
    {
        var made = Volatile.Read(ref slot);
        if (made is null || made.Form != form) Volatile.Write(ref slot, made = new Encoded(form, encode()));
        return made.Bytes;
    }

    private sealed record Encoded(ResponseFormat Form, byte[] Bytes);

    private sealed record Frame(ResponseFormat Form, WatchEventType Type, ReadOnlyMemory<byte> Bytes, Frame? Next);
}
