using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Membership;
using ControlPlane.Raft.Messages;
using ControlPlane.Raft.Steps;
using ControlPlane.Replica;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Disks;
using ControlPlane.Replica.Messages;
using ControlPlane.Replica.Peers;
using ControlPlane.Simulation.Checking;
using ControlPlane.Simulation.Worlds;
using ControlPlane.Store;
using ControlPlane.Store.States;
using ControlPlane.Wal.Snapshots;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Simulation.Clusters;

/// <summary>
/// A member's volatile state, which a crash discards: the replica core and its I/O on the simulated disk and network.
/// </summary>
internal sealed class SimulatedProcess : IReplicaIO
{
    private readonly SimulatedCluster _cluster;
    private readonly SimulatedMember _member;
    private readonly MemberDisk _disk;
    private readonly LogWriter _writer;
    private readonly PartialSnapshotCache _partialSnapshots;
    private LogIndex _lastWritten;

    public SimulatedProcess(
        SimulatedCluster cluster, SimulatedMember member, MemberDisk disk, ClusterIdentity identity, ulong incarnation)
    {
        _cluster = cluster;
        _member = member;
        _disk = disk;
        _writer = new LogWriter(cluster, member, this, disk);
        _partialSnapshots = new PartialSnapshotCache(disk);
        var plan = cluster.Plan;
        var remembered = disk.Recover(identity.Initial, (long)plan.KeptEntries, keptBytes: 1 << 20);
        var node = remembered.ToNode(new RaftOptions
        {
            Self = member.Id,
            Seed = cluster.Random.Next(),
            ElectionTicks = SimulatedMember.ElectionTicks,
            SlowPeerTicks = SimulatedMember.SlowPeerTicks,
            AppendSizeBytesMax = plan.AppendSizeBytesMax,
            WindowMessagesMax = plan.WindowMessagesMax,
            WindowBytesMax = plan.WindowBytesMax,
            UncommittedBytesMax = BudgetChecker.UncommittedBytesMax,
            CachedBytesMax = plan.EvictsEarly ? cluster.Random.Pick([0, 300, 2_000]) : long.MaxValue,
        });
        var options = ReplicaCoreOptions.Default with
        {
            ElectionTicks = SimulatedMember.ElectionTicks,
            RequestTicks = 40,
            ResendTicks = 8,
            SnapshotEntries = plan.SnapshotEntries,
            KeptEntries = plan.KeptEntries,
            TicksPerSecond = 1_000_000 / SimulatedMember.TickMicroseconds,
            LeaseCheckpointTicks = 15,
            CompareTicks = 20,
            HistoryTicks = plan.HistoryTicks,
            LeaseGraceTicks = 2 * SimulatedMember.ElectionTicks,
        };
        Archive = plan.EvictsEarly ? new SimulatedArchive(cluster, member) : null;
        View = remembered.State.View;
        _lastWritten = node.LastIndex;
        CheckedCommit = node.Commit;
        CheckedConfiguration = node.Configuration;
        Core = new ReplicaCore(options, node, remembered.State, incarnation, this);
    }

    public ReplicaCore Core { get; }

    public SimulatedArchive? Archive { get; }

    public StoreView View { get; private set; }

    /// <summary>The committed configuration as known to this member. Determines which members may connect.</summary>
    public Configuration? Committed { get; private set; }

    public bool IsAlive => _member.Running == this;

    /// <summary>The ticks since this process started.</summary>
    public long Ticks { get; private set; }

    /// <summary>The tick of the last message processed from each peer.</summary>
    public Dictionary<ReplicaId, long> LastContactTick { get; } = [];

    /// <summary>The last tick at which each peer's hint was <see cref="PeerHint.Acknowledging"/>.</summary>
    public Dictionary<ReplicaId, long> LastAcknowledgingTick { get; } = [];

    /// <summary>The tick at which this process became leader. Meaningful only while it is the leader.</summary>
    public long LedSinceTick { get; private set; }

    /// <summary>The checkers' progress for this process.</summary>
    public LogIndex CheckedCommit { get; set; }

    /// <inheritdoc cref="CheckedCommit"/>
    public Configuration CheckedConfiguration { get; set; }

    /// <inheritdoc cref="CheckedCommit"/>
    public Term CheckedTerm { get; set; }

