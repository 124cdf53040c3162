using System.Net.Sockets;

namespace ControlPlane.Agent.Linux;

/// <summary>Limits how many socket clients are served concurrently, and isolates their failures.</summary>
internal sealed class ConnectionLimiter(int count, TimeProvider time, CancellationToken stopping)
{
    // Avoids a busy loop when the agent runs out of file descriptors.
    private static readonly TimeSpan FailurePause = TimeSpan.FromMilliseconds(20);

    private readonly SemaphoreSlim _free = new(count);

    public int FreeCount => _free.CurrentCount;

    /// <summary>Runs an accept or receive operation in a loop until the server stops.</summary>
    public async Task AcceptLoopAsync(Func<Task> accept)
    {
        while (!stopping.IsCancellationRequested)
        {
            if (!await TryAsync(accept)) await TryAsync(() => Task.Delay(FailurePause, time, stopping));
        }
    }

    /// <summary>Starts serving a client. Returns false if the limit is reached.</summary>
    public bool TryServe(Func<Task> work)
    {
        if (!_free.Wait(0)) return false;
        _ = TryAsync(work).ContinueWith(_ => _free.Release(), TaskScheduler.Default);
        return true;
    }

    /// <summary>Waits for all clients to finish, and admits no more.</summary>
    public async Task CloseAsync()
    {
        for (var slot = 0; slot < count; slot++) await _free.WaitAsync();
    }

    /// <returns>False if a peer disconnected or the server is stopping.</returns>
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
