using System.Collections.Concurrent;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Agents;

/// <summary>
/// Maps nodes to their agents' connections on this server. Agents connect to every server, so requests are never
/// forwarded.
/// </summary>
internal sealed class AgentConnections(TimeProvider time, TimeSpan nodeGracePeriod)
{
    /// <summary>The settings sent to every agent when it connects.</summary>
    public AgentSettings Settings { get; } = new(nodeGracePeriod.TotalSeconds);

    /// <summary>See <c>ApiServerOptions.OnHeartbeat</c>.</summary>
    public Func<NodeBeat, BeatAnswer?>? OnHeartbeat { get; init; }

    private readonly ConcurrentDictionary<string, AgentConnection> _byNode = new(StringComparer.Ordinal);
    private TaskCompletionSource _changed = NewSource();

    public AgentPings Pings { get; } = new(time);

    public int NodeCount => _byNode.Count;

    /// <summary>Registers the nodes of an agent's hello message. The most recent connection wins.</summary>
    /// <param name="isMore">True to add to the connection's nodes instead of replacing them.</param>
    public void Register(AgentConnection connection, IReadOnlyList<string> nodes, bool isMore)
    {
        foreach (var node in nodes) _byNode[node] = connection;
        if (!isMore)
        {
            foreach (var gone in connection.Nodes.Except(nodes)) _byNode.TryRemove(new(gone, connection));
            connection.Nodes.Clear();
        }

        connection.Nodes.UnionWith(nodes);
        Interlocked.Exchange(ref _changed, NewSource()).SetResult();
    }

    public void Remove(AgentConnection connection)
    {
        Pings.Remove(connection);
        foreach (var node in connection.Nodes) _byNode.TryRemove(new(node, connection));
    }

    /// <summary>Returns the connection of a node's agent, or null if it is not connected.</summary>
    public AgentConnection? Find(string node) => _byNode.GetValueOrDefault(node);

    /// <summary>
    /// Returns the connection of a node's agent, waiting briefly for one that is connecting. Null on timeout.
    /// </summary>
    public async Task<AgentConnection?> FindAsync(string node, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var deadline = Task.Delay(timeout, time, cancellationToken);
        while (true)
        {
            // Read the signal before the lookup, so that a concurrent registration is not missed.
            var changed = Volatile.Read(ref _changed).Task;
            if (_byNode.TryGetValue(node, out var connection)) return connection;
            if (await Task.WhenAny(changed, deadline) != deadline) continue;
            await deadline;
            return null;
        }
    }

    private static TaskCompletionSource NewSource() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}