    /// <inheritdoc cref="CheckedCommit"/>
    public Revision CheckedRevision { get; set; }

    /// <summary>
    /// The revision of the snapshot that the state was restored from. Earlier changes are not available.
    /// </summary>
    public Revision RestoredRevision { get; set; }

    /// <summary>The number of views that were published.</summary>
    public int PublishedCount { get; private set; }

    /// <inheritdoc cref="LogWriter.PendingBytes"/>
    public long PendingBytes => _writer.PendingBytes;

    /// <summary>The last term in which this process replaced log entries.</summary>
    public Term ReplacedInTerm { get; private set; }

    /// <summary>The size of the largest entry that this process has written.</summary>
    public long LargestEntryBytes { get; private set; }

    /// <summary>
    /// The checkers' record of the current leader, and of the unsynced bytes when this process began to follow it.
    /// </summary>
    public (ReplicaId? Leader, Term Term, long PendingBytes) CheckedLeader { get; set; }

    /// <summary>The number of messages sent since the last tick.</summary>
    public int SentSinceTick { get; private set; }

    public void OnStarted() => _cluster.Checkers.States.OnStarted(_member, this);

    /// <summary>Called before an iteration processes these inputs.</summary>
    public void BeforeIteration(IReadOnlyList<ReplicaInput> inputs, bool isTick)
    {
        if (isTick)
        {
            Ticks++;
            SentSinceTick = 0;
            Archive?.Tick(View);
        }

        // Repeated, because a snapshot replaces the state.
        if (Archive is not null) Core.State.SetHistoryChunkCapacity(3);
        if (Core.Node.Role != Role.Leader) LedSinceTick = Ticks;
        foreach (var input in inputs)
        {
            if (input is ReplicaInput.FromPeer(var message)) LastContactTick[message.From] = Ticks;
        }
    }

    public void Persist(LogWrite write)
    {
        _cluster.Checkers.Logs.Written(_member, write);
        if (write.Install is { } install) RestoredRevision = install.State.View.Revision;
        foreach (var entry in write.Entries) LargestEntryBytes = Math.Max(LargestEntryBytes, entry.SizeBytes);
        if (write.Install is not null || (write.Entries is [var first, ..] && first.Index <= _lastWritten))
        {
            ReplacedInTerm = Core.Node.Term;
        }

        _lastWritten = Core.Node.LastIndex;
        _member.Durable.Written(write);
        _writer.Write(write);
    }

    public void LoadEntries(EntryLoad load) => _member.After(this, _cluster.Random.Between(0, 5_000), () =>
    {
        var fails = !_cluster.Nemesis.IsCalm && _cluster.Random.NextBool(0.02);
        var entries = fails ? [] : _disk.Load(load, problem => Guarantee.That(
            _member.Directory.IsCorrupt, $"{_member.Name} reads its intact log: {problem.Message}"));
        _member.Post(new ReplicaInput.EntriesLoaded(load, entries));
    });

    public bool TryDeferFlush()
    {
        if (!_cluster.Plan.HasBusyMembers || _cluster.Random.NextBool(0.5)) return false;
        if (_cluster.Random.NextBool(0.9))
        {
            _member.After(
                this, _cluster.Random.Between(0, 20_000), () => _member.Post(ReplicaInput.FlushProposals.One));
        }

        return true;
    }

    public void Send(PeerMessage message)
    {
        SentSinceTick++;
        if (message is PeerMessage.Consensus(var consensus)) Check(consensus);
        _cluster.Network.Send(message);
    }

    public PeerHint HintOf(ReplicaId peer)
    {
        var hint = _cluster.Hints.Of(_member, peer);
        if (hint == PeerHint.Acknowledging) LastAcknowledgingTick[peer] = Ticks;
        return hint;
    }

    public void SendSnapshot(InstallSnapshot message)
    {
        SnapshotFile? file = null;
        try
        {
            using var reader = _disk.OpenSnapshot(message.Snapshot);
            var bytes = new byte[reader.FileLength];
            Guarantee.That(reader.ReadFile(0, bytes) == bytes.Length, "a snapshot is as long as its file");
            file = new SnapshotFile(SnapshotFingerprint.Of(reader), bytes);
        }
        catch (Exception gone) when (gone is IOException or DamagedException)
        {
            // The snapshot was replaced or is corrupt. The next attempt sends the current one.
            file = null;
        }

        _cluster.Network.SendSnapshot(message, file, this, isDelivered =>
        {
            if (IsAlive) _member.Post(new ReplicaInput.SnapshotSent(message.To, isDelivered));
        });
    }

