using System.Text;
using ControlPlane.Agent.Linux;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Transfers;

/// <summary>The files that one archive lacks, or has in a state that they never had. Paths are in Latin-1.</summary>
internal sealed class MissedFiles
{
    private const int ExamplesMax = 3, PathLengthMax = 100;

    private readonly (long Seconds, int Nanoseconds) _started = Now();
    private readonly List<long> _archivedInodes = [];
    private readonly List<string> _examples = [];
    private readonly HashSet<string> _snapshotPaths = [];

    // Those of the archived files that were written after the start.
    private readonly HashSet<FileStatus> _archivedStates = [];
    private readonly Dictionary<long, string> _vanishedByInode = [];
    private long _count;

    /// <summary>Limits the files that the archive keeps open in case they are deleted.</summary>
    public DescriptorBudget Budget { get; init; } = DescriptorBudget.Shared;

    /// <summary>Whether the writers could not be paused, or not for long enough.</summary>
    public bool HasMissedPause { get; set; }

    /// <summary>A clause that names the first few, or null if there are none.</summary>
    public string? Summary => _count == 0 ? null
        : string.Join(", ", _examples) + (_count > ExamplesMax ? $", and {_count - ExamplesMax} more changed" : "");

    public void OnArchived(FileStatus status)
    {
        _archivedInodes.Add(status.Inode);
        if (IsWritten(status)) _archivedStates.Add(status with { AllocatedBytes = 0 });
    }

    /// <summary>Records the files of a SQLite database, whose later commits are not taken for a compaction.</summary>
    public void OnSnapshot(IEnumerable<string> paths) => _snapshotPaths.UnionWith(paths);

    /// <summary>Records an entry that was gone when its turn came. <see cref="AddMoved"/> judges it.</summary>
    /// <param name="inode">0 if it is unknown.</param>
    public void OnVanished(string path, long inode = 0) => _vanishedByInode.TryAdd(inode, path);

    /// <param name="change">Follows the path, as in "shrank".</param>
    public void Add(string path, string change)
    {
        if (_count++ >= ExamplesMax) return;
        _examples.Add($"{Excerpt.Of(Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(path)), PathLengthMax)} {change}");
    }

    /// <summary>
    /// Adds what is older than the archive and is not in it: it has moved from a directory that had not been read to
    /// one that had. Also adds a vanished entry if a write that the archive lacks may have its data, as after a
    /// compaction. Call it after the last entry.
    /// </summary>
    /// <param name="onEntry">May throw to cancel.</param>
    public void AddMoved(int directory, int depthMax, Action onEntry)
    {
        _archivedInodes.Sort();
        var hasNewData = false;
        Visit(directory, ".", depth: 0);
        var lost = _vanishedByInode.FirstOrDefault(entry => _archivedInodes.BinarySearch(entry.Key) < 0).Value;
        if (hasNewData && lost is not null) Add(lost, "vanished");

        void Visit(int parent, string path, int depth)
        {
            foreach (var name in RecursiveDelete.NamesIn(parent))
            {
                onEntry();
                if (FileSyscalls.StatusOf(parent, name) is not { IsMountPoint: false } status) continue;
                var isNew = status.Created.CompareTo(_started) >= 0;
                hasNewData |= IsWritten(status) && !_archivedStates.Contains(status with { AllocatedBytes = 0 })
                    && !_snapshotPaths.Contains($"{path}/{name}");
                if (!isNew && _archivedInodes.BinarySearch(status.Inode) < 0)
                {
                    Add($"{path}/{name}", "moved");
                    continue;
                }

                if (status.Type != FileStatus.DirectoryType || depth >= depthMax) continue;
                var inner = FileSyscalls.OpenAt(parent, name, FileSyscalls.DirectoryOnly | FileSyscalls.NoFollow);
                if (inner < 0) continue;
                using var owned = new SafeFileHandle(inner, ownsHandle: true);
                Visit(inner, $"{path}/{name}", depth + 1);
            }
        }
    }

    private bool IsWritten(FileStatus status) => status is { Type: FileStatus.RegularType, SizeBytes: > 0 }
        && (status.Created.CompareTo(_started) >= 0 || status.Modified.CompareTo(_started) >= 0);

    private static (long Seconds, int Nanoseconds) Now()
    {
        var now = TimeProvider.System.GetUtcNow();
        return (now.ToUnixTimeSeconds(), (int)(now.UtcTicks % TimeSpan.TicksPerSecond * TimeSpan.NanosecondsPerTick));
    }
}
