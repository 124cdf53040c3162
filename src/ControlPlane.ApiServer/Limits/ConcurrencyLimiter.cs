namespace ControlPlane.ApiServer.Limits;

/// <summary>
/// Limits the number of concurrent requests and shares the seats fairly between clients. A client gets a seat while it
/// holds fewer than four times the number of free seats, so one client can use four fifths of them and a new client
/// always finds some. Other requests wait in a per-client queue; a released seat goes to the waiting client that holds
/// the fewest. Thread-safe.
/// </summary>
/// <remarks>
/// Choudhury and Hahne, "Dynamic queue length thresholds for shared-memory packet switches", 1998, with α = 4.
/// </remarks>
/// <param name="seatCount">At least 1.</param>
/// <param name="timeout">A request that waits longer fails with 429.</param>
internal sealed class ConcurrencyLimiter(int seatCount, TimeSpan timeout, TimeProvider time)
{
    /// <summary>A seat count with which only the limits of each <see cref="ClientShare"/> apply.</summary>
    public const int Unlimited = int.MaxValue / ShareFactor;

    private const int ShareFactor = 4;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, Client> _clients = new(StringComparer.Ordinal);
    private readonly List<Client> _waiting = [];
    private int _inUseCount;

    /// <summary>The number of seats in use.</summary>
    public int InUseCount => Volatile.Read(ref _inUseCount);

    /// <summary>Acquires a seat, which the caller must dispose.</summary>
    /// <exception cref="ApiException">429 on timeout, or if the client's queue is full.</exception>
    public ValueTask<Seat> AcquireAsync(ClientShare share, CancellationToken cancellationToken)
    {
        Client client;
        LinkedListNode<TaskCompletionSource> waiter;
        lock (_lock)
        {
            if (!_clients.TryGetValue(share.Name, out client!)) _clients.Add(share.Name, client = new(share));
            if (client.Waiters.Count == 0 && CanAcquire(client))
            {
                Grant(client);
                return ValueTask.FromResult(new Seat(this, client));
            }

            if (client.Waiters.Count >= share.WaiterCountMax) throw Busy();
            if (client.Waiters.Count == 0) _waiting.Add(client);
            waiter = client.Waiters.AddLast(new TaskCompletionSource(
                TaskCreationOptions.RunContinuationsAsynchronously));
        }

        return WaitAsync(client, waiter, cancellationToken);
    }

    private async ValueTask<Seat> WaitAsync(
        Client client, LinkedListNode<TaskCompletionSource> waiter, CancellationToken cancellationToken)
    {
        try
        {
            await waiter.Value.Task.WaitAsync(timeout, time, cancellationToken);
        }
        catch (Exception exception) when (exception is TimeoutException or OperationCanceledException)
        {
            if (TryCancel(client, waiter)) throw exception is TimeoutException ? Busy() : exception;
            // A seat was granted concurrently with the timeout.
        }

        return new Seat(this, client);
    }

    private bool CanAcquire(Client client) => client.SeatCount < ShareFactor * (seatCount - _inUseCount)
        && client.SeatCount < client.Share.SeatCountMax;

    private void Grant(Client client)
    {
        client.SeatCount++;
        _inUseCount++;
    }

    // Returns false if the waiter was already granted a seat.
    private bool TryCancel(Client client, LinkedListNode<TaskCompletionSource> waiter)
    {
        lock (_lock)
        {
            if (waiter.List is null) return false;
            client.Waiters.Remove(waiter);
            if (client.Waiters.Count == 0) _waiting.Remove(client);
            RemoveIfIdle(client);
            return true;
        }
    }

    private void Release(Client client)
    {
        lock (_lock)
        {
            client.SeatCount--;
            _inUseCount--;
            // Thousands of agents may wait, so stop at the first one that has no seat.
            while (_waiting.Count > 0 && _inUseCount < seatCount && (_waiting.Find(one => one.SeatCount == 0)
                ?? _waiting.Where(CanAcquire).MinBy(one => one.SeatCount)) is { } next)
            {
                Grant(next);
                var waiter = next.Waiters.First!.Value;
                next.Waiters.RemoveFirst();
                // Clients with equally many seats take turns.
                _waiting.Remove(next);
                if (next.Waiters.Count > 0) _waiting.Add(next);
                waiter.SetResult();
            }

            RemoveIfIdle(client);
        }
    }

    private void RemoveIfIdle(Client client)
    {
        if (client.SeatCount == 0 && client.Waiters.Count == 0) _clients.Remove(client.Share.Name);
    }

    private static ApiException Busy() =>
        ApiErrors.TooManyRequests("too many concurrent requests from this client; nothing was"
            + " changed; try again in a second", retryAfterSeconds: 1);

    internal sealed class Client(ClientShare share)
    {
        public ClientShare Share => share;

        public int SeatCount { get; set; }

        public LinkedList<TaskCompletionSource> Waiters { get; } = [];
    }

    /// <summary>Permission to serve one request. Dispose is idempotent.</summary>
    internal sealed class Seat(ConcurrencyLimiter limiter, Client client) : IDisposable
    {
        private int _isReleased;

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _isReleased, 1) == 0) limiter.Release(client);
        }
    }
}
