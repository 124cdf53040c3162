using System.Text;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Snapshots;
using ControlPlane.Store.States;
using ControlPlane.Wal.Logs;
using ControlPlane.Wal.Snapshots;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Replica.Offline;

/// <summary>
/// Reads snapshot files, either written by <c>snapshot save</c> or taken from a member's data directory.
/// </summary>
public static class SnapshotFile
{
    // "/registry/batch/jobs/" has four slashes.
    private const int PrefixSlashes = 4;

    /// <summary>Reads and verifies the whole file.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="InvalidDataException">
    /// The file is not a snapshot, or is incomplete or corrupt. The message has the details.
    /// </exception>
    public static SnapshotReport Inspect(string path)
    {
        var (head, point, state, sizeBytes) = Read(path);
        var view = state.View;
        return new SnapshotReport(
            head.ClusterId,
            [.. head.Configuration.Members.Select(member => new PeerAddress(member.Name, member.PeerAddress))],
            head.Configuration.VersionFloor,
            (long)point.Index, (long)point.Term, view.Revision.Value, view.CompactionFloor.Value, view.KeyCount,
            view.Leases.Count(), view.StateHash,
            sizeBytes, Count(view))
        {
            EncryptionKeyId = SnapshotEncryption.CoveredIn(view)
                .Select(secret => EncryptionKey.IdIn(secret.Value.Span)).FirstOrDefault(),
        };
    }

    /// <summary>Returns the snapshot's keys and values. Encrypted values stay encrypted.</summary>
    /// <exception cref="InvalidDataException">See <see cref="Inspect"/>.</exception>
    public static StoreView ViewOf(string path) => Read(path).State.View;

    /// <summary>
    /// Verifies a synced file and renames it to its final name. Durable on return. An existing file is replaced only by
    /// a valid snapshot.
    /// </summary>
    /// <exception cref="IOException">The file cannot be read or renamed.</exception>
    /// <exception cref="InvalidDataException">The file is not a valid snapshot, and was not renamed.</exception>
    public static SnapshotReport VerifyAndRename(string path, string name)
    {
        var report = Inspect(path);
        AtomicFile.Publish(path, name, Durability.PowerLoss);
        return report;
    }

    internal static (ArchiveHeader Head, LogPoint Point, ReplicaState State, long SizeBytes) Read(string path)
    {
        try
        {
            using var reader = SnapshotReader.OpenFile(path);
            var state = SnapshotCodec.Read(reader.Read);
            // The trailer follows the state, and is verified only by reading past it.
            if (reader.Read(new byte[1]) != 0) throw new InvalidDataException("bytes follow the state");
            return (ArchiveHeader.Decode(reader.Info.Configuration), reader.Info.Point, state, reader.FileLength);
        }
        catch (Exception problem) when (problem is DamagedException or InvalidDataException)
        {
            throw new InvalidDataException(
                $"{path} is not a valid snapshot: {(problem as DamagedException)?.Problem ?? problem.Message}",
                problem);
        }
    }

    private static List<PrefixCount> Count(StoreView view)
    {
        var counts = new Dictionary<string, (long Keys, long Bytes)>();
        foreach (var record in view.Range(ReadOnlyMemory<byte>.Empty, null))
        {
            var prefix = PrefixOf(record.Key.Span);
            var (keys, bytes) = counts.GetValueOrDefault(prefix);
            counts[prefix] = (keys + 1, bytes + record.Value.Length);
        }

        return [
            .. counts.Select(count => new PrefixCount(count.Key, count.Value.Keys, count.Value.Bytes))
                .OrderByDescending(count => count.KeyCount).ThenBy(count => count.Prefix, StringComparer.Ordinal)];
    }

    private static string PrefixOf(ReadOnlySpan<byte> key)
    {
        var end = 0;
        var slashes = 0;
        for (var i = 0; i < key.Length && slashes < PrefixSlashes; i++)
        {
            if (key[i] != (byte)'/') continue;
            slashes++;
            end = i + 1;
        }

        return Encoding.UTF8.GetString(key[..end]);
    }
}
