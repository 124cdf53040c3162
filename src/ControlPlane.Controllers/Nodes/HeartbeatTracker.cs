using System.Collections.Concurrent;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Leases;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.Nodes;

/// <summary>
/// Tracks each node's last heartbeat by this server's monotonic clock, so that neither skew nor a step of a wall clock
/// can mark it dead. A new leader starts with no history and gives every node a full grace period, which it extends
/// while agents are still reconnecting.
/// </summary>
internal sealed class HeartbeatTracker : IController
{
    private readonly ConcurrentDictionary<string, NodeHealth> _health = [];
    private readonly TimeProvider _time;
    private readonly NodeOptions _options;
    private readonly Informer _nodes;

    // When one of the nodes that existed at the start of this term last reported for the first time.
    private long _lastReturnTicks;

    public HeartbeatTracker(ControllerContext context, NodeOptions options)
    {
        _time = context.Time;
        _options = options;
        _nodes = context.Informers.For(Node.Resource);
        context.Informers.For(Lease.Resource).OnChange(OnLease);
        _nodes.OnChange(OnNode);
    }

    public string Name => "node-heartbeat-controller";

    /// <summary>
    /// Plans for only the nodes that are unhealthy or may time out before the next sweep. In a large cluster, scanning
    /// every node is dominated by cache misses.
    /// </summary>
    public Plan Sweep(World world)
    {
        var now = _time.GetUptime();
        var threshold = now + _options.SweepPeriod - _options.GracePeriod;
        var suspects = _health.Where(health => !health.Value.IsHealthy || health.Value.LastSeenAt <= threshold)
            .Select(health => health.Key).Order(StringComparer.Ordinal);
        return NodeLifecycle.Sweep(world, suspects, _nodes.Cache.Count, _options,
            name => _health.TryGetValue(name, out var health) ? world.Now - (now - DeemedSeenAt(health)) : world.Now);
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        _options.Heartbeats?.SetTarget(this);
        await Task.Delay(Timeout.InfiniteTimeSpan, _time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        _options.Heartbeats?.SetTarget(null);
    }

    /// <summary>Accepts a heartbeat in place of Lease renewals (ADR 10).</summary>
    /// <returns>Null if the cluster is small enough for every node to renew its Lease.</returns>
    public BeatAnswer? OnHeartbeat(NodeBeat heartbeat)
    {
        var leaseSeconds = _nodes.Cache.Count / _options.RenewalsPerSecondMax;
        if (Saturating.Seconds(leaseSeconds) <= _options.GracePeriod / 4) return null;
        var now = _time.GetUptime();
        var rejected = new List<int>();
        for (var index = 0; index < heartbeat.Nodes.Count; index++)
        {
            if (_health.TryGetValue(heartbeat.Nodes[index], out var health)) Report(health, now);
            if (health is not { IsReady: true, IsRenewalRequested: false }) rejected.Add(index);
        }

        return new(heartbeat.SentAt, heartbeat.First, heartbeat.Nodes.Count, rejected, leaseSeconds);
    }

    private void OnLease(CacheChange change)
    {
        // If the Lease arrives before its Node, the Node's arrival counts as the heartbeat.
        if (change.Latest.Namespace != NodeLeases.Namespace || !_health.TryGetValue(change.Latest.Name, out var health))
        {
            return;
        }

        // An agent that claims the node's name touches the Lease and waits to see whether a live agent renews it.
        health.IsRenewalRequested = change.New is null
            || (change.Old is not null && change.Old.As<Lease>().Spec == change.New.As<Lease>().Spec);
        if (!health.IsRenewalRequested && (change.Old is not null || !health.IsAwaited))
        {
            Report(health, _time.GetUptime());
        }
    }

    private void OnNode(CacheChange change)
    {
        if (change.New?.As<Node>() is not { } node)
        {
            _health.TryRemove(change.Latest.Name, out _);
            return;
        }

        var health = _health.GetOrAdd(change.New.Name,
            _ => new() { LastSeenAt = _time.GetUptime(), IsAwaited = node.IsReady && !_nodes.HasSynced });
        health.IsReady = node.IsReady;
        health.IsHealthy = node.IsReady && NodeTaints.IsHealthy(node);
        // Only the node updates its heartbeat time. Conditions written by this server and labels set by clients do not
        // prove liveness.
        if (change.Old is null || HeartbeatOf(change.Old.As<Node>()) == HeartbeatOf(node)) return;
        Report(health, _time.GetUptime());
    }

    private void Report(NodeHealth health, TimeSpan now)
    {
        health.LastSeenAt = now;
        if (health.IsAwaited) Volatile.Write(ref _lastReturnTicks, now.Ticks);
        health.IsAwaited = false;
    }

    // After a restart, the handshakes of thousands of agents can outlast the grace period. So no node times out until
    // none has returned for half of it. Normally all return within a quarter, which delays nothing.
    private TimeSpan DeemedSeenAt(NodeHealth health) => new(
        Math.Max(health.LastSeenAt.Ticks, Volatile.Read(ref _lastReturnTicks) - (_options.GracePeriod.Ticks / 2)));

    private static DateTimeOffset? HeartbeatOf(Node node) => node.Status.Conditions.Find("Ready")?.LastHeartbeatTime;

    private sealed class NodeHealth
    {
        // Stored as one 64-bit word so that concurrent writes are atomic.
        private long _lastSeenTicks;

        public TimeSpan LastSeenAt
        {
            get => new(Volatile.Read(ref _lastSeenTicks));
            set => Volatile.Write(ref _lastSeenTicks, value.Ticks);
        }

        /// <summary>Whether the node was ready when this term began, and has not reported since.</summary>
        public bool IsAwaited { get; set; }

        public bool IsReady { get; set; }

        public bool IsHealthy { get; set; }

        public bool IsRenewalRequested { get; set; }
    }
}
