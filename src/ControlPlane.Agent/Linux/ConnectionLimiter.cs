using System.Net.Sockets;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Linux;

/// <summary>
/// Runs the accept loops of one socket server, limits how many clients it serves concurrently, and isolates their
/// failures.
/// </summary>
/// <param name="name">The task name under which unexpected failures are logged and counted.</param>
internal sealed class ConnectionLimiter(string name, int count, TimeProvider time, ILogger logger) : IAsyncDisposable
{
    // Avoids a busy loop when the agent runs out of file descriptors.
    private static readonly TimeSpan FailurePause = TimeSpan.FromMilliseconds(20);

    private readonly TaskSupervisor _tasks = new(logger, time);
    private readonly SemaphoreSlim _free = new(count);

    /// <summary>Canceled when disposal begins. Every operation of the server must observe it.</summary>
    public CancellationToken Stopping => _tasks.Stopping;

    public int FreeCount => _free.CurrentCount;

    /// <summary>
    /// Repeats an accept or receive operation until disposal. It runs on the thread pool, because a backlog would
    /// otherwise keep the caller's thread.
    /// </summary>
    public void StartAccepting(Func<Task> accept) => _tasks.Run(name, _ => Task.Run(() => AcceptLoopAsync(accept)));

    /// <summary>Starts serving a client. Returns false if the limit is reached.</summary>
    public bool TryServe(Func<Task> work)
    {
        if (!_free.Wait(0)) return false;

        // Disposal waits for the client through its slot.
        _ = ServeAsync(work);
        return true;
    }

    /// <summary>
    /// Cancels <see cref="Stopping"/> synchronously, then waits for the loops and all clients. Call it only once.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        await _tasks.DisposeAsync();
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
        catch (Exception end) when (IsExpected(end))
        {
            return false;
        }
    }

    private static bool IsExpected(Exception error) =>
        error is SocketException or IOException or OperationCanceledException or ObjectDisposedException;

    private async Task AcceptLoopAsync(Func<Task> accept)
    {
        while (!Stopping.IsCancellationRequested)
        {
            if (!await TryAsync(accept)) await Task.Delay(FailurePause, time, Stopping);
        }
    }

    private async Task ServeAsync(Func<Task> work)
    {
        try
        {
            await work();
        }
        catch (Exception error)
        {
            if (!IsExpected(error)) _tasks.Report(name, error, "a client");
        }
        finally
        {
            _free.Release();
        }
    }
}
