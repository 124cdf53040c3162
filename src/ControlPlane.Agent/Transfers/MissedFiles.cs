using System.Text;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Documents;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Transfers;

/// <summary>The files that one archive lacks, or has in a state that they never had. Paths are in Latin-1.</summary>
internal sealed class MissedFiles
{
    private const int ExamplesMax = 3, PathLengthMax = 100;

    private readonly (long Seconds, int Nanoseconds) _started = Now();
    private readonly List<long> _archivedInodes = [];
    private readonly List<string> _examples = [];
    private long _count;
    private string? _firstVanished;

    /// <summary>A clause that names the first few, or null if there are none.</summary>
    public string? Summary => _count == 0 ? null
        : string.Join(", ", _examples) + (_count > ExamplesMax ? $", and {_count - ExamplesMax} more changed" : "");

    public void OnArchived(long inode) => _archivedInodes.Add(inode);

    /// <summary>Records a listed entry that was gone when its turn came. <see cref="AddMoved"/> judges it.</summary>
    public void OnVanished(string path) => _firstVanished ??= path;

    /// <param name="change">Follows the path, as in "shrank".</param>
    public void Add(string path, string change)
    {
        if (_count++ >= ExamplesMax) return;
        _examples.Add($"{Excerpt.Of(Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(path)), PathLengthMax)} {change}");
    }

    /// <summary>
    /// Adds what is older than the archive and is not in it: it has moved from a directory that had not been read to
    /// one that had. Also adds a deletion if a file that was written meanwhile may have its data, as after a
    /// compaction. Call it after the last entry.
    /// </summary>
    /// <param name="onEntry">May throw to cancel.</param>
    public void AddMoved(int directory, int depthMax, Action onEntry)
    {
        _archivedInodes.Sort();
        var hasNewData = false;
        Visit(directory, ".", depth: 0);
        if (hasNewData && _firstVanished is not null) Add(_firstVanished, "vanished");

        void Visit(int parent, string path, int depth)
        {
            foreach (var name in RecursiveDelete.NamesIn(parent))
            {
                onEntry();
                if (FileSyscalls.StatusOf(parent, name) is not { IsMountPoint: false } status) continue;
                var isNew = status.Created.CompareTo(_started) >= 0;
                var isWritten = isNew || status.Modified.CompareTo(_started) >= 0;
                hasNewData |= isWritten && status is { Type: FileStatus.RegularType, SizeBytes: > 0 };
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

    private static (long Seconds, int Nanoseconds) Now()
    {
        var now = TimeProvider.System.GetUtcNow();
        return (now.ToUnixTimeSeconds(), (int)(now.UtcTicks % TimeSpan.TicksPerSecond * TimeSpan.NanosecondsPerTick));
    }
}
