using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;

namespace ControlPlane.Platform;

/// <summary>
/// Rewrites an HTTP/2 <c>:authority</c> header that is a URL or a path. etcdctl sends <c>http://127.0.0.1:2379</c> for
/// per-member calls, and device plug-ins the path of a socket. Go servers accept that, but Kestrel resets the stream.
/// </summary>
/// <remarks>
/// A frame is the length (3 bytes), type (1), flags (1), stream ID (4) and payload. Filtering stops at the first
/// HEADERS frame that needs no correction.
/// </remarks>
internal sealed class AuthorityFilter(PipeReader source) : PipeReader
{
    private const int PrefaceSize = 24;
    private const int FrameHeadSize = 9;
    private const byte Headers = 1;

    // The default SETTINGS_MAX_FRAME_SIZE (RFC 9113 §4.2), which this server does not raise.
    private const int ContentSizeMax = 16384;

    // Matches END_HEADERS with or without END_STREAM, and no padding, priority or continuation, as Go sends them.
    private const byte FlagsMask = 0b1111_1110;
    private const byte EndHeaders = 4;

    private ReadOnlySequence<byte> _exposed;
    private ReadOnlySequence<byte> _corrected;
    private long _approved = PrefaceSize;
    private bool _isDone;

    public static IDuplexPipe Wrap(IDuplexPipe pipe) => new DuplexPipe(new AuthorityFilter(pipe.Input), pipe.Output);

    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        while (_corrected.IsEmpty)
        {
            var read = await source.ReadAsync(cancellationToken);
            if (Scan(read) is { } result) return result;
        }

        return new ReadResult(_corrected, isCanceled: false, isCompleted: false);
    }

    public override bool TryRead(out ReadResult result)
    {
        while (_corrected.IsEmpty)
        {
            if (!source.TryRead(out var read))
            {
                result = default;
                return false;
            }

            if (Scan(read) is not { } seen) continue;
            result = seen;
            return true;
        }

        result = new ReadResult(_corrected, isCanceled: false, isCompleted: false);
        return true;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        if (!_corrected.IsEmpty)
        {
            _corrected = _corrected.Slice(consumed);
            return;
        }

        if (!_isDone) _approved -= _exposed.Slice(0, consumed).Length;
        source.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => source.CancelPendingRead();

    public override void Complete(Exception? exception = null) => source.Complete(exception);

    public override ValueTask CompleteAsync(Exception? exception = null) => source.CompleteAsync(exception);

    /// <summary>
    /// Returns the part of the input that can be passed on, or null if more input is needed or corrected headers come
    /// next.
    /// </summary>
    private ReadResult? Scan(ReadResult read)
    {
        var buffer = read.Buffer;
        if (_isDone || read.IsCanceled) return Expose(read, buffer.Length);
        while (_approved < buffer.Length
            && SizeOfNonHeadersFrame(buffer.Slice(_approved)) is { } size) _approved += size;
        if (_approved > 0 && buffer.Length > 0) return Expose(read, Math.Min(_approved, buffer.Length));

        if (SizeOfFrame(buffer) > FrameHeadSize + ContentSizeMax)
        {
            // Do not buffer an oversized frame. Kestrel rejects it by its length.
            _isDone = true;
            return Expose(read, buffer.Length);
        }

        if (SizeOfFrame(buffer) is { } frameSize && buffer.Length >= frameSize)
        {
            var frame = buffer.Slice(0, frameSize).ToArray();
            var isCorrected = TryCorrect(ref frame);
            _isDone = !isCorrected;
            _corrected = new ReadOnlySequence<byte>(frame);
            source.AdvanceTo(buffer.GetPosition(frameSize));
            return null;
        }

        if (read.IsCompleted) return Expose(read, buffer.Length);
        source.AdvanceTo(buffer.Start, buffer.End);
        return null;
    }

    private ReadResult Expose(ReadResult read, long length)
    {
        _exposed = read.Buffer.Slice(0, length);
        return new ReadResult(_exposed, read.IsCanceled, read.IsCompleted && length == read.Buffer.Length);
    }

    private static long? SizeOfFrame(ReadOnlySequence<byte> frame)
    {
        if (frame.Length < FrameHeadSize) return null;
        Span<byte> head = stackalloc byte[4];
        frame.Slice(0, head.Length).CopyTo(head);
        return FrameHeadSize + (BinaryPrimitives.ReadUInt32BigEndian(head) >> 8);
    }

    /// <summary>Returns the size of a frame, or null for a HEADERS frame or an incomplete frame header.</summary>
    private static long? SizeOfNonHeadersFrame(ReadOnlySequence<byte> frame)
    {
        if (SizeOfFrame(frame) is not { } size) return null;
        return frame.Slice(3, 1).FirstSpan[0] == Headers ? null : size;
    }

    private static bool TryCorrect(ref byte[] frame)
    {
        if ((frame[4] & FlagsMask) != EndHeaders
            || !HeaderBlock.TryCorrectAuthority(frame.AsSpan(FrameHeadSize), out var block))
        {
            return false;
        }

        byte[] corrected = [.. frame[..FrameHeadSize], .. block];
        corrected[0] = (byte)(block.Length >> 16);
        corrected[1] = (byte)(block.Length >> 8);
        corrected[2] = (byte)block.Length;
        frame = corrected;
        return true;
    }

    private sealed record DuplexPipe(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
