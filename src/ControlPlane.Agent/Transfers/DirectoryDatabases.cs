using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Transfers;

/// <summary>The SQLite databases of one directory, while an archive visits its names in ordinal order.</summary>
/// <param name="path">The directory's path in the archive.</param>
/// <param name="staging">See <see cref="StagedFile.Open"/>.</param>
/// <param name="onProgress">May throw to cancel.</param>
internal sealed class DirectoryDatabases(
    int directory, string path, string staging, MissedFiles missed, Action onProgress) : IDisposable
{
    // A snapshot holds descriptors until its last journal is archived, and other names can sort before that.
    private const int OpenSnapshotsMax = 4;

    private readonly Dictionary<string, SqliteSnapshot> _snapshotByName = [];
    private readonly Dictionary<SqliteSnapshot, long> _reservedBytesBySnapshot = [];
    private readonly List<(string Name, SqliteSnapshot Snapshot, List<FileStatus?> Statuses)> _unstaged = [];

    /// <summary>Takes a snapshot if the entry is a database.</summary>
    /// <returns>The names of its journals, which the archive must visit even if its listing lacks them.</returns>
    public IEnumerable<string> Stage(string name)
    {
        if (_reservedBytesBySnapshot.Count > 0) ReleaseArchived();
        if (_snapshotByName.ContainsKey(name) || !SqliteSnapshot.IsDatabase(directory, name)) return [];
        var snapshot = new SqliteSnapshot(directory, name, staging, onProgress);
        var statuses = snapshot.ReadStatuses();
        var sizeBytes = snapshot.Names.Sum(file => FileSyscalls.StatusOf(directory, file)?.AllocatedBytes ?? 0);
        if (_reservedBytesBySnapshot.Count == OpenSnapshotsMax || !StagingBudget.Shared.TryReserve(staging, sizeBytes))
        {
            _unstaged.Add((name, snapshot, statuses));
            return [];
        }

        _reservedBytesBySnapshot[snapshot] = sizeBytes;
        foreach (var file in snapshot.Names) _snapshotByName[file] = snapshot;
        missed.OnSnapshot(snapshot.Names.Select(file => $"{path}/{file}"));
        if (!snapshot.TryTake()) missed.Add($"{path}/{name}", "changed");
        return snapshot.Names.Skip(1);
    }

    /// <summary>Returns whether a name belongs to a snapshot.</summary>
    /// <param name="file">The caller disposes it. Null if the snapshot has no such file.</param>
    public bool TryDetach(string name, out StagedFile? file)
    {
        file = _snapshotByName.Remove(name, out var snapshot) ? snapshot.Detach(name) : null;
        return snapshot is not null;
    }

    /// <summary>Reports each database that was archived without a snapshot, and written meanwhile.</summary>
    public void Finish()
    {
        foreach (var (name, snapshot, statuses) in _unstaged)
        {
            if (statuses.SequenceEqual(snapshot.ReadStatuses())) continue;
            missed.Add($"{path}/{name}", "changed, and the node has no room for a snapshot of it");
        }
    }

    public void Dispose()
    {
        foreach (var snapshot in _snapshotByName.Values.Distinct()) snapshot.Dispose();
        _snapshotByName.Clear();
        ReleaseArchived();
    }

    private void ReleaseArchived()
    {
        foreach (var snapshot in _reservedBytesBySnapshot.Keys.Except(_snapshotByName.Values).ToList())
        {
            StagingBudget.Shared.Adjust(-_reservedBytesBySnapshot[snapshot]);
            _reservedBytesBySnapshot.Remove(snapshot);
        }
    }
}
