using System.Buffers;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.History;

/// <summary>Serves this node's part of <see cref="HistoryQuery.Path"/>. Thread-safe.</summary>
/// <param name="logsOf">Returns the logs under a namespace's name.</param>
internal sealed class HistorySearch(HistoryStore store, Func<string, IEnumerable<StoredLog>> logsOf, TimeProvider time)
{
    // A server's flow control counts chunks, so the maximum bounds its memory.
    private const int ChunkBytes = 23 << 10, ChunkBytesMax = 32 << 10;

    // Bounds the memory and the open files that one team can occupy.
    private const int SearchesPerNamespaceMax = 16;

    private static readonly TimeSpan TimeSlice = TimeSpan.FromMilliseconds(10);

    // An empty line tells the server that a search without matches is still running.
    private static readonly TimeSpan KeepAliveInterval = TimeSpan.FromSeconds(1);

    // Output can reach its file just after the exit.
    private static readonly TimeSpan LateOutput = TimeSpan.FromSeconds(2);

    // Searches take turns, so together they occupy one thread. Not disposed: it has no wait handle.
    private readonly SemaphoreSlim _turn = new(1);
    private readonly List<string> _searched = [];

    /// <param name="send">Must consume the chunk before it completes, since the buffer is reused.</param>
    /// <returns>Null on success, or the reason why nothing was sent.</returns>
    public async Task<AgentRefusal?> ServeAsync(HistoryRequest request,
        Func<ReadOnlyMemory<byte>, CancellationToken, Task> send, CancellationToken cancellationToken)
    {
        var name = request.Query.Namespace;
        lock (_searched)
        {
            if (_searched.Count(other => other == name) >= SearchesPerNamespaceMax)
            {
                return new(429, "TooManyRequests",
                    $"it already runs {SearchesPerNamespaceMax} searches in this namespace; try again later");
            }

            _searched.Add(name);
        }

        try
        {
            await SendAsync(request, send, cancellationToken);
            return null;
        }
        finally
        {
            lock (_searched) _searched.Remove(name);
        }
    }

    /// <summary>Merges the logs by time. Only those that overlap are open at once. See <see cref="LogScan"/>.</summary>
    public IEnumerable<HistoryLine?> Read(HistoryRequest request)
    {
        var query = request.Query;
        var heads = new PriorityQueue<IEnumerator<HistoryLine?>, long>();
        foreach (var log in logsOf(query.Namespace))
        {
            if (!log.BelongsTo(request.Namespace) || !log.IsSelectedBy(query)) continue;
            var to = log.To + LateOutput ?? DateTimeOffset.MaxValue;
            if (to < query.Since || log.From >= query.Until) continue;
            heads.Enqueue(Scan(log, query), query.OrderOf(query.Tail is null ? log.From : to));
        }

        try
        {
            var left = query.Tail ?? long.MaxValue;
            while (left > 0 && heads.TryPeek(out var head, out _))
            {
                if (head.Current is { IsNotice: false }) left--;
                yield return head.Current;
                if (!head.MoveNext()) heads.Dequeue();
                else if (head.Current is { } next) heads.DequeueEnqueue(head, query.OrderOf(next.Time));
            }
        }
        finally
        {
            foreach (var (head, _) in heads.UnorderedItems) head.Dispose();
        }
    }

    private IEnumerator<HistoryLine?> Scan(StoredLog log, HistoryQuery query)
    {
        using var source = store.Open(log);
        foreach (var line in new LogScan(log, source, query, time.GetUtcNow()).Read()) yield return line;
    }

    private async Task SendAsync(HistoryRequest request,
        Func<ReadOnlyMemory<byte>, CancellationToken, Task> send, CancellationToken cancellationToken)
    {
        using var lines = Read(request).GetEnumerator();
        var output = new ArrayBufferWriter<byte>();
        var encoder = new HistoryEncoder(output, request.IsCompact);
        var sentAt = time.GetTimestamp();
        for (var hasMore = true; hasMore;)
        {
            await _turn.WaitAsync(cancellationToken);
            try
            {
                // Queues behind the agent's other work, such as the start of a pod.
                await Task.Yield();
                hasMore = Fill(output, encoder, lines);
            }
            finally
            {
                _turn.Release();
            }

            var isDue = output.WrittenCount >= ChunkBytes || time.GetElapsedTime(sentAt) >= KeepAliveInterval;
            if (hasMore && !isDue) continue;
            if (output.WrittenCount == 0) output.Write("\n"u8);
            for (var rest = output.WrittenMemory; !rest.IsEmpty;)
            {
                var size = Math.Min(rest.Length, ChunkBytesMax);
                await send(rest[..size], cancellationToken);
                rest = rest[size..];
            }

            output.ResetWrittenCount();
            sentAt = time.GetTimestamp();
        }
    }

    /// <returns>False after the last line.</returns>
    private bool Fill(ArrayBufferWriter<byte> output, HistoryEncoder encoder, IEnumerator<HistoryLine?> lines)
    {
        var startedAt = time.GetTimestamp();
        while (output.WrittenCount < ChunkBytes && time.GetElapsedTime(startedAt) < TimeSlice)
        {
            if (!lines.MoveNext()) return false;
            if (lines.Current is { } line) encoder.Write(line);
        }

        return true;
    }
}
