using System.Collections.Concurrent;
using System.Globalization;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Api.Views;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Leases;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.Nodes;

/// <summary>
/// Pings the agents, and taints a node that no server can reach (ADR 140). It counts rounds and reads no clock, so a
/// leader that stalls or whose clock jumps suspects no node.
/// </summary>
internal sealed class SilenceDetector
{
    // With the pause between sweeps, a round takes a second.
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(900);

    // Bounds the leader's load. A larger cluster has longer rounds.
    private const int PingsPerSweepMax = 500;

    private const int MissesMax = 3, RefutationRounds = 2;

    // Longer than an agent's reconnect backoff and the timeout of its stream.
    private const int HoldRounds = 60;

    // More silent nodes than a tenth of the cluster, or than this, indicate a partition or an overloaded leader.
    private const int SuspectsMax = 50;

    private readonly IAgentPings _agents;
    private readonly Informer _nodes;
    private readonly string _term;
    private readonly ConcurrentDictionary<string, bool> _tainted = [], _alive = [];
    private Dictionary<string, Silence> _silences = [];
    private long _sweep, _round, _heldUntil;

    public SilenceDetector(ControllerContext context, IAgentPings agents)
    {
        _agents = agents;
        _nodes = context.Informers.For(Node.Resource);
        _term = $"{context.Random.Next():x}-";
        context.Informers.For(Lease.Resource).OnChange(OnLease);
        _nodes.OnChange(change =>
        {
            if (EarlyReplacement.SilenceOf(change.New?.As<Node>()) is not null) _tainted[change.Latest.Name] = true;
            else _tainted.TryRemove(change.Latest.Name, out _);
        });
        Controller = new(context, "node-silence-controller", Period,
            [Node.Resource, Pod.Resource, Lease.Resource, ReplicaSet.Resource, ReplicationController.Resource], Sweep);
    }

    public SweepController Controller { get; }

    private Plan Sweep(World world)
    {
        var plan = new Plan();
        if (_sweep++ % (1 + (_agents.AgentCount - 1) / PingsPerSweepMax) != 0) return plan;
        var hasOtherNodes = _nodes.Cache.Count > 1;
        var list = world.Get<Lease>(SuspectList.Key.Namespace, SuspectList.Key.Name);
        var alive = _alive.Keys.Where(name => _alive.TryRemove(name, out _)).ToHashSet();

        // In the first round, the results are those of an earlier term.
        var hasResults = ++_round > 1;
        CountMisses(hasOtherNodes && hasResults ? _agents.SilentNodes() : [], alive);
        var suspects = FindSuspects(world);
        Publish(plan, list, suspects);
        foreach (var node in suspects.Where(node => IsConfirmed(node, list))) Taint(plan, node);
        foreach (var name in _tainted.Keys.Order(StringComparer.Ordinal))
        {
            if (world.Get<Node>(null, name) is not { } node) continue;
            var isBack = alive.Contains(name) || hasResults && _agents.ResultOf(name) == PingResult.Responded;
            if (isBack || !hasOtherNodes) NodeLifecycle.Taint(plan, node, [.. OtherTaintsOf(node)]);
            else if (EarlyReplacement.SilenceOf(node) == EarlyReplacement.Unresponsive) Unready(plan, node, world);
        }

        if (hasOtherNodes) _agents.Ping(null);
        return plan;
    }

    private void CountMisses(IEnumerable<string> silent, HashSet<string> alive)
    {
        _silences = silent.Distinct().ToDictionary(name => name, name => _silences.GetValueOrDefault(name) ?? new());
        foreach (var (name, silence) in _silences)
        {
            // A renewal in the first rounds may precede the silence.
            if (++silence.Misses >= MissesMax && alive.Contains(name)) silence.HeldUntil = _round + HoldRounds;
        }
    }

