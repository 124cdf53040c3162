using System.Net.Sockets;

namespace ControlPlane.Agent.Sockets;

/// <summary>Serves the clients of listening sockets, a limited number at a time. A client's failure ends only that
/// client.</summary>
internal sealed class SocketSeats(int count, TimeProvider time, CancellationToken stopping)
{
    // An agent that is out of descriptors must not spin.
    private static readonly TimeSpan FailurePause = TimeSpan.FromMilliseconds(20);

    private readonly SemaphoreSlim _free = new(count);

    public int FreeCount => _free.CurrentCount;

    /// <summary>Takes one client after the other, until the server stops.</summary>
    public async Task RepeatAsync(Func<Task> take)
    {
        while (!stopping.IsCancellationRequested)
        {
            if (!await TryAsync(take)) await TryAsync(() => Task.Delay(FailurePause, time, stopping));
        }
    }

    /// <summary>Starts the work for a client, unless all seats are taken.</summary>
    public bool TryServe(Func<Task> work)
    {
        if (!_free.Wait(0)) return false;
        _ = TryAsync(work).ContinueWith(_ => _free.Release(), TaskScheduler.Default);
        return true;
    }

    /// <summary>Completes when all clients are gone. No more are served.</summary>
    public async Task CloseAsync()
    {
        for (var seat = 0; seat < count; seat++) await _free.WaitAsync();
    }

    /// <returns>False: one side has gone, or the server stops.</returns>
    public static async Task<bool> TryAsync(Func<Task> work)
    {
        try
        {
            await work();
            return true;
        }
        catch (Exception end)
            when (end is SocketException or IOException or OperationCanceledException or ObjectDisposedException)
        {
            return false;
        }
    }
}
