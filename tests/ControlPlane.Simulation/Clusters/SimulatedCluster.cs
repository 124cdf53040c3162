using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Membership;
using ControlPlane.Replica;
using ControlPlane.Simulation.Checking;
using ControlPlane.Simulation.Clients;
using ControlPlane.Simulation.Worlds;
using ControlPlane.Wal.Members;

namespace ControlPlane.Simulation.Clusters;

/// <summary>The members, network, clients, watchers and fault injector of one single-threaded, seeded run.</summary>
internal sealed class SimulatedCluster
{
    private const long CalmMicrosecondsMax = 60_000_000;
    private const long PollMicroseconds = 50_000;

    private readonly List<SimulatedMember> _members = [];
    private readonly Dictionary<ReplicaId, SimulatedMember> _byId = [];
    private readonly HashSet<ReplicaId> _removed = [];
    private readonly Guid _clusterId;
    private readonly List<WatchChecker> _watchers = [];
    private readonly Workload _workload;

    /// <param name="keepsLog">True to keep the event log in <see cref="Trace"/>. Does not affect the run.</param>
    public SimulatedCluster(ulong seed, bool keepsLog)
    {
        Random = new SeededRandom(seed);
        Plan = WorldPlan.Generate(Random) with { EvictsEarly = seed % 4 == 0, Hints = PeerHints.ModeOf(seed) };
        Trace = new Trace(Schedule, keepsLog);
        Checkers = new Checkers(this);
        Network = new Network(this);
        Hints = new PeerHints(this, new SeededRandom(~seed));
        Nemesis = new Nemesis(this);
        PeerAddress[] addresses = [
            .. Enumerable.Range(1, Plan.MemberCount).Select(number => new PeerAddress($"s{number}", $"s{number}:1"))];
        _clusterId = ClusterIdentity.IdOf(addresses.Select(address => address.Name));
        foreach (var address in addresses) Add(new SimulatedMember(this, ClusterIdentity.Of(address.Name, addresses)));
        _workload = new Workload(this);
    }

    public SeededRandom Random { get; }

    public WorldPlan Plan { get; }

    public Schedule Schedule { get; } = new();

    public Trace Trace { get; }

    public Checkers Checkers { get; }

    public Network Network { get; }

    public PeerHints Hints { get; }

    public Nemesis Nemesis { get; }

    /// <summary>The members that were not removed.</summary>
    public IReadOnlyList<SimulatedMember> Members => _members;

    /// <summary>
    /// The members in the current leader's configuration that have a host. Empty if there is no leader.
    /// </summary>
    public IReadOnlyList<SimulatedMember> Group
    {
        get
        {
            var leader = _members.Where(member => member.Running?.Core.Node is { Role: Role.Leader, IsReady: true })
                .MaxBy(member => member.Running!.Core.Node.Term);
            return leader is null
                ? []
                : [
                    .. leader.Running!.Core.Node.Configuration.Members.Select(
                        member => Find(member.Id)).OfType<SimulatedMember>()];
        }
    }

    public SimulatedMember? Find(ReplicaId id) => _byId.GetValueOrDefault(id);

    /// <summary>Reads from a member that just had a fault while writing to others, to expose stale reads.</summary>
    public void Probe(SimulatedMember member) => _workload.Probe(member);

    /// <summary>Raises the write load for a while. A member that cannot keep up must reject writes.</summary>
    public void Load(long microseconds) => _workload.Load(microseconds);

    /// <summary>Sends a membership change to this member, regardless of its state.</summary>
    public void ChangeAt(SimulatedMember member) => _workload.ChangeAt(member);

    /// <summary>Starts a newly added member with the committed configuration.</summary>
    public void Join(ReplicaId id, string name)
    {
        var group = _members.Select(member => member.Running?.Committed)
            .FirstOrDefault(committed => committed?.Members.Any(member => member.Id == id) == true);
        if (group is null || _removed.Contains(id) || _byId.ContainsKey(id)) return;
        var member = new SimulatedMember(
            this, new ClusterIdentity(new MemberIdentity(_clusterId, id.Value, name), group));
        Add(member);
        member.Start();
        _watchers[^1].Start();
    }

    /// <summary>Called when a member learns that a configuration is committed.</summary>
    public void OnConfigurationCommitted(Configuration committed)
    {
        foreach (var id in committed.Removed) _removed.Add(id);
        foreach (var member in committed.Members)
        {
            Guarantee.That(
                !committed.Removed.Contains(member.Id), member, static m => $"ids are never used again: {m.Name}");
        }
    }

