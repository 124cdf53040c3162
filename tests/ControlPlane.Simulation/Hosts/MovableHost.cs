using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Raft.Messages;
using ControlPlane.Raft.Steps;
using ControlPlane.Replica;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Messages;
using ControlPlane.Store.States;

namespace ControlPlane.Simulation.Hosts;

/// <summary>The content of a host's disk. Immutable, so that a copy or a revert is an assignment.</summary>
internal sealed record HostDisk(HardState HardState, IReadOnlyList<Entry> Log, KnownMoves Moves);

/// <summary>A host with an address, which runs the real replica core. Several can have one member ID.</summary>
internal sealed class MovableHost(HostWorld world, ReplicaId id, string address, HostDisk disk) : IReplicaIO
{
    public const int ElectionTicks = 10;

    private readonly List<ReplicaInput> _inbox = [];
    private Configuration _newest = world.Initial;

    public ReplicaId Id => id;

    public string Address { get; set; } = address;

    public HostDisk Disk { get; set; } = disk;

    /// <summary>Null while the host is off.</summary>
    public ReplicaCore? Core { get; private set; }

    public AddressBook Book { get; private set; } = new(KnownMoves.None);

    /// <summary>The last index that the world has compared with the other hosts' logs.</summary>
    public int CheckedCount { get; set; }

    public void Start()
    {
        if (Core is not null) return;
        var raft = new RaftOptions
        {
            Self = id,
            Seed = world.Random.Next(),
            ElectionTicks = ElectionTicks,
            CachedBytesMax = long.MaxValue,
        };
        var empty = new SnapshotMetadata(LogIndex.Zero, Term.Zero, world.Initial);
        var node = new RaftNode(raft, Disk.HardState, empty, Disk.Log);
        Book = new AddressBook(Disk.Moves);
        var options = ReplicaCoreOptions.Default with { ElectionTicks = ElectionTicks, Addresses = Book };
        var state = new ReplicaState(new StoreState(StoreState.DefaultHistoryBytesMax), new SessionTable());
        CheckedCount = 0;
        Core = new ReplicaCore(options, node, state, world.NextNumber(), this);
    }

    public void Stop()
    {
        Core = null;
        _inbox.Clear();
    }

    /// <summary>Does what <c>setup --node-ip</c> does, without its checks.</summary>
    public void Move(string address, long number, params string[] seeds)
    {
        Stop();
        Address = address;
        Disk = Disk with { Moves = Disk.Moves with { Own = new OwnMove(address, number, false, [.. seeds]) } };
        Start();
    }

    public void Post(ReplicaInput input)
    {
        if (Core is not null) _inbox.Add(input);
    }

    /// <summary>Runs one iteration with a tick, and then what the real host's transport does.</summary>
    public void Tick()
    {
        if (Core is null) return;
        List<ReplicaInput> inputs = [.. _inbox, ReplicaInput.Tick.One];
        _inbox.Clear();
        Core.RunIteration(inputs);
        Disk = Disk with { Moves = Book.Moves };
        if (Book.Progress is { } progress && world.Random.NextBool(0.3))
        {
            foreach (var target in progress.Targets) world.Announce(this, target, progress.Announcement);
        }

        if (Book.IsHeld || !world.Random.NextBool(0.3)) return;
        foreach (var peer in _newest.Members.Where(one => one.Id != id)) Send(new PeerMessage.Ping(id, peer.Id));
    }

    public void Persist(LogWrite write)
    {
        var kept = write.Entries is [var first, ..] ? Disk.Log.Take((int)first.Index.Value - 1) : Disk.Log;
        Disk = Disk with { HardState = write.HardState ?? Disk.HardState, Log = [.. kept, .. write.Entries] };
        _inbox.Add(new ReplicaInput.Durable(write.Number));
    }

    public void Send(PeerMessage message) =>
        world.Send(this, Book.AddressOf(_newest.Members.First(one => one.Id == message.To)), message);

    public void OnConfigurationChanged(Configuration newest, Configuration committed) => _newest = newest;

    public bool TryDeferFlush() => false;

    public PeerHint HintOf(ReplicaId peer) => PeerHint.None;

    public void LoadEntries(EntryLoad load) => Assert.Fail("nothing is evicted");

    public void SendSnapshot(InstallSnapshot message) => Assert.Fail("nothing is compacted");

    public void SaveSnapshot(ReplicaImage image) => Assert.Fail("a run is shorter than the snapshot interval");

    public void CompactLog(LogIndex newBase) => Assert.Fail("nothing is compacted");

    public void Publish(StoreView view)
    {
    }

    public void Publish(Leadership leadership)
    {
    }

    public void Publish(IReadOnlyList<MemberStatus> members)
    {
    }
}
