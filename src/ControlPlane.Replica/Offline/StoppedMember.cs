using ControlPlane.Replica.Core;
using ControlPlane.Replica.Disks;
using ControlPlane.Wal.Members;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Replica.Offline;

/// <summary>Reads and changes the small files of a member's data directory, for <c>setup</c>.</summary>
public static class StoppedMember
{
    /// <summary>Returns the IDs in the directory, without peers, or null if it is empty or corrupt.</summary>
    public static MemberRecord? ReadIds(string dataDirectory)
    {
        try
        {
            return Directory.Exists(dataDirectory)
                && MemberStorage.ReadIdentity(new DiskDirectory(dataDirectory)) is { } identity
                ? new MemberRecord(identity.ClusterId, new MemberId(identity.MemberId), []) : null;
        }
        catch (DamagedException)
        {
            return null;
        }
    }

    /// <summary>Makes the member announce an address whenever it starts there (ADR 247).</summary>
    /// <param name="seeds">Peer addresses of other members, which may have moved too.</param>
    /// <param name="isRecorded">Whether a quorum has committed the address while the member was stopped.</param>
    /// <exception cref="UnusableDataDirectoryException">The directory is in use or corrupt.</exception>
    public static void RequestMove(
        string dataDirectory, string address, IEnumerable<string> seeds, bool isRecorded, DateTimeOffset now)
    {
        try
        {
            using var directoryLock = DirectoryLock.Acquire(dataDirectory);
            var directory = new DiskDirectory(dataDirectory);
            var moves = MovesFile.Read(directory);

            // The time orders the moves of copies, which know nothing of each other.
            var number = Math.Max(now.ToUnixTimeMilliseconds(), (moves.Own?.Number ?? 0) + 1);
            IncarnationFile.Forget(directory);
            MovesFile.Write(directory, moves with { Own = new OwnMove(address, number, isRecorded, [.. seeds]) });
        }
        catch (Exception rejected) when (rejected is DirectoryInUseException or DamagedException)
        {
            throw new UnusableDataDirectoryException(rejected.Message, rejected);
        }
    }
}
