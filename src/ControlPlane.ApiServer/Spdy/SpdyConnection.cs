using System.Buffers;
using System.Buffers.Binary;
using System.Threading.Channels;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Spdy;

/// <summary>The server side of a SPDY/3.1 connection. The client opens streams, and both sides write to them.</summary>
/// <remarks>
/// Sends window updates as data is consumed, for clients that implement flow control. Ignores the client's window,
/// because kubectl never sends updates and would stall after 64 KiB; TCP provides backpressure instead.
/// </remarks>
/// <param name="transport">Disposed with the connection.</param>
internal sealed class SpdyConnection(Stream transport) : IAsyncDisposable
{
    // A browser opens about a dozen connections through port-forward, with two streams each. Streams beyond the limit
    // are refused.
    private const int StreamsMax = 2_000;

    private const int ControlSizeMaxBytes = 64 * 1024;

    private readonly SpdyHeaders _headers = new();
    private readonly SemaphoreSlim _sending = new(1, 1);
    private readonly Dictionary<int, SpdyStream> _streams = [];
    private readonly Lock _gate = new();
    private readonly Channel<SpdyStream> _opened = Channel.CreateUnbounded<SpdyStream>();
    private bool _hasReplied;

    /// <summary>The streams in the order the client opened them. Completes when the connection closes.</summary>
    public ChannelReader<SpdyStream> Opened => _opened.Reader;

    /// <summary>Reads frames until the client disconnects.</summary>
    /// <exception cref="IOException">The connection broke.</exception>
    /// <exception cref="InvalidDataException">The client violated SPDY/3.1.</exception>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var head = new byte[SpdyFrame.HeadSizeBytes];
        try
        {
            while (await transport.ReadAtLeastAsync(head, head.Length, throwOnEndOfStream: false, cancellationToken)
                == head.Length)
            {
                var frame = SpdyFrame.Read(head)
                    ?? throw new InvalidDataException($"a frame of SPDY/{head[1]}; this server speaks SPDY/3");
                if (frame.Kind == SpdyFrameKind.Data) await HandleDataAsync(frame, cancellationToken);
                else if (!await HandleControlAsync(frame, cancellationToken)) return;
            }
        }
        finally
        {
            _opened.Writer.TryComplete();
            lock (_gate)
            {
                foreach (var stream in _streams.Values) stream.Abort();
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await transport.DisposeAsync();
        _headers.Dispose();
    }

    internal async Task SendAsync(ReadOnlyMemory<byte> frame, CancellationToken cancellationToken)
    {
        await _sending.WaitAsync(cancellationToken);
        try
        {
            await transport.WriteAsync(frame, cancellationToken);
            await transport.FlushAsync(cancellationToken);
        }
        finally
        {
            _sending.Release();
        }
    }

    internal async Task SendDataAsync(
        int streamId, ReadOnlyMemory<byte> data, bool isLast, CancellationToken cancellationToken)
    {
        do
        {
            var part = data[..Math.Min(data.Length, SpdyFrame.DataSizeMaxBytes)];
            data = data[part.Length..];
            var size = SpdyFrame.HeadSizeBytes + part.Length;
            var frame = ArrayPool<byte>.Shared.Rent(size);
            try
            {
                SpdyFrame.WriteDataHead(frame, streamId, part.Length, isLast && data.IsEmpty);
                part.CopyTo(frame.AsMemory(SpdyFrame.HeadSizeBytes));
                await SendAsync(frame.AsMemory(0, size), cancellationToken);
            }
            finally
            {
                ArrayPool<byte>.Shared.Return(frame);
            }
        }
        while (!data.IsEmpty);
    }

    internal void RemoveStream(int streamId)
    {
        lock (_gate) _streams.Remove(streamId);
    }

    private async Task HandleDataAsync(SpdyFrame frame, CancellationToken cancellationToken)
    {
        SpdyStream? stream;
        lock (_gate) stream = _streams.GetValueOrDefault(frame.StreamId);
        for (var left = frame.Length; left > 0;)
        {
            // Pass large frames on in chunks, since one frame can be 16 MiB.
            var part = new byte[Math.Min(left, SpdyFrame.DataSizeMaxBytes)];
            await transport.ReadExactlyAsync(part, cancellationToken);
            left -= part.Length;
            if (stream is not null) await stream.AddAsync(part, cancellationToken);
        }

        if (frame.IsLast) stream?.CompleteReading();
    }

    /// <returns>False if the client sent GOAWAY.</returns>
    private async Task<bool> HandleControlAsync(SpdyFrame frame, CancellationToken cancellationToken)
    {
        if (frame.Length > ControlSizeMaxBytes)
        {
            throw new InvalidDataException($"a control frame of {frame.Length} bytes");
        }

        var content = new byte[frame.Length];
        await transport.ReadExactlyAsync(content, cancellationToken);
        int Number(int at) => content.Length >= at + sizeof(int)
            ? BinaryPrimitives.ReadInt32BigEndian(content.AsSpan(at)) & int.MaxValue
            : throw new InvalidDataException($"a frame ({frame.Kind}) that ends too early");
        switch (frame.Kind)
        {
            case SpdyFrameKind.OpenStream:
                // The headers follow the stream ID, the associated stream ID and two more bytes.
                const int headersAt = 10;
                var id = Number(0);
                _ = Number(headersAt - sizeof(int));
                await OpenAsync(id, _headers.Read(content.AsSpan(headersAt)), frame.IsLast, cancellationToken);
                break;
            case SpdyFrameKind.Headers:
                // The headers are unused, but must be decompressed to keep the zlib state in sync.
                _ = Number(0);
                _ = _headers.Read(content.AsSpan(sizeof(int)));
                break;
            case SpdyFrameKind.Reset:
                lock (_gate)
                {
                    if (_streams.Remove(Number(0), out var stream)) stream.Abort();
                }

                break;
            case SpdyFrameKind.Ping when Number(0) % 2 == 1:
                await SendAsync(SpdyFrame.Ping(Number(0)), cancellationToken);
                break;
            case SpdyFrameKind.GoAway:
                return false;
        }

        return true;
    }

    private async Task OpenAsync(
        int id, Dictionary<string, string> headers, bool isLast, CancellationToken cancellationToken)
    {
        var stream = new SpdyStream(this, id, headers);
        bool isAccepted;
        lock (_gate) isAccepted = _streams.Count < StreamsMax && _streams.TryAdd(id, stream);
        if (!isAccepted)
        {
            await SendAsync(SpdyFrame.Reset(id, SpdyFrame.Refused), cancellationToken);
            return;
        }

        if (isLast) stream.CompleteReading();
        await SendAsync(SpdyFrame.Reply(id, isFirst: !_hasReplied), cancellationToken);
        _hasReplied = true;
        _opened.Writer.TryWrite(stream);
    }
}
