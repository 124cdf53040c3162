using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using System.Text;

namespace ControlPlane.IngressProxy.Messages;

/// <summary>
/// The input of an HTTP/1 connection, as Kestrel reads it. Kestrel still parses and validates everything. This reader
/// records the head of each request, because Kestrel reorders headers and rewrites <c>Connection</c>. It also hides two
/// things that Kestrel would reject: a request target that is not ASCII, and a FIN right after a complete body.
/// </summary>
internal sealed class RequestHeadReader(PipeReader inner) : PipeReader
{
    private readonly ArrayBufferWriter<byte> _head = new();
    private ReadOnlySequence<byte> _lastRead;
    private long _examinedLength, _requestLineLength;
    private bool _expectsHead = true, _isReadingHead, _isLastReadEscaped;

    /// <summary>Returns the head that Kestrel has just parsed, in Latin-1, or "" if none was expected.</summary>
    public string DequeueHead()
    {
        var head = Encoding.Latin1.GetString(_head.WrittenSpan);
        _head.ResetWrittenCount();
        _expectsHead = false;
        return head;
    }

    /// <summary>Declares that the body has been read completely, so that the next byte starts a request.</summary>
    public void ExpectHead() => _expectsHead = true;

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
        Inspect(await inner.ReadAsync(cancellationToken));

    public override bool TryRead(out ReadResult result)
    {
        if (!inner.TryRead(out result)) return false;
        result = Inspect(result);
        return true;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        // Kestrel consumes a complete request line or rejects it.
        if (_isLastReadEscaped) return;
        var bytes = _lastRead.Slice(0, consumed);
        if (_isReadingHead) Record(bytes.Slice(Math.Min(_requestLineLength, bytes.Length)));
        _examinedLength = _lastRead.Slice(consumed, examined).Length;
        inner.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => inner.CancelPendingRead();

    public override void Complete(Exception? exception = null) => inner.Complete(exception);

    private ReadResult Inspect(ReadResult result)
    {
        _lastRead = result.Buffer;
        _isReadingHead = _expectsHead;
        _isLastReadEscaped = false;
        _requestLineLength = 0;
        if (_expectsHead && _head.WrittenCount == 0 && RequestLineOf(result.Buffer) is { } line)
        {
            // Kestrel decodes the path in its buffer, so the line is recorded before Kestrel sees it.
            Record(line);
            _requestLineLength = line.Length;
            if (!Ascii.IsValid(_head.WrittenSpan))
            {
                _examinedLength = 0;
                _isLastReadEscaped = true;
                inner.AdvanceTo(line.End);
                var escaped = RequestPaths.EscapeNonAscii(Encoding.Latin1.GetString(_head.WrittenSpan));
                return new(new ReadOnlySequence<byte>(Encoding.ASCII.GetBytes(escaped)), result.IsCanceled,
                    isCompleted: false);
            }
        }

        return new(result.Buffer, result.IsCanceled, result.IsCompleted && result.Buffer.Length <= _examinedLength);
    }

    // Empty lines may precede a request.
    private void Record(ReadOnlySequence<byte> bytes)
    {
        foreach (var segment in bytes)
        {
            _head.Write(_head.WrittenCount == 0 ? segment.Span.TrimStart("\r\n"u8) : segment.Span);
        }
    }

    private static ReadOnlySequence<byte>? RequestLineOf(ReadOnlySequence<byte> buffer)
    {
        var reader = new SequenceReader<byte>(buffer);
        reader.AdvancePastAny((byte)'\r', (byte)'\n');
        return reader.TryAdvanceTo((byte)'\n') ? buffer.Slice(0, reader.Position) : null;
    }
}
