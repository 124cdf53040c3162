using System.Net;

namespace ControlPlane.IngressProxy.Upstreams;

/// <summary>The idle HTTP/1 connections to pods. Thread-safe.</summary>
internal sealed class UpstreamConnectionPool : IDisposable
{
    // Bounds the descriptors that a burst leaves behind.
    private const int IdlePerEndpointMax = 256;

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(60);

    // Servers close an idle connection after as little as two seconds, and a request sent at that moment is lost.
    private static readonly TimeSpan SafeIdleTime = TimeSpan.FromSeconds(1);

    // Each list has the most recently used connection last.
    private readonly Dictionary<IPEndPoint, List<UpstreamConnection>> _idle = [];
    private readonly Lock _lock = new();
    private readonly TimeProvider _time;
    private readonly ITimer _sweeper;

    public UpstreamConnectionPool(TimeProvider time)
    {
        _time = time;
        var period = TimeSpan.FromSeconds(5);
        _sweeper = time.CreateTimer(
            _ => Close(one => IdleTimeOf(one) > IdleTimeout || !one.IsQuiet), null, period, period);
    }

    /// <summary>Removes an open connection from the pool, or returns null.</summary>
    /// <param name="canBeReplayed">Whether the request can be sent again if the pod closes the connection.</param>
    public UpstreamConnection? Acquire(IPEndPoint endpoint, bool canBeReplayed)
    {
        while (true)
        {
            UpstreamConnection connection;
            lock (_lock)
            {
                if (_idle.GetValueOrDefault(endpoint) is not [.., var last] idle) return null;
                connection = last;
                idle.RemoveAt(idle.Count - 1);
            }

            var isTooOld = !canBeReplayed && IdleTimeOf(connection) > SafeIdleTime;
            if (!isTooOld && connection.IsQuiet) return connection;

            // The new connection replaces it. A pod with a worker for each connection may have no other worker.
            connection.Dispose();
            if (isTooOld) return null;
        }
    }

    public void Release(IPEndPoint endpoint, UpstreamConnection connection)
    {
        connection.IdleSince = _time.GetTimestamp();
        lock (_lock)
        {
            if (!_idle.TryGetValue(endpoint, out var idle)) _idle[endpoint] = idle = [];
            idle.Add(connection);
            if (idle.Count <= IdlePerEndpointMax) return;
            idle[0].Dispose();
            idle.RemoveAt(0);
        }
    }

    public void Dispose()
    {
        _sweeper.Dispose();
        Close(_ => true);
    }

    private TimeSpan IdleTimeOf(UpstreamConnection connection) => _time.GetElapsedTime(connection.IdleSince!.Value);

    private void Close(Predicate<UpstreamConnection> isExpired)
    {
        lock (_lock)
        {
            foreach (var (endpoint, idle) in _idle)
            {
                foreach (var connection in idle.FindAll(isExpired))
                {
                    idle.Remove(connection);
                    connection.Dispose();
                }

                if (idle.Count == 0) _idle.Remove(endpoint);
            }
        }
    }
}
