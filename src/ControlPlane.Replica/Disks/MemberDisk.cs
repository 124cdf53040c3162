using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Raft.Steps;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Snapshots;
using ControlPlane.Store.States;
using ControlPlane.Wal.Logs;
using ControlPlane.Wal.Members;
using ControlPlane.Wal.Snapshots;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Replica.Disks;

/// <summary>
/// Adapts the Raft core's types to the WAL and snapshot store: writes, snapshots and recovery. Synchronous. The host
/// calls it from the disk thread, and the simulator from its own.
/// </summary>
/// <param name="historyBytesMax">The history size limit of the states that it creates.</param>
/// <param name="keys">If null, nothing is encrypted, and encrypted data cannot be read.</param>
internal sealed class MemberDisk(
    MemberStorage storage, long historyBytesMax = StoreState.DefaultHistoryBytesMax, StoreEncryption? keys = null)
{
    private const long ReadSizeBytesMax = 4 << 20;

    public DiskEncryption Encryption { get; } = new(keys ?? new());

    /// <summary>Recovers a member's state from disk.</summary>
    /// <param name="initial">The initial configuration of a new cluster.</param>
    /// <param name="keptEntries">
    /// The number of entries to load from before the snapshot, for followers that lag slightly. The WAL may reach back
    /// further, to the older snapshot.
    /// </param>
    /// <param name="keptBytes">The size limit for those entries.</param>
    /// <exception cref="InvalidDataException">The checksums match, but this binary cannot decode the data.</exception>
    public RecoveredState Recover(Configuration initial, long keptEntries = 0, long keptBytes = 0)
    {
        var (mark, state) = RecoverSnapshot()
            ?? (
                new SnapshotMetadata(LogIndex.Zero, Term.Zero, initial),
                new ReplicaState(new StoreState(historyBytesMax), new SessionTable()));
        Encryption.Observe(mark.Configuration);
        var log = storage.Log;
        // Configurations are looked up only for entries after the snapshot, so the one at the log's base is never used.
        var start = log.PointBefore(mark.Index.Value, keptEntries, keptBytes);
        var logBase = new SnapshotMetadata(new LogIndex(start.Index), new Term(start.Term), mark.Configuration);
        var entries = new List<Entry>();
        for (var next = start.Index + 1; next <= log.Last.Index;)
        {
            foreach (var entry in log.Read(next, log.Last.Index + 1, ReadSizeBytesMax))
            {
                entries.Add(Decode(entry));
                Encryption.Observe(entries[^1].Configuration);
                next = entry.Index + 1;
            }
        }

        var hardState = new Raft.HardState(
            new Term(log.HardState.Term), log.HardState.Vote == 0 ? null : new ReplicaId(log.HardState.Vote));
        return new RecoveredState(hardState, mark, logBase, entries, state);
    }

    /// <summary>Reads applied entries, or reports why it cannot and returns none. Thread-safe.</summary>
    public IReadOnlyList<Entry> Load(EntryLoad load, Action<Exception> onFailure)
    {
        try
        {
            var from = load.From.Value;
            return [.. storage.Log.Read(from, from + (ulong)load.Count, long.MaxValue).Select(Decode)];
        }
        catch (ArgumentOutOfRangeException)
        {
            // Compacted since the request, or purged by a key rotation. A snapshot covers them.
            return [];
        }
        catch (Exception problem) when (problem is IOException or DamagedException or InvalidDataException
            or UnusableDataDirectoryException)
        {
            onFailure(problem);
            return [];
        }
    }

    /// <summary>Appends to the WAL without syncing.</summary>
    public void Write(LogWrite write)
    {
        Wal.Logs.HardState? hardState = write.HardState is { } changed
            ? new Wal.Logs.HardState(changed.Term.Value, changed.Vote?.Value ?? 0, storage.Log.HardState.Commit)
            : null;
        if (write.Install is { } install)
        {
            var mark = install.Message.Snapshot;
            Encryption.Observe(mark.Configuration);
            var state = hardState ?? storage.Log.HardState;
            storage.Log.Reset(PointOf(mark), state with { Commit = Math.Max(state.Commit, mark.Index.Value) });
            hardState = null;
        }

        if (hardState is null && write.Entries.Count == 0) return;
        var entries = new LogEntry[write.Entries.Count];
        for (var i = 0; i < entries.Length; i++)
        {
            var entry = write.Entries[i];
            entries[i] = new LogEntry(
                entry.Index.Value, entry.Term.Value, (byte)entry.Kind,
                Encryption.Seal(entry, EntryCodec.EncodePayload(entry)));
        }

        storage.Log.Append(hardState, entries);
    }

    public void Sync() => storage.Log.Sync();

    /// <summary>Writes a durable snapshot and returns its size in bytes. Thread-safe.</summary>
    public long Save(ReplicaImage image)
    {
        using var writer = storage.Snapshots.Create(
            new SnapshotInfo(PointOf(image.Mark), EntryCodec.Encode(image.Mark.Configuration)));
        long sizeBytes = 0;
        SnapshotCodec.Write(image, bytes =>
        {
            writer.Write(bytes);
            sizeBytes += bytes.Length;
        }, keys);
        writer.Complete();
        return sizeBytes;
    }

    public void Compact(LogIndex newBase) => storage.Log.Compact(newBase.Value);

    /// <summary>Opens a durable snapshot for sending.</summary>
    /// <exception cref="IOException">A newer snapshot has replaced it.</exception>
    public SnapshotReader OpenSnapshot(SnapshotMetadata mark) => storage.Snapshots.Open(PointOf(mark));

    public SnapshotReceiver ReceiveSnapshot() => storage.Snapshots.Receive();

    /// <summary>
    /// Decodes a snapshot received from a peer and commits it to the snapshot store. Thread-safe. On failure, the
    /// existing snapshots are unchanged.
    /// </summary>
    /// <exception cref="InvalidDataException">
    /// The snapshot does not match <paramref name="mark"/>, or this binary cannot read it.
    /// </exception>
    /// <exception cref="DamagedException">The snapshot is incomplete or corrupt.</exception>
    public ReplicaState CommitReceivedSnapshot(SnapshotReceiver received, SnapshotMetadata mark) =>
        received.Complete(reader =>
    {
        if (reader.Info.Point != PointOf(mark))
        {
            throw new InvalidDataException(
                $"the snapshot at {reader.Info.Point} was announced as {mark.Term}/{mark.Index}");
        }

        try
        {
            return ReadState(reader, mark);
        }
        catch (UnusableDataDirectoryException missingKey)
        {
            throw new InvalidDataException(missingKey.Message, missingKey);
        }
    });

    private Entry Decode(LogEntry entry) => EntryCodec.DecodePayload(
        new Term(entry.Term), new LogIndex(entry.Index), entry.Kind, Encryption.Open(entry.Index, entry.Payload));

    private (SnapshotMetadata, ReplicaState)? RecoverSnapshot()
    {
        if (storage.Snapshot is not { } info) return null;
        var mark = new SnapshotMetadata(
            new LogIndex(info.Point.Index), new Term(info.Point.Term),
            EntryCodec.DecodeConfiguration(info.Configuration));
        using var reader = OpenSnapshot(mark);
        return (mark, ReadState(reader, mark));
    }

    private ReplicaState ReadState(SnapshotReader reader, SnapshotMetadata mark)
    {
        var state = SnapshotCodec.Read(
            reader.Read, historyBytesMax, secret => Encryption.Open(secret, mark.Configuration));
        // The trailer follows the state, and is verified only by reading past it.
        return reader.Read(stackalloc byte[1]) == 0 ? state : throw new InvalidDataException("bytes follow the state");
    }

    private static LogPoint PointOf(SnapshotMetadata mark) => new(mark.Index.Value, mark.Term.Value);
}

/// <summary>The state that a member recovers from disk at startup.</summary>
internal sealed record RecoveredState(
    Raft.HardState HardState, SnapshotMetadata Snapshot, SnapshotMetadata LogBase, IReadOnlyList<Entry> Entries,
    ReplicaState State)
{
    public RaftNode ToNode(RaftOptions options) => new(options, HardState, Snapshot, Entries, LogBase);
}
