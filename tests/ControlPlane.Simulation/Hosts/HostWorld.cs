using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Messages;
using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.Simulation.Hosts;

/// <summary>
/// Hosts on a network that delivers by address, with delays and cut links. After each tick it checks that no term has
/// two leaders, and that no committed entry changes.
/// </summary>
internal sealed class HostWorld
{
    private const int CalmTicksMax = 3_000;

    private readonly PriorityQueue<Action, (long Tick, ulong Order)> _inFlight = new();
    private readonly Dictionary<Term, MovableHost> _leaders = [];
    private readonly List<Entry> _committed = [];
    private ulong _lastNumber;
    private long _nowTick;

    public HostWorld(ulong seed, int memberCount)
    {
        Random = new SeededRandom(seed);
        Initial = Configuration.Of(Enumerable.Range(1, memberCount)
            .Select(number => new Member(new ReplicaId((ulong)number), $"s{number}", NewAddress())));
        var empty = new HostDisk(HardState.Initial, [], KnownMoves.None);
        Hosts = [.. Initial.Members.Select(member => new MovableHost(this, member.Id, member.PeerAddress, empty))];
        Hosts.ForEach(host => host.Start());
    }

    public SeededRandom Random { get; }

    public Configuration Initial { get; }

    public List<MovableHost> Hosts { get; }

    public HashSet<(MovableHost From, MovableHost To)> Cut { get; } = [];

    public MovableHost? Leader =>
        Hosts.Where(host => host.Core?.Node.IsReady == true).MaxBy(host => host.Core!.Node.Term);

    public ulong NextNumber() => ++_lastNumber;

    public string NewAddress() => $"h{NextNumber()}:7000";

    public void Run(int ticks)
    {
        for (var tick = 0; tick < ticks; tick++) Tick();
    }

    /// <summary>Runs until these hosts have one leader, which has committed a new entry on all of them.</summary>
    public void Converge(IReadOnlyList<MovableHost> hosts)
    {
        var wanted = _committed.Count + 1;
        Until(() => hosts.All(host => host is { Book.Progress: null } && host.CheckedCount >= wanted), "convergence");
        var recorded = Leader!.Core!.Node.Configuration.Members.Select(member => member.PeerAddress);
        Assert.Equal(hosts.OrderBy(host => host.Id).Select(host => host.Address), recorded);
    }

    public void Until(Func<bool> isReached, string what)
    {
        for (var tick = 0; !isReached(); tick++)
        {
            if (tick == CalmTicksMax) Assert.Fail($"no {what}:\n{string.Join('\n', Hosts.Select(Describe))}");
            Tick();
        }
    }

    public void Send(MovableHost from, string address, PeerMessage message)
    {
        var source = from.Address;
        Deliver(from, address, to =>
        {
            if (to.Id == message.To) to.Post(new ReplicaInput.FromPeer(message) { Address = source });
        });
    }

    public void Announce(MovableHost from, string address, MoveAnnouncement move)
    {
        var process = from.Core;
        Deliver(from, address, to =>
        {
            if (to.Id != from.Id) to.Post(new ReplicaInput.MoveAnnounced(move, response => Respond(to, response!)));
        });

        // The response uses the connection of the announcement, which ends with its process.
        void Respond(MovableHost responder, MoveResponse response) => Deliver(responder, move.Address, to =>
        {
            var decoded = MoveCodec.DecodeResponse(MoveCodec.Encode(response));
            if (to.Core == process) to.Post(new ReplicaInput.MoveResponded(decoded));
        });
    }

    private static string Describe(MovableHost host) => host.Core?.Node is not { } node
        ? $"{host.Id} at {host.Address}: off"
        : $"{host.Id} at {host.Address}: {node.Role}, term {node.Term}, log {node.LastIndex}, commit {node.Commit}, "
            + $"held {host.Book.IsHeld}, lost {node.HasLostEntries}, routes {string.Join(' ', host.Book.Routes)}, "
            + $"unconfirmed {string.Join(' ', host.Book.Progress?.Unconfirmed ?? [])}";

    // The receiver is the process that has the address when the message is sent, as with a connection.
    private void Deliver(MovableHost from, string address, Action<MovableHost> arrive)
    {
        if (Hosts.Find(host => host.Address == address) is not { Core: { } process } to) return;
        var delay = Random.NextBool(0.02) ? Random.Below(30) : Random.Below(2);
        _inFlight.Enqueue(Arrive, (_nowTick + delay, NextNumber()));

        void Arrive()
        {
            if (to.Core == process && !Cut.Contains((from, to))) arrive(to);
        }
    }

    private void Tick()
    {
        _nowTick++;
        while (_inFlight.TryPeek(out _, out var due) && due.Tick <= _nowTick) _inFlight.Dequeue()();
        foreach (var host in Hosts)
        {
            if (host.Core?.Node.Role == Role.Leader && Random.NextBool(0.2)) Propose(host);
            host.Tick();
            if (host.Core is { Node: var node }) Check(host, node);
        }
    }

    private void Propose(MovableHost host)
    {
        var put = new Operation.Put("k"u8.ToArray(), BitConverter.GetBytes(NextNumber()), LeaseId.None);
        host.Post(new ReplicaInput.Propose(CommandCodec.Encode(new Transaction([], [put], [])), _ => { }));
    }

    private void Check(MovableHost host, RaftNode node)
    {
        if (node.Role == Role.Leader && _leaders.GetValueOrDefault(node.Term, host) != host)
        {
            Assert.Fail($"term {node.Term} has two leaders: {Describe(host)} and {Describe(_leaders[node.Term])}");
        }

        if (node.Role == Role.Leader) _leaders[node.Term] = host;
        for (; host.CheckedCount < (int)node.Applied.Value; host.CheckedCount++)
        {
            var entry = host.Disk.Log[host.CheckedCount];
            if (host.CheckedCount == _committed.Count) _committed.Add(entry);
            if (_committed[host.CheckedCount] != entry) Assert.Fail($"entry {entry.Index} changed: {Describe(host)}");
        }
    }
}
