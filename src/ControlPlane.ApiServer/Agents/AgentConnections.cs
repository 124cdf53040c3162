using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Agents;

/// <summary>
/// Maps nodes to their agents' streams, on this server and on the others, and publishes this server's own to its
/// subscribers (ADR 4). A node has several while its agent's previous stream has not timed out. Thread-safe.
/// </summary>
internal sealed class AgentConnections(TimeProvider time, TimeSpan nodeGracePeriod) : IAgentPings
{
    // An agent leaves a silent server after three keep-alive intervals, and may have to wait for an election.
    private const int MoveIntervalsMax = 10;

    // By then the grace period has handled the node.
    private static readonly TimeSpan ClosedRetention = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<IAgent, string[]> _agents = [];
    private readonly Dictionary<long, AgentConnection> _local = [];
    private readonly Dictionary<string, List<IAgent>> _byNode = [];
    private readonly Dictionary<string, long> _closedAt = [];
    private readonly Dictionary<RelayLink, string> _subscribers = [];

    // The nodes whose server was lost, and that have not appeared on another one.
    private readonly Dictionary<string, long> _stalledAt = [];
    private TaskCompletionSource _changed = NewSource();
    private long _lastId;

    public TimeProvider Time => time;

    /// <summary>This server's own node grace period.</summary>
    public double GraceSeconds { get; } = nodeGracePeriod.TotalSeconds;

    /// <summary>The settings for every agent.</summary>
    public AgentSettings Settings { get; set; } = new(nodeGracePeriod.TotalSeconds) { Relays = true };

    /// <summary>See <c>ApiServerOptions.OnHeartbeat</c>.</summary>
    public Func<NodeBeat, BeatAnswer?>? OnHeartbeat { get; init; }

    public int NodeCount => Read(() => _byNode.Count);

    public int AgentCount => Read(() => _agents.Keys.Count(agent => agent.HasPing));

    /// <summary>A copy of the list of streams to this server.</summary>
    public List<AgentConnection> Local => Read(() => _local.Values.ToList());

    public long NextId() => Interlocked.Increment(ref _lastId);

    /// <summary>Adds a stream, or replaces its nodes.</summary>
    public void Register(IAgent agent, string[] nodes)
    {
        lock (_gate)
        {
            Unmap(agent, isDisconnected: false);
            foreach (var node in _agents[agent] = nodes)
            {
                if (_byNode.TryGetValue(node, out var agents)) agents.Add(agent);
                else _byNode[node] = [agent];
                _closedAt.Remove(node);
                _stalledAt.Remove(node);
            }

            if (agent is AgentConnection local)
            {
                _local[local.Id] = local;
                if (local.IsOnlyStream) Publish(Describe(local));
            }
        }

        Interlocked.Exchange(ref _changed, NewSource()).SetResult();
    }

    /// <param name="isDisconnected">False if only the link to its server was lost.</param>
    public void Remove(IAgent agent, bool isDisconnected)
    {
        lock (_gate)
        {
            Unmap(agent, isDisconnected);
            if (agent is AgentConnection local && _local.Remove(local.Id) && local.IsOnlyStream)
            {
                Publish(new(local.Id) { Result = PingResult.Disconnected });
            }
        }
    }

    /// <summary>Sends this server's streams to another member, and from then on their changes.</summary>
    public void Subscribe(RelayLink link, string member)
    {
        lock (_gate)
        {
            _subscribers[link] = member;
            link.Post(new(0) { GraceSeconds = GraceSeconds });
            foreach (var local in _local.Values.Where(one => one.IsOnlyStream)) link.Post(Describe(local));
        }
    }

    public void Unsubscribe(RelayLink link)
    {
        lock (_gate) _subscribers.Remove(link);
    }

    public bool HasSubscriber(string member) => Read(() => _subscribers.ContainsValue(member));

    public void Publish(RelayMessage message)
    {
        lock (_gate)
        {
            foreach (var link in _subscribers.Keys) link.Post(message);
        }
    }

    public void PublishResult(AgentConnection local)
    {
        // Read under the lock, so that the last message has the latest result.
        lock (_gate) Publish(new(local.Id) { Result = local.PingResult });
    }

