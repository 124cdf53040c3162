using System.Threading.RateLimiting;
using Microsoft.AspNetCore.Connections;

namespace ControlPlane.ApiServer.Transport;

/// <summary>
/// Connection middleware that starts a TLS handshake only when the thread pool has caught up with the established
/// connections, so that a reconnect storm is admitted at the rate that the server can serve (ADR 60).
/// </summary>
internal sealed class HandshakeQueue(int concurrency, TimeProvider time)
{
    /// <summary>How long a connection may stay silent. The same as Kestrel's handshake timeout.</summary>
    public static readonly TimeSpan HelloTimeout = TimeSpan.FromSeconds(10);

    // The pool is behind if a pass through its queue takes longer.
    private static readonly TimeSpan PassMax = TimeSpan.FromMilliseconds(5);

    // An operator must be able to connect to a server that never catches up.
    private static readonly TimeSpan DeferralMax = TimeSpan.FromMilliseconds(100);

    // Newest first, because the oldest clients are about to time out. File descriptors bound the queue.
    private readonly ConcurrencyLimiter _permits = new(new ConcurrencyLimiterOptions()
    {
        PermitLimit = concurrency,
        QueueLimit = int.MaxValue,
        QueueProcessingOrder = QueueProcessingOrder.NewestFirst,
    });

    /// <param name="next">The TLS middleware.</param>
    public async Task InvokeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        if (await TryAcquireAsync(connection) is not { } permit) return;
        Task serving;
        using (permit)
        {
            await WaitForPoolAsync();
            // Returns as soon as it has to wait for the client, so a slow client holds no permit.
            serving = next(connection);
        }

        await serving;
    }

    private async Task WaitForPoolAsync()
    {
        var started = time.GetTimestamp();
        for (var queued = started; ;)
        {
            await Task.Yield();
            var now = time.GetTimestamp();
            if (time.GetElapsedTime(queued, now) <= PassMax || time.GetElapsedTime(started, now) >= DeferralMax) return;
            queued = now;
        }
    }

    /// <returns>Null if the client disconnected or sent nothing.</returns>
    private async Task<RateLimitLease?> TryAcquireAsync(ConnectionContext connection)
    {
        try
        {
            using var timeout = new CancellationTokenSource(HelloTimeout, time);
            var hello = await connection.Transport.Input.ReadAsync(timeout.Token);
            connection.Transport.Input.AdvanceTo(hello.Buffer.Start);
            return hello.IsCompleted ? null : await _permits.AcquireAsync(1, connection.ConnectionClosed);
        }
        catch (Exception closed) when (closed is OperationCanceledException or IOException)
        {
            return null;
        }
    }
}
