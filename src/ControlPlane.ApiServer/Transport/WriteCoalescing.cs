using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;

namespace ControlPlane.ApiServer.Transport;

/// <summary>
/// Connection middleware that merges the flushes of an HTTP/2 connection. Kestrel flushes after each stream's frame,
/// which costs a TLS record and a system call per watcher and event (ADR 60).
/// </summary>
internal static class WriteCoalescing
{
    /// <summary>Flushes wait while this much is unsent. It exceeds one chunk of a busy watch.</summary>
    public const int BufferedBytesMax = 320 << 10;

    /// <param name="output">The connection's TLS stream.</param>
    public static async Task InvokeAsync(
        ConnectionContext connection, ConnectionDelegate next, Stream output, MemoryPool<byte> pool)
    {
        // The reader is queued behind the other streams that are ready to write.
        var pipe = new Pipe(new(pool, PipeScheduler.ThreadPool, PipeScheduler.ThreadPool, BufferedBytesMax,
            BufferedBytesMax / 2, useSynchronizationContext: false));
        var original = connection.Transport;
        var sending = SendAsync(pipe.Reader, output, connection);
        connection.Transport = new DuplexPipe(original.Input, pipe.Writer);
        try
        {
            await next(connection);
        }
        finally
        {
            await pipe.Writer.CompleteAsync();
            await sending;
            connection.Transport = original;
        }
    }

    private static async Task SendAsync(PipeReader reader, Stream output, ConnectionContext connection)
    {
        try
        {
            await reader.CopyToAsync(output);
        }
        catch (Exception closed) when (closed is IOException or OperationCanceledException)
        {
            connection.Abort();
        }
        finally
        {
            await reader.CompleteAsync();
        }
    }

    private sealed record DuplexPipe(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
