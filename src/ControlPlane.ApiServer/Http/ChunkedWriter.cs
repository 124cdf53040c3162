using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// Writes responses in chunks. Written bytes are copied into the connection's buffer, so a stalled or disconnected
/// client costs the server one chunk instead of the whole response.
/// </summary>
internal static class ChunkedWriter
{
    /// <summary>The amount that a connection buffers before it applies backpressure.</summary>
    public const int SizeBytes = 64 * 1024;

    /// <summary>Writes and flushes bytes chunk by chunk, yielding in between so that short requests can run.</summary>
    /// <exception cref="ConnectionAbortedException">The client closed the connection.</exception>
    public static async ValueTask WriteChunkedAsync(
        this PipeWriter output, ReadOnlyMemory<byte> bytes, CancellationToken cancellationToken)
    {
        for (; bytes.Length > SizeBytes; bytes = bytes[SizeBytes..])
        {
            ThrowIfClosed(await output.WriteAsync(bytes[..SizeBytes], cancellationToken));
            await Task.Yield();
        }

        ThrowIfClosed(await output.WriteAsync(bytes, cancellationToken));
    }

    /// <summary>Flushes the written bytes.</summary>
    /// <exception cref="ConnectionAbortedException">The client closed the connection.</exception>
    public static async ValueTask SendAsync(this PipeWriter output, CancellationToken cancellationToken) =>
        ThrowIfClosed(await output.FlushAsync(cancellationToken));

    /// <summary>Flushes and yields if a full chunk is buffered.</summary>
    /// <exception cref="ConnectionAbortedException">The client closed the connection.</exception>
    public static ValueTask SendWhenFullAsync(this PipeWriter output, CancellationToken cancellationToken) =>
        output.UnflushedBytes < SizeBytes ? ValueTask.CompletedTask : SendAndYieldAsync(output, cancellationToken);

    private static async ValueTask SendAndYieldAsync(PipeWriter output, CancellationToken cancellationToken)
    {
        await output.SendAsync(cancellationToken);
        await Task.Yield();
    }

    // A closed connection keeps accepting and encrypting writes. Only the flush result reveals that it is closed.
    private static void ThrowIfClosed(FlushResult sent)
    {
        if (sent.IsCompleted) throw new ConnectionAbortedException("the client has closed its connection");
    }
}
