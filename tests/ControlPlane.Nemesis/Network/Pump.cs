using System.Buffers;
using System.Diagnostics;
using System.Net.Sockets;
using System.Threading.Channels;

namespace ControlPlane.Nemesis.Network;

/// <summary>Forwards one direction of a connection over a <see cref="Link"/>.</summary>
internal sealed class Pump(Socket source, Socket target, Link link)
{
    private const int ChunkSizeBytes = 32 << 10;

    // 4 MiB in flight, more than a window of appends, so that only the link's rate limits throughput.
    private const int ChunkCountMax = 128;

    private readonly Channel<Chunk> _inFlight = Channel.CreateBounded<Chunk>(new BoundedChannelOptions(ChunkCountMax)
    {
        SingleReader = true,
        SingleWriter = true,
    });

    /// <summary>Runs until the end of the stream has reached both sides.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        var reading = ReadAsync(stop);
        await WriteAsync(stop);
        await reading;
    }

    private async Task ReadAsync(CancellationToken stop)
    {
        try
        {
            while (true)
            {
                var bytes = ArrayPool<byte>.Shared.Rent(ChunkSizeBytes);
                var count = await source.ReceiveAsync(bytes.AsMemory(0, ChunkSizeBytes), stop);
                if (count == 0) break;
                await _inFlight.Writer.WriteAsync(new(bytes, count, link.DueAt(count)), stop);
            }

            _inFlight.Writer.Complete();
        }
        catch (Exception ended) when (ended is SocketException
            or OperationCanceledException or ObjectDisposedException or ChannelClosedException)
        {
            _inFlight.Writer.TryComplete(ended);
        }
    }

    private async Task WriteAsync(CancellationToken stop)
    {
        var end = SocketShutdown.Send;
        try
        {
            await foreach (var chunk in _inFlight.Reader.ReadAllAsync(stop))
            {
                var wait = Stopwatch.GetElapsedTime(Stopwatch.GetTimestamp(), chunk.DueAt);
                if (wait > TimeSpan.Zero) await Task.Delay(wait, stop);
                await link.OpenAsync(stop);
                for (var sent = 0; sent < chunk.Count;)
                {
                    sent += await target.SendAsync(chunk.Bytes.AsMemory(sent, chunk.Count - sent), stop);
                }

                ArrayPool<byte>.Shared.Return(chunk.Bytes);
            }
        }
        catch (Exception ended) when (ended is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            end = SocketShutdown.Both;
        }

        await ForwardCloseAsync(end, stop);
    }

    // A FIN is a packet too, so it does not cross a black-holed link.
    private async Task ForwardCloseAsync(SocketShutdown end, CancellationToken stop)
    {
        try
        {
            await link.OpenAsync(stop);
            if (end == SocketShutdown.Both) target.LingerState = new LingerOption(true, 0);
            target.Shutdown(end);
            if (end == SocketShutdown.Both) target.Close();
        }
        catch (Exception gone) when (gone is SocketException or ObjectDisposedException or OperationCanceledException)
        {
            target.Close();
        }

        _inFlight.Writer.TryComplete();
    }

    private readonly record struct Chunk(byte[] Bytes, int Count, long DueAt);
}
