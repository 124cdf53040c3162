using System.Net.Sockets;

namespace ControlPlane.IngressProxy.Upstreams;

/// <summary>
/// Detects, while a request waits, that the pod's host has stopped acknowledging data. It reads the kernel's count of
/// retransmission timeouts, so neither a slow pod nor a long round trip looks like a dead host. Thread-safe.
/// </summary>
internal sealed class SilenceWatch : IDisposable
{
    // On a LAN, the first timeout comes after at most 0.4 s, and the sixth after about 13 s.
    private const int TimeoutsMax = 6;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    // While nothing is in flight, as during a long poll.
    private static readonly TimeSpan QuietInterval = TimeSpan.FromSeconds(2);

    private readonly Func<Socket?> _socket;
    private readonly Func<bool> _onSilent;
    private readonly Lock _lock = new();
    private readonly ITimer _timer;
    private bool _isDisposed;

    /// <param name="socket">Returns the connection, or null if there is none yet.</param>
    /// <param name="onSilent">Called from the first timeout on. Returns whether to abort before the last one.</param>
    public SilenceWatch(Func<Socket?> socket, Func<bool> onSilent, TimeProvider time)
    {
        _socket = socket;
        _onSilent = onSilent;
        lock (_lock)
        {
            _timer = time.CreateTimer(
                static watch => ((SilenceWatch)watch!).Check(), this, Interval, Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>Whether the watch has shut the connection down. Final once it is disposed.</summary>
    public bool HasAborted { get; private set; }

    public void Dispose()
    {
        lock (_lock) _isDisposed = true;
        _timer.Dispose();
    }

    private void Check()
    {
        lock (_lock)
        {
            if (_isDisposed || !OperatingSystem.IsLinux()) return;
            try
            {
                var next = _socket() is { } socket ? Inspect(socket) : Interval;
                if (!HasAborted) _timer.Change(next, Timeout.InfiniteTimeSpan);
            }
            catch (Exception closed) when (closed is SocketException or ObjectDisposedException)
            {
                // The request sees that too.
            }
        }
    }

    /// <returns>The time until the next check.</returns>
    private TimeSpan Inspect(Socket socket)
    {
        if (TcpInfo.Read(socket) is not { UnacknowledgedSegments: > 0, Timeouts: var timeouts }) return QuietInterval;
        HasAborted = timeouts > 0 && (_onSilent() || timeouts >= TimeoutsMax);
        if (!HasAborted) return Interval;

        // Otherwise the kernel would deliver the request after the close, if the host comes back.
        socket.LingerState = new(enable: true, seconds: 0);
        socket.Shutdown(SocketShutdown.Both);
        return Interval;
    }
}