    private List<Node> FindSuspects(World world)
    {
        // A node that is not ready is left to the node controller.
        var silent = _silences.Where(one => one.Value.Misses >= MissesMax).Select(one => one.Key)
            .Order(StringComparer.Ordinal).Select(name => world.Get<Node>(null, name)).OfType<Node>()
            .Where(node => node.IsReady).ToList();
        if (silent.Count == 0) return [];
        var readyCount = world.All<Node>().Where(node => node.IsReady).Take(10 * SuspectsMax).Count();

        // The hold also covers the last nodes to return.
        if (silent.Count > Math.Max(1, readyCount / 10) || readyCount == 1) _heldUntil = _round + HoldRounds;
        return silent.FindAll(node => EarlyReplacement.SilenceOf(node) is null
            && _round > Math.Max(_heldUntil, _silences[node.Metadata.Name].HeldUntil));
    }

    private void Publish(Plan plan, Lease? list, List<Node> suspects)
    {
        var names = suspects.ConvertAll(node => node.Metadata.Name);
        foreach (var (name, silence) in _silences)
        {
            if (!names.Contains(name)) silence.ListedAt = null;
        }

        if (names.Count == 0 && SuspectList.Read(list, SuspectList.Suspects).Nodes.Length == 0) return;
        var patch = SuspectList.PatchOf(SuspectList.Suspects, $"{_term}{_round}", names);
        if (list is not null)
        {
            plan.Patch(list, patch, unconditional: true);
            return;
        }

        var lease = KindJson.ToDocument(
            new Lease { Metadata = new() { Namespace = SuspectList.Key.Namespace, Name = SuspectList.Key.Name } });
        lease["metadata"]!["annotations"] = patch["metadata"]!["annotations"]!.DeepClone();
        plan.Create(Lease.Resource, lease);
    }

    // Once the cache shows a later write of this leader, it has also shown every refutation that preceded that write.
    private bool IsConfirmed(Node node, Lease? list)
    {
        var name = node.Metadata.Name;
        var (stamp, listed) = SuspectList.Read(list, SuspectList.Suspects);
        if (!listed.Contains(name) || !stamp.StartsWith(_term, StringComparison.Ordinal)) return false;
        var listedAt = _silences[name].ListedAt ??= _round;
        return long.Parse(stamp[_term.Length..], CultureInfo.InvariantCulture) >= listedAt + RefutationRounds - 1;
    }

    private void Taint(Plan plan, Node node)
    {
        var isOpen = _agents.ResultOf(node.Metadata.Name) == PingResult.Pending;
        var taint = EarlyReplacement.TaintOf(isOpen ? EarlyReplacement.Unresponsive : EarlyReplacement.Disconnected);
        NodeLifecycle.Taint(plan, node, [.. OtherTaintsOf(node), taint]);
        plan.Event(node, "Warning", "NodeSilent", isOpen
            ? "No server can reach the agent; starting replacements for the node's stateless pods"
            : "The agent has disconnected from all servers; the node gets no new pods until it is back");
    }

    private static IEnumerable<Taint> OtherTaintsOf(Node node) =>
        node.Spec.Taints.Where(taint => taint.Key != EarlyReplacement.TaintKey);

    // This removes the pods from their Services. An agent that returns reports them as ready again.
    private static void Unready(Plan plan, Node node, World world)
    {
        foreach (var pod in world.PodsOnNode(node.Metadata.Name))
        {
            if (pod.IsReady && EarlyReplacement.Applies(pod, world)) NodeLifecycle.MarkNotReady(plan, pod, world.Now);
        }
    }

    private void OnLease(CacheChange change)
    {
        if (change is not { Old: { } old, New: { } latest }) return;
        if (latest.Namespace == NodeLeases.Namespace)
        {
            if (old.As<Lease>().Spec != latest.As<Lease>().Spec) _alive[latest.Name] = true;
        }
        else if (latest.Key == SuspectList.Key)
        {
            var before = SuspectList.Read(old.As<Lease>(), SuspectList.Reachable);
            var (stamp, nodes) = SuspectList.Read(latest.As<Lease>(), SuspectList.Reachable);
            foreach (var node in stamp == before.Stamp ? nodes.Except(before.Nodes) : nodes) _alive[node] = true;
        }
    }

    private sealed class Silence
    {
        public int Misses { get; set; }

        /// <summary>The round in which the cache first showed the node as a suspect.</summary>
        public long? ListedAt { get; set; }

        /// <summary>The round until which the node counts as alive, because it has reached another server.</summary>
        public long HeldUntil { get; set; }
    }
}
