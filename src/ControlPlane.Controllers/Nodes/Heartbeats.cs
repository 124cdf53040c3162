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
/// Tracks each node's last heartbeat by this server's clock, so that clock skew on a node cannot mark it dead. A new
/// leader starts with no history and gives every node a full grace period.
/// </summary>
internal sealed class Heartbeats : IController
{
    private readonly ConcurrentDictionary<string, Pulse> _pulses = [];
    private readonly TimeProvider _time;
    private readonly NodeOptions _options;
    private readonly Informer _nodes;

    public Heartbeats(ControllerContext context, NodeOptions options)
    {
        (_time, _options, _nodes) = (context.Time, options, context.Informers.For(Node.Resource));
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
        var lately = world.Now + _options.SweepPeriod - _options.GracePeriod;
        var doubtful = _pulses.Where(pulse => !pulse.Value.IsUntroubled || pulse.Value.HeardAt <= lately)
            .Select(pulse => pulse.Key).Order(StringComparer.Ordinal);
        return NodeLifecycle.Sweep(world, doubtful, _nodes.Cache.Count, _options,
            name => _pulses.GetValueOrDefault(name)?.HeardAt ?? world.Now);
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        _options.Beats?.LeadTo(this);
        await Task.Delay(Timeout.InfiniteTimeSpan, _time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        _options.Beats?.LeadTo(null);
    }

    /// <summary>Accepts a heartbeat in place of Lease renewals (ADR 53).</summary>
    /// <returns>Null if the cluster is small enough for every node to renew its Lease.</returns>
    public BeatAnswer? Hear(NodeBeat beat)
    {
        var leaseSeconds = _nodes.Cache.Count / _options.RenewalsPerSecondMax;
        if (Saturating.Seconds(leaseSeconds) <= _options.GracePeriod / 4) return null;
        var (now, refused) = (_time.GetUtcNow(), new List<int>());
        for (var index = 0; index < beat.Nodes.Count; index++)
        {
            if (_pulses.TryGetValue(beat.Nodes[index], out var pulse)) pulse.HeardAt = now;
            if (pulse is not { IsReady: true, IsLeaseWanted: false }) refused.Add(index);
        }

        return new(beat.SentAt, beat.First, beat.Nodes.Count, refused, leaseSeconds);
    }

    private void OnLease(CacheChange change)
    {
        // If the Lease arrives before its Node, the Node's arrival counts as the heartbeat.
        if (change.Latest.Namespace != NodeLeases.Namespace || !_pulses.TryGetValue(change.Latest.Name, out var pulse))
        {
            return;
        }

        // An agent that claims the node's name touches the Lease and waits to see whether a live agent renews it.
        pulse.IsLeaseWanted = change.New is null
            || (change.Old is not null && change.Old.As<Lease>().Spec == change.New.As<Lease>().Spec);
        if (!pulse.IsLeaseWanted) pulse.HeardAt = _time.GetUtcNow();
    }

    private void OnNode(CacheChange change)
    {
        if (change.New?.As<Node>() is not { } node)
        {
            _pulses.TryRemove(change.Latest.Name, out _);
            return;
        }

        var pulse = _pulses.GetOrAdd(change.New.Name, _ => new() { HeardAt = _time.GetUtcNow() });
        pulse.IsReady = node.IsReady;
        pulse.IsUntroubled = node.IsReady && NodeTaints.IsUntroubled(node);
        // Only the node updates its heartbeat time. Conditions written by this server and labels set by clients do not
        // prove liveness.
        if (change.Old is null || HeartbeatOf(change.Old.As<Node>()) == HeartbeatOf(node)) return;
        pulse.HeardAt = _time.GetUtcNow();
    }

    private static DateTimeOffset? HeartbeatOf(Node node) => node.Status.Conditions.Find("Ready")?.LastHeartbeatTime;

    private sealed class Pulse
    {
        // Stored as one 64-bit word so that concurrent writes are atomic.
        private long _heardAtTicks;

        public DateTimeOffset HeardAt
        {
            get => new(Volatile.Read(ref _heardAtTicks), TimeSpan.Zero);
            set => Volatile.Write(ref _heardAtTicks, value.UtcTicks);
        }

        public bool IsReady { get; set; }

        public bool IsUntroubled { get; set; }

        public bool IsLeaseWanted { get; set; }
    }
}
