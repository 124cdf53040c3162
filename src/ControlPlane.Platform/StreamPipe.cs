using System.IO.Pipelines;

namespace ControlPlane.Platform;

/// <summary>Connects code that writes a stream to code that reads one, in bounded memory.</summary>
internal static class StreamPipe
{
    /// <summary>
    /// Runs both sides to their end. Either side's exception is thrown in the other, so the reader never mistakes a
    /// failure for the end of the stream.
    /// </summary>
    public static async Task RunAsync(Func<Stream, Task> write, Func<Stream, Task> read)
    {
        var pipe = new Pipe(new(pauseWriterThreshold: 1 << 20, resumeWriterThreshold: 1 << 19,
            minimumSegmentSize: 1 << 16, useSynchronizationContext: false));
        await Task.WhenAll(
            RunSideAsync(write, pipe.Writer.AsStream(leaveOpen: true), pipe.Writer.Complete),
            RunSideAsync(read, pipe.Reader.AsStream(leaveOpen: true), pipe.Reader.Complete));
    }

    /// <summary>Passes a stream to a reader, and reports the number of bytes so far.</summary>
    /// <exception cref="TimeoutException">One read of the source took longer than the idle timeout.</exception>
    public static Task CountAsync(
        Stream source, Action<long> onProgress, Func<Stream, Task> read, CancellationToken cancellationToken,
        TimeSpan? idleTimeout = null) =>
        RunAsync(async target =>
        {
            var buffer = new byte[1 << 16];
            var total = 0L;
            while (await source.ReadAsync(buffer, cancellationToken).AsTask()
                .WaitAsync(idleTimeout ?? Timeout.InfiniteTimeSpan, cancellationToken) is var count and > 0)
            {
                await target.WriteAsync(buffer.AsMemory(0, count), cancellationToken);
                onProgress(total += count);
            }
        }, read);

    private static async Task RunSideAsync(Func<Stream, Task> work, Stream stream, Action<Exception?> complete)
    {
        try
        {
            await Task.Run(() => work(stream));
            complete(null);
        }
        catch (Exception failure)
        {
            complete(failure);
            throw;
        }
    }
}
