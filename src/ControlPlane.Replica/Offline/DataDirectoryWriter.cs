using ControlPlane.Raft.Entries;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Disks;
using ControlPlane.Store;
using ControlPlane.Wal.Logs;
using ControlPlane.Wal.Members;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Replica.Offline;

/// <summary>
/// Creates a member's data directory from a state. Writes to a temporary directory and renames it, so that the result
/// is atomic across a crash.
/// </summary>
internal static class DataDirectoryWriter
{
    // At 100,000 writes per second, a cluster needs 115 days for this many revisions. A JSON number can represent about
    // 4,500 such steps.
    private const long RevisionStep = 1_000_000_000_000;

    /// <summary>
    /// Returns the initial state of the new cluster: without the old members' sessions, and with a bumped revision.
    /// </summary>
    /// <remarks>
    /// Clients of the old cluster may have seen revisions that this state lacks. If those were reused, a resumed watch
    /// would mistake new changes for old ones. The revision is therefore raised by one to two
    /// <see cref="RevisionStep"/>s, and history starts there. The amount is derived from the cluster ID, so that all
    /// members agree and a second restore, of any backup, gets a different revision.
    /// </remarks>
    public static ReplicaImage ImageOf(ReplicaState state, SnapshotMetadata mark, Guid clusterId)
    {
        var step = RevisionStep + (long)(BitConverter.ToUInt64(clusterId.ToByteArray()) % RevisionStep);
        state.BeginHistoryAt(new Revision(checked(state.View.Revision.Value + step)));
        return state.CaptureImage(mark) with { Sessions = new SessionTable() };
    }

    /// <param name="keys">Null writes the values as they are, which keeps those of a snapshot encrypted.</param>
    public static void Write(string path, MemberIdentity identity, ReplicaImage image, StoreEncryption? keys = null)
    {
        path = Path.GetFullPath(path).TrimEnd(Path.DirectorySeparatorChar);
        var temporary = path + ".new";
        if (Directory.Exists(temporary)) Directory.Delete(temporary, recursive: true);
        Fill(temporary, identity with { DiskId = (ulong)Random.Shared.NextInt64(1, long.MaxValue) }, image, keys);
        if (Directory.Exists(path)) Directory.Delete(path);
        Directory.Move(temporary, path);
        new DiskDirectory(Path.GetDirectoryName(path)!).Sync();
    }

    private static void Fill(string path, MemberIdentity identity, ReplicaImage image, StoreEncryption? keys)
    {
        var directory = new DiskDirectory(path);
        using var storage = MemberStorage.Open(directory);
        new MemberDisk(storage, keys: keys).Save(image);
        var point = new LogPoint(image.Mark.Index.Value, image.Mark.Term.Value);
        storage.Log.Reset(point, new Wal.Logs.HardState(point.Term, 0, point.Index));
        storage.Log.Sync();
        InitialConfigurationFile.Write(directory, image.Mark.Configuration);
        storage.SetIdentity(identity);
    }
}
