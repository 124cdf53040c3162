using System.Globalization;
using ControlPlane.Wal.Logs;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Wal.Snapshots;

/// <summary>
/// A member's snapshot files. Keeps the latest two, in case the latest is corrupt. The WAL reaches back to the older
/// one. Thread-safe.
/// </summary>
public sealed class SnapshotStore
{
    /// <summary>The latest snapshot and its predecessor.</summary>
    private const int KeptCount = 2;

    private readonly IStorageDirectory _directory;
    private readonly Lock _gate = new();

    // Snapshots that OpenNewest found corrupt. They do not count as retained, and are deleted with the next snapshot.
    private readonly HashSet<LogPoint> _damaged = [];
    private int _pendingNumber;

    /// <summary>Opens the store and deletes files left by an interrupted writer.</summary>
    public SnapshotStore(IStorageDirectory directory)
    {
        _directory = directory;
        foreach (var name in directory.List())
        {
            if (name.StartsWith("snapshot-", StringComparison.Ordinal)
                && name.EndsWith(".new", StringComparison.Ordinal))
            {
                directory.Delete(name);
            }
        }
    }

    /// <summary>The snapshots according to their file names, newest first. The contents are not verified.</summary>
    public IReadOnlyList<LogPoint> Points
    {
        get
        {
            lock (_gate)
            {
                return [.. _directory.List()
                    .Select(name => TryParse(name, out var point) ? point : (LogPoint?)null)
                    .OfType<LogPoint>()
                    .OrderByDescending(point => point.Index).ThenByDescending(point => point.Term)];
            }
        }
    }

    /// <summary>Opens the latest intact snapshot, after reading all of it once to verify it.</summary>
    /// <param name="damage">The errors of newer, corrupt snapshots, to report to the operator.</param>
    /// <returns>Null if there is none.</returns>
    public SnapshotReader? OpenNewest(out IReadOnlyList<DamagedException> damage)
    {
        var damaged = new List<DamagedException>();
        damage = damaged;
        foreach (var point in Points)
        {
            try
            {
                using (var check = Open(point)) check.Verify();
                return Open(point);
            }
            catch (DamagedException exception)
            {
                damaged.Add(exception);
                lock (_gate) _damaged.Add(point);
            }
        }

        return null;
    }

    /// <summary>Opens a snapshot. Chunks are verified as they are read.</summary>
    /// <exception cref="DamagedException">The header is corrupt or has another index or term.</exception>
    /// <exception cref="IOException">The snapshot does not exist, or was deleted.</exception>
    public SnapshotReader Open(LogPoint point)
    {
        var name = NameOf(point);
        var path = Path.Combine(_directory.Path, name);
        var file = _directory.Open(name);
        try
        {
            var reader = new SnapshotReader(file, path);
            return reader.Info.Point == point
                ? reader
                : throw SnapshotFormat.Damaged(path, 16, $"the file holds the snapshot of {reader.Info.Point}");
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Starts writing a snapshot of this member's state.</summary>
    /// <exception cref="StorageFullException">The disk is full.</exception>
    public SnapshotWriter Create(SnapshotInfo info) => new(this, Pending(), info);

    /// <summary>Starts receiving a snapshot from a peer.</summary>
    /// <exception cref="StorageFullException">The disk is full.</exception>
    public SnapshotReceiver Receive() => new(this, Pending());

    /// <summary>Renames a finished file to its final name and deletes obsolete snapshots.</summary>
    internal void Commit(PendingFile file, SnapshotInfo info)
    {
        lock (_gate)
        {
            file.Commit(NameOf(info.Point));
            _damaged.Remove(info.Point);
            try
            {
                // Keep the latest two by index, not by arrival: a snapshot that arrives late may be older than existing
                // ones.
                var kept = Points.Where(point => !_damaged.Contains(point)).Take(KeptCount).ToList();
                foreach (var point in Points.Except(kept)) _directory.Delete(NameOf(point));
                _damaged.Clear();
            }
            catch (IOException exception)
            {
                throw new StorageFailedException($"remove old snapshots in {_directory.Path}", exception);
            }
        }
    }

    private PendingFile Pending()
    {
        lock (_gate) return new PendingFile(_directory, $"snapshot-{++_pendingNumber}.new");
    }

    private static string NameOf(LogPoint point) => $"snapshot-{point.Index:x16}-{point.Term:x16}.snap";

    private static bool TryParse(string name, out LogPoint point)
    {
        point = default;
        const int length = 9 + 16 + 1 + 16 + 5;
        if (name.Length != length || !name.StartsWith("snapshot-", StringComparison.Ordinal)
            || !name.EndsWith(".snap", StringComparison.Ordinal))
        {
            return false;
        }

        if (!TryHex(name.AsSpan(9, 16), out var index) || !TryHex(name.AsSpan(26, 16), out var term)) return false;
        point = new LogPoint(index, term);
        return NameOf(point) == name;
    }

    private static bool TryHex(ReadOnlySpan<char> text, out ulong value) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out value);
}
