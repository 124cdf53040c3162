using System.Globalization;
using ControlPlane.Raft;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Replica.Disks;
using ControlPlane.Wal.Members;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Replica.Offline;

/// <summary>
/// Creates a single-member cluster from one member's data after a permanent loss of quorum, like etcd's
/// <c>--force-new-cluster</c>.
/// </summary>
public static class ForcedCluster
{
    /// <summary>Replaces the data directory with a new one, and keeps the old one next to it.</summary>
    /// <param name="name">The member name. Must match the name in the directory.</param>
    /// <param name="peerAddress">The peer address, or null to keep the current one.</param>
    /// <exception cref="UnusableDataDirectoryException">
    /// The directory does not belong to that member, is in use, or is corrupt. Nothing was changed.
    /// </exception>
    /// <exception cref="IOException">Writing failed. The old directory is intact.</exception>
    public static ForcedReport Create(
        string dataDirectory, string name, string? peerAddress, DateTimeOffset now, StoreEncryption? keys = null)
    {
        if (!Directory.Exists(dataDirectory))
        {
            throw new UnusableDataDirectoryException(
                $"{dataDirectory} does not exist; specify the data directory of a surviving member");
        }

        try
        {
            return CreateLocked(Path.GetFullPath(dataDirectory), name, peerAddress, now, keys);
        }
        catch (Exception rejected) when (rejected is DirectoryInUseException or DamagedException or StorageFullException
            or StorageFailedException)
        {
            throw new UnusableDataDirectoryException(rejected.Message, rejected);
        }
    }

    private static ForcedReport CreateLocked(
        string path, string name, string? peerAddress, DateTimeOffset now, StoreEncryption? keys)
    {
        using var directoryLock = DirectoryLock.Acquire(path);
        RecoveredState recovered;
        MemberIdentity found;
        var directory = new DiskDirectory(path);
        using (var storage = MemberStorage.Open(directory))
        {
            found = storage.Identity ?? throw new UnusableDataDirectoryException($"{path} holds no member's data");
            if (found.Name != name)
            {
                throw new UnusableDataDirectoryException($"{path} belongs to member '{found.Name}', not to '{name}'");
            }

            recovered = new MemberDisk(storage, keys: keys)
                .Recover(
                    InitialConfigurationFile.Read(directory)
                        ?? Configuration.Of(
                            [new Member(new ReplicaId(found.MemberId), name, peerAddress ?? "127.0.0.1:0")]));
        }

        var state = recovered.State;
        var configuration = recovered.Snapshot.Configuration;
        var last = recovered.Snapshot.Index;
        var term = recovered.Snapshot.Term;
        // Apply uncommitted entries too: a quorum that included this member may have committed them without this member
        // learning of it.
        foreach (var entry in recovered.Entries.Where(entry => entry.Index > recovered.Snapshot.Index))
        {
            state.Apply(entry);
            if (entry.Kind == EntryKind.Configuration) configuration = entry.Configuration!;
            last = entry.Index;
            term = entry.Term;
        }

        var others = configuration.Members.Where(member => member.Id.Value != found.MemberId)
            .Select(member => new PeerAddress(member.Name, member.PeerAddress)).ToList();
        var address = peerAddress ?? PendingAddressOf(directory)
            ?? configuration.Members.FirstOrDefault(member => member.Id.Value == found.MemberId)?.PeerAddress
                ?? "127.0.0.1:0";
        var clusterId = Guid.NewGuid();
        var id = ClusterIdentity.IdOf(clusterId, name);
        var alone = Configuration.Of([new Member(id, name, address)]) with
        {
            VersionFloor = configuration.VersionFloor,
        };
        var revision = state.View.Revision;
        var keyCount = state.View.KeyCount;
        var image = DataDirectoryWriter.ImageOf(state, new SnapshotMetadata(last, term, alone), clusterId);
        var kept = $"{path}.before-{now.UtcDateTime.ToString("yyyyMMdd-HHmmss", CultureInfo.InvariantCulture)}";
        var temporary = path + ".forced";
        if (Directory.Exists(temporary)) Directory.Delete(temporary, recursive: true);
        DataDirectoryWriter.Write(temporary, new MemberIdentity(clusterId, id.Value, name), image, keys);
        Directory.Move(path, kept);
        Directory.Move(temporary, path);
        new DiskDirectory(Path.GetDirectoryName(path)!).Sync();
        return new ForcedReport(
            clusterId, new MemberId(id.Value), address, (long)last.Value, (long)term.Value, revision.Value, keyCount,
            others, kept);
    }

    // Without a quorum, the log lacks the address at which a moved member already runs (ADR 247).
    private static string? PendingAddressOf(DiskDirectory directory) =>
        MovesFile.Read(directory).Own is { IsRecorded: false } move ? move.Address : null;
}

/// <param name="ClusterId">The ID of the new cluster, which rejects members of the old one.</param>
/// <param name="Index">
/// The last retained log entry. Later writes that a quorum committed without this member are lost.
/// </param>
/// <param name="Revision">
/// The last retained revision of the old cluster. The new cluster starts at a higher one.
/// </param>
/// <param name="Others">The other members of the old cluster. None belongs to the new one.</param>
/// <param name="KeptDirectory">The path of the unmodified old data.</param>
public sealed record ForcedReport(
    Guid ClusterId, MemberId Member, string PeerAddress, long Index, long Term, long Revision, long KeyCount,
    IReadOnlyList<PeerAddress> Others, string KeptDirectory);