    /// <summary>Returns true if the snapshot was stored and posted to the core.</summary>
    /// <param name="cutAt">
    /// The offset at which the connection breaks. Received bytes are kept for the next attempt.
    /// </param>
    public bool TryReceive(byte[] encoded, SnapshotFile file, int cutAt)
    {
        var isReceived = false;
        _member.Guard(() =>
        {
            var message = (InstallSnapshot)((PeerMessage.Consensus)PeerCodec.Decode(encoded)).Message;
            // Disposing deletes an incomplete snapshot, but a process that crashes here deletes nothing.
            SnapshotReceiver? receiver = null;
            try
            {
                receiver = _partialSnapshots.ResumeOrStart(file.Label);
                var known = (int)receiver.Received;
                if (cutAt > known)
                {
                    Guarantee.That(
                        receiver.TryWrite(known, file.Bytes.AsSpan(known..cutAt)),
                        "a snapshot resumes where it stopped");
                }

                if (receiver.Received < file.Bytes.Length)
                {
                    _partialSnapshots.Retain(file.Label, receiver);
                    return;
                }

                // Record it before completing, because a crash during completion may already leave it on disk.
                _member.Durable.Received(message.Snapshot);
                _member.Post(
                    new ReplicaInput.SnapshotReceived(
                        new ReceivedSnapshot(message, _disk.CommitReceivedSnapshot(receiver, message.Snapshot))));
                receiver.Dispose();
                isReceived = true;
            }
            catch (Exception rejection) when (rejection is IOException or DamagedException or StorageFullException
                or InvalidDataException)
            {
                receiver?.Dispose();
                // The transfer was interrupted, or the disk is full.
                _cluster.Trace.EventLog?.Add(
                    $"{_member.Name} rejects the snapshot at {message.Snapshot.Index}: {rejection.Message}");
            }
        });
        return isReceived;
    }

    public void SaveSnapshot(ReplicaImage image) => _member.After(this, _cluster.DiskDelay(_member), () =>
    {
        try
        {
            _member.Post(new ReplicaInput.SnapshotSaved(image.Mark, _disk.Save(image)));
        }
        catch (StorageFullException)
        {
            Guarantee.That(
                _member.Directory.IsFull || _member.Directory.HasFailed, $"{_member.Name} has space for a snapshot");
            _member.Post(new ReplicaInput.SnapshotNotSaved());
        }
    });

    public void CompactLog(LogIndex newBase) => _writer.Compact(newBase);

    public void Publish(StoreView view)
    {
        View = view;
        PublishedCount++;
        // The core's constructor publishes before the process is initialized.
        if (Core is not null) _cluster.Checkers.States.Published(_member, this);
    }

    public void Publish(Leadership leadership) => _cluster.Trace.EventLog?.Add(
        $"{_member.Name}: term {leadership.Term}, " +
        (leadership.IsLeader ? "leads" : $"led by {_cluster.NameOf(leadership.Leader)}") +
        (leadership.IsReady ? ", ready" : ""));

    public void OnConfigurationChanged(Configuration newest, Configuration committed)
    {
        Committed = committed;
        _cluster.OnConfigurationCommitted(committed);
        // Like the host, stop a removed member.
        if (committed.Removed.Contains(_member.Id)) _cluster.Schedule.After(0, () => _cluster.Retire(_member));
    }

    public void Publish(IReadOnlyList<MemberStatus> members) =>
        Guarantee.That(members.Count > 0, "a member knows its members");

    private void Check(Message message)
    {
        switch (message)
        {
            case VoteResponse { Granted: true } vote:
                _cluster.Checkers.Elections.Voted(_member, vote);
                break;
            case VoteRequest request:
                _cluster.Checkers.Elections.Campaigned(_member, request);
                break;
            case AppendAccepted accepted:
                _cluster.Checkers.Logs.Accepted(_member, this, accepted);
                break;
        }
    }
}