    /// <summary>Shuts down a member that has learned of its removal.</summary>
    public void Retire(SimulatedMember member)
    {
        if (!_members.Remove(member)) return;
        Trace.EventLog?.Add($"{member.Name} learns that it was removed");
        member.Retire();
    }

    public string NameOf(MemberId? id) =>
        id is { } known ? Find(new ReplicaId(known.Value))?.Name ?? $"{known}" : "no member";

    /// <summary>Returns the current latency of a disk operation on this member.</summary>
    public long DiskDelay(SimulatedMember member)
    {
        var delay = Random.Between(50, Nemesis.DiskMicrosecondsMax) + Math.Max(0, member.HangsUntil - Schedule.Now);
        return member.StalledUntil > Schedule.Now ? delay + Random.Between(0, member.StallMicroseconds) : delay;
    }

    /// <summary>Fails the pending calls of a process that has exited.</summary>
    public void OnProcessExited(SimulatedProcess process) => _workload.OnProcessExited(process);

    /// <summary>
    /// Runs the fault phase, and then a fault-free phase in which the cluster must converge and serve.
    /// </summary>
    /// <exception cref="SimulationFailedException">An invariant was violated, or an exception was thrown.</exception>
    public void Run()
    {
        try
        {
            foreach (var member in _members) member.Start();
            _workload.Start();
            foreach (var watcher in _watchers) watcher.Start();
            Nemesis.Start();
            while (Schedule.Now < Plan.FaultyMicroseconds) Step();
            Nemesis.Stop();
            _workload.Stop();
            Await(IsConverged, "converges");
            Await(() => _workload.AreLeasesOver, "ends leases");
            Await(() => _workload.AreLastPutsCommitted() && IsConverged(), "serves");
            // Writes have stopped. Watchers must receive the last change without a further write.
            Await(
                () =>
                    Group is { Count: > 0 } group
                        && _watchers.All(watcher => watcher.IsCaughtUp || !group.Contains(watcher.Member)),
                "delivers the last change to watchers");
            var view = Group[0].Running!.View;
            _workload.CheckOutcomes(view);
            Checkers.States.RequireModel(view);
            Trace.Count(view.StateHash);
        }
        catch (Exception problem)
        {
            throw new SimulationFailedException(Describe(), problem);
        }
    }

    public string Describe() =>
        $"{Checkers.Describe()}; {_workload.Describe()}; {_watchers.Sum(watcher => watcher.EventCount)} events " +
        $"watched, {_watchers.Sum(watcher => watcher.RelistCount)} lists again; "
        + $"{Schedule.Now / 1_000_000.0:F1} s in {Schedule.StepCount} steps; {Plan}";

    private void Add(SimulatedMember member)
    {
        _members.Add(member);
        _byId.Add(member.Id, member);
        _watchers.Add(new WatchChecker(this, member));
    }

    private void Step() => Guarantee.That(Schedule.TryStep(), "the event queue is never empty");

    private void Await(Func<bool> isReached, string what)
    {
        var deadline = Schedule.Now + CalmMicrosecondsMax;
        while (!isReached())
        {
            Guarantee.That(
                Schedule.Now < deadline,
                $"without faults the cluster {what}: {_workload.DescribeLastPuts()}\n{DescribeMembers()}");
            var glance = Schedule.Now + PollMicroseconds;
            while (Schedule.Now < glance) Step();
        }
    }

    private bool IsConverged()
    {
        SimulatedProcess? first = null;
        var leaderCount = 0;
        foreach (var member in Group)
        {
            if (member.Running is not { } process || process.Core.PendingProposalCount > 0) return false;
            if (process.Core.Node is { Role: Role.Leader, IsReady: true, Configuration.IsJoint: false }) leaderCount++;
            first ??= process;
            if (process.Core.Node.Applied != first.Core.Node.Applied || process.View.Revision != first.View.Revision
                || process.View.StateHash != first.View.StateHash)
            {
                return false;
            }
        }

        return leaderCount == 1;
    }

    private string DescribeMembers() =>
        string.Join('\n', _members.Select(member => member.Running is { Core.Node: var node }
        ? $"{member.Name}: {node.Role} of {node.Configuration.Voters.Length}+{node.Configuration.Learners.Length}, " +
        $"term {node.Term}, log {node.CompactedTo}..{node.LastIndex}, durable {node.Durable}, commit {node.Commit}, " +
        $"applied {node.Applied}, open {member.Running.Core.PendingProposalCount}"
        : $"{member.Name}: down"));
}

/// <summary>A simulation failure, with the context needed to diagnose it.</summary>
internal sealed class SimulationFailedException(string description, Exception inner) : Exception(
    $"{inner.Message}\n{description}", inner);