    public void Ping(IEnumerable<string>? nodes)
    {
        var targets = Read(() =>
            (nodes?.SelectMany(node => _byNode.GetValueOrDefault(node) ?? []).Distinct() ?? _agents.Keys).ToList());
        foreach (var agent in targets.Where(agent => agent.HasPing)) agent.Ping();
    }

    public PingResult ResultOf(string node)
    {
        lock (_gate)
        {
            if (!_byNode.TryGetValue(node, out var agents))
            {
                if (_closedAt.ContainsKey(node)) return PingResult.Disconnected;
                var isOverdue = _stalledAt.TryGetValue(node, out var since) && IsMoveOverdue(since);
                return isOverdue ? PingResult.Pending : PingResult.Unknown;
            }

            var hasResponded = agents.Exists(one => one is { HasPing: true, PingResult: PingResult.Responded });
            if (hasResponded) return PingResult.Responded;
            return agents.TrueForAll(IsSilent) ? PingResult.Pending : PingResult.Unknown;
        }
    }

    public IEnumerable<string> SilentNodes() => Read(() => _agents
        .Where(one => IsSilent(one.Key)).SelectMany(one => one.Value).Concat(_stalledAt.Keys)
        .Where(node => ResultOf(node) == PingResult.Pending).Concat(_closedAt.Keys).ToList());

    /// <summary>Forgets the nodes that disconnected long ago.</summary>
    public void Expire()
    {
        lock (_gate)
        {
            foreach (var (node, closedAt) in _closedAt)
            {
                if (time.GetElapsedTime(closedAt) > ClosedRetention) _closedAt.Remove(node);
            }

            foreach (var (node, stalledAt) in _stalledAt)
            {
                if (time.GetElapsedTime(stalledAt) > ClosedRetention) _stalledAt.Remove(node);
            }
        }
    }

    /// <summary>Returns a copy of the list of a node's streams that support pings.</summary>
    public List<IAgent> PingableOf(string node) =>
        Read(() => _byNode.GetValueOrDefault(node)?.FindAll(agent => agent.HasPing) ?? []);

    public AgentConnection? FindLocal(long id) => Read(() => _local.GetValueOrDefault(id));

    /// <summary>Returns the most recent stream of a node's agent, or null if it is not connected.</summary>
    public IAgent? Find(string node) =>
        Read(() => _byNode.GetValueOrDefault(node)?.OrderBy(agent => agent.ConnectedAt).Last());

    /// <summary>
    /// Returns the connection of a node's agent, waiting briefly for one that is connecting. Null on timeout.
    /// </summary>
    public async Task<IAgent?> FindAsync(string node, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var deadline = Task.Delay(timeout, time, cancellationToken);
        while (true)
        {
            // Read the signal before the lookup, so that a concurrent registration is not missed.
            var changed = Volatile.Read(ref _changed).Task;
            if (Find(node) is { } agent) return agent;
            if (await Task.WhenAny(changed, deadline) != deadline) continue;
            await deadline;
            return null;
        }
    }

    private static TaskCompletionSource NewSource() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    // An agent that does not leave a silent server was lost with it, as when both run on one host.
    private bool IsSilent(IAgent agent) =>
        agent is RelayedAgent { StalledAt: { } since } ? IsMoveOverdue(since) : agent.PingResult == PingResult.Pending;

    private bool IsMoveOverdue(long stalledAt) =>
        time.GetElapsedTime(stalledAt).TotalSeconds > MoveIntervalsMax * Math.Max(1, Settings.KeepAliveSeconds);

    private RelayMessage Describe(AgentConnection local) => new(local.Id)
    {
        Nodes = _agents[local],
        AgeSeconds = time.GetElapsedTime(local.ConnectedAt).TotalSeconds,
        Instance = local.Instance,
    };

    private void Unmap(IAgent agent, bool isDisconnected)
    {
        if (!_agents.Remove(agent, out var nodes)) return;
        foreach (var node in nodes)
        {
            _byNode[node].Remove(agent);
            if (_byNode[node].Count > 0) continue;
            _byNode.Remove(node);
            if (isDisconnected && agent.HasPing) _closedAt[node] = time.GetTimestamp();
            else if (agent is RelayedAgent relayed) _stalledAt[node] = relayed.StalledAt ?? time.GetTimestamp();
        }
    }

    private T Read<T>(Func<T> read)
    {
        lock (_gate) return read();
    }
}
