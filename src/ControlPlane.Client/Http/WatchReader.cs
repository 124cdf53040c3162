using System.Buffers;
using System.Text.Json;

namespace ControlPlane.Client.Http;

/// <summary>
/// Reads a watch stream: one JSON event such as <c>{"type":"ADDED","object":{…}}</c> per line, in chunks split at any
/// byte. It uses one pooled buffer, so only the object itself is allocated per event.
/// </summary>
internal static class WatchReader
{
    // Holds many typical pods. The buffer grows for larger events.
    private const int BufferSizeBytes = 64 * 1024;

    // More than ten times the largest stored object. A stream with a longer line is not a watch.
    private const int LineSizeBytesMax = 32 * 1024 * 1024;

    /// <summary>
    /// Enumerates the non-empty lines of a stream, without terminators. Each line is valid only until the next is
    /// requested.
    /// </summary>
    /// <param name="read">Reads into a buffer, like <c>Stream.ReadAsync</c>.</param>
    public static async IAsyncEnumerable<ReadOnlyMemory<byte>> LinesAsync(Func<Memory<byte>, ValueTask<int>> read)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(BufferSizeBytes);
        try
        {
            var start = 0;
            var end = 0;
            var scanned = 0;
            while (true)
            {
                var length = buffer.AsSpan(scanned, end - scanned).IndexOf((byte)'\n');
                if (length >= 0)
                {
                    var lineEnd = scanned + length;
                    if (lineEnd > start) yield return buffer.AsMemory(start, lineEnd - start);
                    start = scanned = lineEnd + 1;
                    continue;
                }

                scanned = end;
                if (start > 0)
                {
                    buffer.AsSpan(start, end - start).CopyTo(buffer);
                    (start, end, scanned) = (0, end - start, scanned - start);
                }

                if (end == buffer.Length)
                {
                    if (buffer.Length >= LineSizeBytesMax)
                    {
                        throw new InvalidDataException($"a line of the watch is longer than {LineSizeBytesMax} bytes");
                    }

                    var larger = ArrayPool<byte>.Shared.Rent(buffer.Length * 2);
                    buffer.AsSpan(0, end).CopyTo(larger);
                    ArrayPool<byte>.Shared.Return(buffer);
                    buffer = larger;
                }

                var count = await read(buffer.AsMemory(end));
                // Discard a truncated last line. The caller resumes the watch from the last complete event.
                if (count == 0) yield break;
                end += count;
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    /// <summary>Parses one event.</summary>
    /// <exception cref="ApiException">The line is an <c>ERROR</c> event.</exception>
    /// <exception cref="InvalidDataException">The line is not a watch event.</exception>
    public static WatchEvent Parse(ResourceDescriptor resource, ReadOnlySpan<byte> line)
    {
        try
        {
            var type = Split(line, out var json);
            if (type == "ERROR")
            {
                throw new ApiException(StatusBody.Parse(
                    System.Net.HttpStatusCode.InternalServerError, "in a watch", json));
            }

            var item = ObjectBytes.Parse(resource, json.ToArray(), isChecked: true);
            return type switch
            {
                "ADDED" => new(WatchEventType.Added, item, item.ResourceVersion),
                "MODIFIED" => new(WatchEventType.Modified, item, item.ResourceVersion),
                "DELETED" => new(WatchEventType.Deleted, item, item.ResourceVersion),
                "BOOKMARK" => new(WatchEventType.Bookmark, null, item.ResourceVersion),
                _ => throw new InvalidDataException($"a watch sent an event of unknown type \"{type}\""),
            };
        }
        catch (JsonException broken)
        {
            throw new InvalidDataException($"a watch sent a line that is not an event: {broken.Message}", broken);
        }
    }

    /// <summary>Returns an event's type and the bytes of its object.</summary>
    public static string Split(ReadOnlySpan<byte> line, out ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(line);
        if (!reader.Read() || reader.TokenType != JsonTokenType.StartObject)
        {
            throw new JsonException("an object was expected");
        }

        var type = "";
        json = default;
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var isType = reader.ValueTextEquals("type"u8);
            var isObject = reader.ValueTextEquals("object"u8);
            reader.Read();
            if (isType) type = TypeOf(ref reader);
            var start = (int)reader.TokenStartIndex;
            reader.Skip();
            if (isObject) json = line[start..(int)reader.BytesConsumed];
        }

        return type;
    }

    // Avoids allocating a string for the common event types.
    private static string TypeOf(ref Utf8JsonReader reader)
    {
        if (reader.ValueTextEquals("MODIFIED"u8)) return "MODIFIED";
        if (reader.ValueTextEquals("ADDED"u8)) return "ADDED";
        if (reader.ValueTextEquals("DELETED"u8)) return "DELETED";
        if (reader.ValueTextEquals("BOOKMARK"u8)) return "BOOKMARK";
        return reader.GetString() ?? "";
    }
}
