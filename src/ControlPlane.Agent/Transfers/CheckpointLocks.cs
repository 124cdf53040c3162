using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Transfers;

/// <summary>
/// Holds a reader's locks on SQLite databases in WAL mode that are too large to compare during a pause. Only their
/// WAL then changes, and no write waits. A backup is correct without them.
/// </summary>
internal sealed class CheckpointLocks : IDisposable
{
    private const long DatabaseBytesMin = 256 << 20;
    private const int DatabaseCountMax = 64;

    private readonly Dictionary<long, SafeFileHandle[]> _byInode = [];

    /// <summary>Does nothing for any other entry.</summary>
    /// <returns>Whether the database is newly locked.</returns>
    public bool TryAdd(VolumeEntry entry)
    {
        if (!entry.IsFile || entry.Status.SizeBytes < DatabaseBytesMin) return false;
        if (_byInode.Count == DatabaseCountMax || _byInode.ContainsKey(entry.Status.Inode)) return false;
        if (SqliteSnapshot.TryBlockCheckpoints(entry.Parent, entry.Name) is not { } files) return false;
        _byInode.Add(entry.Status.Inode, files);
        return true;
    }

    public void Dispose()
    {
        foreach (var file in _byInode.Values.SelectMany(files => files)) file.Dispose();
        _byInode.Clear();
    }
}
