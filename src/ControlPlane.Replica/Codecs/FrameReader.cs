namespace ControlPlane.Replica.Codecs;

/// <summary>A buffered, blocking reader of frames. Not thread-safe.</summary>
internal sealed class FrameReader(Stream stream)
{
    private readonly byte[] _buffer = new byte[64 << 10];
    private int _start;
    private int _end;

    /// <summary>
    /// Reads the next payload, or returns null if the stream ends at a frame boundary. The caller owns the array.
    /// </summary>
    /// <exception cref="InvalidDataException">The frame is truncated or corrupt.</exception>
    public byte[]? Read()
    {
        while (_end - _start < Frame.HeaderSizeBytes)
        {
            _buffer.AsSpan(_start, _end - _start).CopyTo(_buffer);
            (_start, _end) = (0, _end - _start);
            var read = stream.Read(_buffer.AsSpan(_end));
            if (read == 0) return _end == 0 ? null : throw new InvalidDataException("the stream ends within a frame");
            _end += read;
        }

        // Decoded entries are slices of this array.
        var payload = GC.AllocateUninitializedArray<byte>(Frame.PayloadSizeOf(_buffer.AsSpan(_start)));
        var header = _buffer.AsMemory(_start, Frame.HeaderSizeBytes);
        var here = Math.Min(payload.Length, _end - _start - Frame.HeaderSizeBytes);
        _buffer.AsSpan(_start + Frame.HeaderSizeBytes, here).CopyTo(payload);
        _start += Frame.HeaderSizeBytes + here;
        // Read the rest of a large frame directly into the payload, bypassing the buffer.
        var rest = payload.AsSpan(here);
        if (stream.ReadAtLeast(rest, rest.Length, throwOnEndOfStream: false) < rest.Length)
        {
            throw new InvalidDataException("the stream ends within a frame");
        }

        Frame.Check(header.Span, payload);
        return payload;
    }
}
