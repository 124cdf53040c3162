using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Agents;

/// <inheritdoc/>
internal sealed class AgentPings(TimeProvider time) : IAgentPings
{
    // By then the grace period has handled the node.
    private static readonly TimeSpan ClosedRetention = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<AgentConnection, string[]> _open = [];
    private readonly Queue<(long ClosedAt, AgentConnection Connection, string[] Nodes)> _closed = [];
    private readonly Dictionary<string, AgentConnection> _latest = [];

    public int AgentCount
    {
        get
        {
            lock (_gate) return _open.Count;
        }
    }

    /// <summary>Called by the connection's reading task after each hello.</summary>
    public void Register(AgentConnection connection)
    {
        lock (_gate)
        {
            Forget(connection, _open.GetValueOrDefault(connection) ?? []);
            foreach (var node in _open[connection] = [.. connection.Nodes]) _latest[node] = connection;
        }
    }

    /// <summary>Called when an agent without pings takes over these nodes, as after a rollback.</summary>
    public void Forget(IEnumerable<string> nodes)
    {
        lock (_gate)
        {
            foreach (var node in nodes) _latest.Remove(node);
        }
    }

    public void Remove(AgentConnection connection)
    {
        lock (_gate)
        {
            Expire();
            if (_open.Remove(connection, out var nodes)) _closed.Enqueue((time.GetTimestamp(), connection, nodes));
        }
    }

    public void Ping(IEnumerable<string>? nodes)
    {
        List<AgentConnection> targets;
        lock (_gate)
        {
            targets = [.. nodes?.Where(_latest.ContainsKey).Select(node => _latest[node]).Where(_open.ContainsKey)
                .Distinct() ?? _open.Keys];
        }

        foreach (var connection in targets) connection.Ping();
    }

    public PingResult ResultOf(string node)
    {
        lock (_gate)
        {
            return !_latest.TryGetValue(node, out var connection) ? PingResult.Unknown
                : _open.ContainsKey(connection) ? connection.PingResult : PingResult.Disconnected;
        }
    }

    public IEnumerable<string> SilentNodes()
    {
        lock (_gate)
        {
            Expire();
            return [.. _open.Where(one => one.Key.PingResult == PingResult.Pending).SelectMany(one => one.Value)
                .Concat(_closed.SelectMany(one => one.Nodes))
                .Where(node => ResultOf(node) is PingResult.Pending or PingResult.Disconnected)];
        }
    }

    private void Expire()
    {
        while (_closed.TryPeek(out var oldest) && time.GetElapsedTime(oldest.ClosedAt) > ClosedRetention)
        {
            Forget(oldest.Connection, _closed.Dequeue().Nodes);
        }
    }

    private void Forget(AgentConnection connection, string[] nodes)
    {
        foreach (var node in nodes.Where(node => _latest.GetValueOrDefault(node) == connection)) _latest.Remove(node);
    }
}
