using ControlPlane.Agent.Linux;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Transfers;

/// <summary>
/// The SQLite databases that are written during a backup whose pause has failed. A reader's locks then replace the
/// pause (ADR 248). Paths are those of the archive.
/// </summary>
/// <param name="onProgress">May throw to cancel.</param>
internal sealed class BusyDatabases(StagingArea staging, Action onProgress) : IDisposable
{
    // Each holds up to ten descriptors.
    private const int DatabaseCountMax = 64;

    private readonly List<Database> _found = [];
    private readonly List<Database> _prepared = [];
    private readonly HashSet<string> _files = [];
    private readonly HashSet<string> _directories = [];
    private long _reservedBytes;

    /// <summary>Whether the snapshots are of one moment. Null until <see cref="Take"/>.</summary>
    public bool? AreWhole { get; private set; }

    /// <param name="entry">A SQLite database.</param>
    public void AddIfWritten(VolumeEntry entry, DateTimeOffset since)
    {
        if (_found.Count == DatabaseCountMax) return;
        var path = entry.Path[..entry.Path.LastIndexOf('/')];
        var directory = VolumeArchiver.Own(FileSyscalls.OpenAt(entry.Parent, ".", FileSyscalls.PathOnly), path);
        var snapshot = new SqliteSnapshot((int)directory.DangerousGetHandle(), entry.Name, staging.Root, onProgress);
        var isWritten = snapshot.ReadStatuses().Exists(status => status?.Modified.Seconds >= since.ToUnixTimeSeconds());
        if (isWritten) _found.Add(new Database(directory, path, snapshot));
        else directory.Dispose();
    }

    /// <summary>Does the long copies, in place of the staged ones. Leaves out a database that has no room.</summary>
    public void Prepare()
    {
        foreach (var database in _found)
        {
            var paths = database.Snapshot.Names.Select(database.PathOf).ToList();
            foreach (var path in paths) staging.Remove(path);
            var parent = (int)database.Directory.DangerousGetHandle();
            var bytes = database.Snapshot.Names.Sum(name => FileSyscalls.StatusOf(parent, name)?.AllocatedBytes ?? 0);
            if (!staging.Budget.TryReserve(staging.Root, bytes)) continue;
            _reservedBytes += bytes;
            if (!database.Snapshot.TryPrepare()) continue;
            _prepared.Add(database);
            _files.UnionWith(paths);
            _directories.Add(database.DirectoryPath);
        }
    }

    /// <summary>Returns whether a path is that of a prepared database or of one of its journals.</summary>
    public bool HasFile(string path) => _files.Contains(path);

    /// <summary>Returns whether commits change an entry. They create and delete journals in the directory.</summary>
    public bool Changes(string path) => _files.Contains(path) || _directories.Contains(path);

    /// <param name="readOtherBytes">Returns the current size of another file that only grows.</param>
    /// <returns>Its size at the moment of the snapshots.</returns>
    public long Take(Func<long> readOtherBytes)
    {
        var snapshots = _prepared.ConvertAll(database => database.Snapshot);
        var otherBytes = snapshots.Count == 0 ? readOtherBytes()
            : SqliteSnapshot.TryTakeTogether(snapshots, readOtherBytes);
        AreWhole = otherBytes is not null;
        return otherBytes ?? readOtherBytes();
    }

    /// <param name="isDirectoryByPath">The volume's other entries. Gets the files that are added.</param>
    public void AddTo(AmendableArchive archive, Dictionary<string, bool> isDirectoryByPath, byte[] buffer)
    {
        foreach (var database in _prepared.Where(one => isDirectoryByPath.GetValueOrDefault(one.DirectoryPath)))
        {
            foreach (var name in database.Snapshot.Names)
            {
                var path = database.PathOf(name);
                using var file = database.Snapshot.Detach(name);
                if (file is null || !isDirectoryByPath.TryAdd(path, false)) continue;
                Add(archive, path, file, buffer);
            }
        }
    }

    public void Dispose()
    {
        foreach (var database in _found)
        {
            database.Snapshot.Dispose();
            database.Directory.Dispose();
        }

        staging.Budget.Adjust(-_reservedBytes);
    }

    private static void Add(AmendableArchive archive, string path, StagedFile file, byte[] buffer)
    {
        var original = (int)file.Original.DangerousGetHandle();
        var status = FileSyscalls.StatusOf(original, "", out var changedAt) ?? throw VolumeArchiver.Unreadable(path);
        var sizeBytes = RandomAccess.GetLength(file.Copy);
        var header = VolumeArchiver.HeaderOf(original, path, status) with { SizeBytes = sizeBytes };
        VolumeArchiver.Reopen(original, ref header, buffer).Dispose();
        var version = new EntryVersion(status.Type, status.Inode, sizeBytes, changedAt);
        archive.Add(header, file.Copy, version, isSettled: false, hasLinks: false);
    }

    private sealed record Database(SafeFileHandle Directory, string DirectoryPath, SqliteSnapshot Snapshot)
    {
        public string PathOf(string name) => $"{DirectoryPath}/{name}";
    }
}
