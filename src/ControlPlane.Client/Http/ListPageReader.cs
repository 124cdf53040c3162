using System.Buffers;
using System.Text.Json;

namespace ControlPlane.Client.Http;

/// <summary>
/// Parses one page of a list while it arrives. It buffers one item at a time, so a list needs no more memory than its
/// objects.
/// </summary>
/// <param name="onItem">Receives each object, in order.</param>
internal sealed class ListPageReader(ResourceDescriptor resource, Action<ResourceObject> onItem)
{
    // Holds many typical pods. The buffer grows for a larger item.
    private const int BufferSizeBytes = 64 * 1024;

    private JsonReaderState _state;
    private Member _member;
    private bool _isComplete;

    private enum Member
    {
        Other,
        Metadata,
        Items,
    }

    /// <summary>The list's <c>resourceVersion</c>.</summary>
    public long Revision { get; private set; }

    /// <summary>The token for the next page. Null or empty after the last one.</summary>
    public string? Continue { get; private set; }

    /// <exception cref="JsonException">The body is not a complete JSON object.</exception>
    public async Task ReadAsync(Stream body, CancellationToken cancellationToken)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(BufferSizeBytes);
        try
        {
            for (var length = 0; ;)
            {
                // Fill the buffer, because each attempt parses an incomplete item from its start.
                var free = buffer.AsMemory(length);
                var count = await body.ReadAtLeastAsync(
                    free, free.Length, throwOnEndOfStream: false, cancellationToken);
                length += count;
                var isLast = count < free.Length;
                var consumed = Parse(buffer.AsSpan(0, length), isLast);
                if (isLast) break;
                length -= consumed;
                var next = consumed > 0 ? buffer : ArrayPool<byte>.Shared.Rent(buffer.Length * 2);
                buffer.AsSpan(consumed, length).CopyTo(next);
                if (next != buffer) ArrayPool<byte>.Shared.Return(buffer);
                buffer = next;
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }

        if (!_isComplete) throw new JsonException("a list was expected");
    }

    // Returns the number of bytes that are no longer needed.
    private int Parse(ReadOnlySpan<byte> json, bool isLast)
    {
        var reader = new Utf8JsonReader(json, isLast, _state);
        var consumed = 0;
        while (reader.Read())
        {
            if (reader is { TokenType: JsonTokenType.PropertyName, CurrentDepth: 1 }) _member = MemberOf(ref reader);
            _isComplete = reader is { TokenType: JsonTokenType.EndObject, CurrentDepth: 0 };
            if (reader.TokenType == JsonTokenType.StartObject
                && (_member, reader.CurrentDepth) is (Member.Metadata, 1) or (Member.Items, 2))
            {
                var start = (int)reader.TokenStartIndex;
                if (!reader.TrySkip()) break;
                var value = json[start..(int)reader.BytesConsumed];
                if (_member == Member.Metadata) ReadMetadata(value);
                else onItem(ObjectBytes.Parse(resource, value.ToArray(), isChecked: true));
            }

            _state = reader.CurrentState;
            consumed = (int)reader.BytesConsumed;
        }

        return consumed;
    }

    private static Member MemberOf(ref Utf8JsonReader reader)
    {
        if (reader.ValueTextEquals("items"u8)) return Member.Items;
        return reader.ValueTextEquals("metadata"u8) ? Member.Metadata : Member.Other;
    }

    private void ReadMetadata(ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(json);
        reader.Read();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var isRevision = reader.ValueTextEquals("resourceVersion"u8);
            var isContinue = reader.ValueTextEquals("continue"u8);
            reader.Read();
            if (isRevision) Revision = ObjectBytes.Revision(reader.ValueSpan);
            else if (isContinue) Continue = reader.GetString();
            else reader.Skip();
        }
    }
}
