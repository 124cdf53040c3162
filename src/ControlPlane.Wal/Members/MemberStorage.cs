using ControlPlane.Wal.Logs;
using ControlPlane.Wal.Snapshots;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Wal.Members;

/// <summary>
/// A member's on-disk state: identity, WAL and snapshots. They are opened together and checked for consistency.
/// </summary>
public sealed class MemberStorage : IDisposable
{
    private readonly IStorageDirectory _directory;

    private MemberStorage(
        IStorageDirectory directory, MemberIdentity? identity, WriteAheadLog log, SnapshotStore snapshots)
    {
        _directory = directory;
        Identity = identity;
        Log = log;
        Snapshots = snapshots;
    }

    /// <summary>The member's identity. Null in a new directory until <see cref="SetIdentity"/> is called.</summary>
    public MemberIdentity? Identity { get; private set; }

    public WriteAheadLog Log { get; }

    public SnapshotStore Snapshots { get; }

    /// <summary>The latest intact snapshot at the time of opening, or null if there was none.</summary>
    public SnapshotInfo? Snapshot { get; private set; }

    /// <summary>
    /// Errors for newer snapshots that are corrupt. The member recovers from an older snapshot and the WAL, but should
    /// report them.
    /// </summary>
    public IReadOnlyList<DamagedException> SnapshotDamage { get; private set; } = [];

    /// <summary>Opens the existing state, or creates an empty one.</summary>
    /// <exception cref="DamagedException">Acknowledged data is missing or corrupt.</exception>
    /// <exception cref="StorageFailedException">Reading or repairing failed.</exception>
    public static MemberStorage Open(IStorageDirectory directory, LogOptions? options = null)
    {
        var identity = IdentityFile.Read(directory);
        // The identity is written after the WAL is created. A member with an identity but no WAL has lost its votes and
        // entries, and must not vote again (Raft §5.2).
        if (identity is not null && !directory.List().Any(name => SegmentNames.TryParse(name, out _)))
        {
            throw new DamagedException(
                Path.Combine(directory.Path, IdentityFile.FileName), 0,
                $"this is the directory of member {identity.Name}, but its log is gone", LogAdvice.Repair);
        }

        var log = WriteAheadLog.Open(directory, options);
        try
        {
            var storage = new MemberStorage(directory, identity, log, new SnapshotStore(directory));
            storage.ReconcileWithSnapshot();
            return storage;
        }
        catch
        {
            log.Dispose();
            throw;
        }
    }

    /// <summary>Persists the identity of the member that owns this directory. Durable on return.</summary>
    /// <exception cref="InvalidOperationException">The directory belongs to another member.</exception>
    public void SetIdentity(MemberIdentity identity)
    {
        if (Identity == identity) return;
        // The only allowed change is adding a disk ID to an identity that has none.
        if (Identity is not null && Identity != identity with { DiskId = 0 })
        {
            throw new InvalidOperationException($"{_directory.Path} belongs to {Identity}, not to {identity}");
        }

        IdentityFile.Write(_directory, identity);
        Identity = identity;
    }

    /// <summary>Gives the directory another disk ID, so that every peer rejects it. Durable on return.</summary>
    public void ReplaceDiskId(ulong diskId)
    {
        var identity = Identity! with { DiskId = diskId };
        IdentityFile.Write(_directory, identity);
        Identity = identity;
    }

    /// <summary>Reads a directory's identity without opening its log. Null if it has none.</summary>
    /// <exception cref="DamagedException">The file is corrupt.</exception>
    public static MemberIdentity? ReadIdentity(IStorageDirectory directory) => IdentityFile.Read(directory);

    public void Dispose() => Log.Dispose();

    /// <summary>
    /// Makes the WAL continue from the latest snapshot, in case a crash happened between writing the two.
    /// </summary>
    private void ReconcileWithSnapshot()
    {
        using var newest = Snapshots.OpenNewest(out var damage);
        SnapshotDamage = damage;
        Snapshot = newest?.Info;
        var point = Snapshot?.Point ?? LogPoint.Zero;
        if (point.Index < Log.Base.Index)
        {
            throw damage.Count > 0 ? damage[0] : new DamagedException(
                _directory.Path, 0, $"the log begins after entry {Log.Base}, but the newest snapshot ends at {point}",
                LogAdvice.Repair);
        }

        // If the terms differ, the process crashed after saving a snapshot from the leader but before resetting the WAL
        // to it.
        if (Log.TermAt(point.Index) == point.Term) return;
        var state = Log.HardState;
        Log.Reset(
            point,
            state with
            {
                Term = Math.Max(state.Term, point.Term),
                Commit = Math.Max(state.Commit, point.Index),
                Vote = state.Term >= point.Term ? state.Vote : 0,
            });
    }
}
