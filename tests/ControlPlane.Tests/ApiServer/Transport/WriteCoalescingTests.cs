using System.Buffers;
using ControlPlane.ApiServer.Transport;
using ControlPlane.Harness;

namespace ControlPlane.Tests.ApiServer.Transport;

public sealed class WriteCoalescingTests
{
    [Fact]
    public async Task Small_flushes_are_merged_bounded_and_all_sent_before_the_connection_ends()
    {
        const int FlushSize = 100;
        var bytes = new byte[WriteCoalescing.BufferedBytesMax + (10 * FlushSize)];
        new Random(1).NextBytes(bytes);
        using var client = new StalledStream();
        var flushed = 0;
        var serving = WriteCoalescing.InvokeAsync(new PipeConnection(), async connection =>
        {
            foreach (var chunk in bytes.Chunk(FlushSize))
            {
                await connection.Transport.Output.WriteAsync(chunk);
                flushed += chunk.Length;
            }
        }, client, MemoryPool<byte>.Shared);

        Assert.InRange(WriteCoalescing.BufferedBytesMax - flushed, 0, FlushSize);
        client.Resumed.SetResult();
        await serving.OrTimeoutAsync();

        Assert.Equal(bytes, client.ToArray());
        Assert.InRange(client.WriteCount, 1, bytes.Length / FlushSize / 20);
    }

    [Fact]
    public async Task A_failed_write_releases_the_waiting_flush()
    {
        using var client = new StalledStream();
        var serving = WriteCoalescing.InvokeAsync(new PipeConnection(),
            async connection =>
                Assert.True((await connection.Transport.Output.WriteAsync(new byte[1 << 20])).IsCompleted),
            client, MemoryPool<byte>.Shared);
        client.Resumed.SetException(new IOException("connection reset"));
        await serving.OrTimeoutAsync();
    }

    private sealed class StalledStream : MemoryStream
    {
        public TaskCompletionSource Resumed { get; } = new();

        public int WriteCount { get; private set; }

        public override async ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            await Resumed.Task;
            WriteCount++;
            Write(buffer.Span);
        }
    }
}
