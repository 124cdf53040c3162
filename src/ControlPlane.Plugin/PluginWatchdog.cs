using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;

namespace ControlPlane.Plugin;

/// <summary>
/// Kills a server-hosted plug-in if its server has exited, it runs out of memory, or a reconcile hangs. The server then
/// restarts it.
/// </summary>
internal static class PluginWatchdog
{
    // A reconcile must not block, so it normally takes milliseconds.
    private static readonly TimeSpan ReconcileTimeout = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(500);

    private static readonly ConcurrentDictionary<Call, byte> Calls = [];

    // Allocated in advance, because allocation may be impossible when these are needed.
    private static readonly byte[] OutOfMemory = "plug-in exiting: out of memory\n"u8.ToArray();
    private static readonly Stream Errors = Console.OpenStandardError();
    private static readonly Process Self = Process.GetCurrentProcess();

    public static bool IsHosted => Environment.GetEnvironmentVariable(PluginProtocol.HostVariable) is { Length: > 0 };

    /// <summary>Starts the watchdogs on dedicated threads, because a plug-in may starve the thread pool.</summary>
    public static void Start()
    {
        AppDomain.CurrentDomain.FirstChanceException += (_, thrown) =>
        {
            // Exit even if the exception would be caught, because the process would then fail unpredictably.
            if (thrown.Exception is OutOfMemoryException) Terminate(OutOfMemory);
        };
        new Thread(WaitForServerExit) { IsBackground = true, Name = "server watchdog" }.Start();
        new Thread(MonitorCalls) { IsBackground = true, Name = "reconcile watchdog" }.Start();
    }

    /// <summary>Monitors a call for the timeout until the result is disposed.</summary>
    public static IDisposable Track(string description)
    {
        var call = new Call(description, Stopwatch.GetTimestamp());
        Calls[call] = 0;
        return call;
    }

    // The server holds the other end of stdin, so EOF signals its exit, whatever the cause.
    private static void WaitForServerExit()
    {
        using var input = Console.OpenStandardInput();
        while (input.ReadByte() >= 0)
        {
            // The server never writes to stdin.
        }

        Terminate("its server has exited");
    }

    private static void MonitorCalls()
    {
        while (true)
        {
            Thread.Sleep(CheckInterval);
            foreach (var call in Calls.Keys)
            {
                if (Stopwatch.GetElapsedTime(call.Started) > ReconcileTimeout)
                {
                    Terminate(
                        $"the reconcile of {call.Description} has not returned in {ReconcileTimeout.TotalSeconds} s");
                }
            }
        }
    }

    private static void Terminate(string reason) => Terminate(Encoding.UTF8.GetBytes($"plug-in exiting: {reason}\n"));

    private static void Terminate(byte[] message)
    {
        Errors.Write(message);
        // Kill the process, because a graceful exit could block on the hung thread.
        Self.Kill();
        Thread.Sleep(Timeout.Infinite);
    }

    private sealed record Call(string Description, long Started) : IDisposable
    {
        private readonly object _identity = new();

        public bool Equals(Call? other) => ReferenceEquals(this, other);

        public override int GetHashCode() => _identity.GetHashCode();

        public void Dispose() => Calls.TryRemove(this, out _);
    }
}
