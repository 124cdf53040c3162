using System.Text;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Quantities;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Results;

/// <summary>Walks the files that a task has written. Follows no symlink.</summary>
internal static class ResultFiles
{
    // Python's, which is left out at any depth.
    private const string ByteCode = "__pycache__";

    // Each file counts at least this much, which also bounds the inodes.
    private const long EntryBytes = 4096;

    // Below the limits of an archive.
    private const int DepthMax = 250, PathBytesMax = 3_900;

    private const int NamesMax = 5;

    public static long SizeOf(string directory) =>
        Math.Max(DiskUsage.Of(directory), DiskUsage.EntriesOf(directory) * EntryBytes) + EntryBytes;

    /// <summary>Returns whether a top-level entry of the task's directory is kept. It is also <c>HOME</c>.</summary>
    public static bool IsKept(string name) => !name.StartsWith('.') && name != ByteCode;

    /// <summary>Removes what is never kept of a task's directory, including overlayfs's whiteouts.</summary>
    public static void RemoveUnkept(string changes) => Remove(changes, (path, status) =>
        status.Type == FileSyscalls.CharacterDevice || !IsKept(path.Split('/')[0])
        || Path.GetFileName(path) == ByteCode);

    /// <summary>Keeps the newest files that fit.</summary>
    /// <returns>
    /// A list of the removed files for the user, or null, and whether each has a newer one that was kept and differs
    /// only in its numbers, as <c>step-900.pt</c> does from <c>step-100.pt</c>.
    /// </returns>
    public static (string? Removed, bool IsComplete) Trim(string changes, long capacityBytes)
    {
        var entries = new List<(string Path, FileStatus Status)>();
        Remove(changes, (path, status) =>
        {
            entries.Add((path, status));
            return false;
        });

        // Directories come first, since files need them.
        var excess = new Dictionary<string, long>();
        var keptSeries = new HashSet<string>();
        var isComplete = true;
        var ordered = entries.OrderByDescending(
            one => one.Status.Type == FileStatus.DirectoryType ? (long.MaxValue, 0) : one.Status.Modified);
        foreach (var (path, status) in ordered)
        {
            var bytes = Math.Max(EntryBytes, status.AllocatedBytes);
            var canBeArchived = path.Length < PathBytesMax && path.AsSpan().Count('/') < DepthMax;
            var series = string.Concat(path.Where(character => !char.IsAsciiDigit(character)));
            if (canBeArchived && bytes <= capacityBytes)
            {
                capacityBytes -= bytes;
                keptSeries.Add(series);
                continue;
            }

            excess[path] = bytes;
            isComplete &= keptSeries.Contains(series);
        }

        if (excess.Count > 0) Remove(changes, (path, _) => excess.ContainsKey(path));
        return (Describe(excess), isComplete);
    }

    /// <summary>Removes and returns the note on the files that were not kept, or returns null.</summary>
    public static string? RemoveNote(string changes)
    {
        const int noteBytesMax = 4096;
        var file = new FileInfo(Path.Combine(changes, TaskResult.NoteFile));
        if (file is not { Exists: true, LinkTarget: null, Length: > 0 and <= noteBytesMax }) return null;
        var note = File.ReadAllText(file.FullName);
        file.Delete();
        return note;
    }

    /// <summary>Names the largest files of a task that keeps none, or returns null.</summary>
    public static string? DescribeAll(string output, string changes)
    {
        var files = new Dictionary<string, long>();
        foreach (var directory in (string[])[changes, output])
        {
            Remove(directory, (path, status) =>
            {
                var isWanted = directory == output || IsKept(path.Split('/')[0]);
                if (isWanted && status.Type == FileStatus.RegularType) files[path] = status.AllocatedBytes;
                return false;
            });
        }

        return Describe(files);
    }

    /// <summary>Makes a directory durable. syncfs would wait for other pods' writes too.</summary>
    public static void Sync(string directory) =>
        Sync(FileSyscalls.Open(directory, FileSyscalls.DirectoryOnly), isDirectory: true, depth: 0);

    private static void Sync(int descriptor, bool isDirectory, int depth)
    {
        if (descriptor < 0) return;
        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        if (isDirectory && depth <= DepthMax)
        {
            foreach (var name in RecursiveDelete.NamesIn(descriptor))
            {
                var type = FileSyscalls.StatusOf(descriptor, name)?.Type;
                if (type is not (FileStatus.RegularType or FileStatus.DirectoryType)) continue;
                var inner = FileSyscalls.OpenAt(descriptor, name, Native.OpenReadOnly | FileSyscalls.NoFollow);
                Sync(inner, type == FileStatus.DirectoryType, depth + 1);
            }
        }

        RandomAccess.FlushToDisk(handle);
    }

    private static string? Describe(Dictionary<string, long> files)
    {
        if (files.Count == 0) return null;
        var names = files.OrderByDescending(file => file.Value).Take(NamesMax)
            .Select(file => Excerpt.Of(Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(file.Key)), 100));
        var more = files.Count > NamesMax ? $" and {files.Count - NamesMax} more" : "";
        return $"{string.Join(", ", names)}{more} ({ByteSize.Format(files.Values.Sum())})";
    }

    // Visits parents first, with relative paths in Latin-1. A directory that only had removed entries goes too.
    private static void Remove(string directory, Func<string, FileStatus, bool> isUnwanted)
    {
        Visit(FileSyscalls.Open(directory, FileSyscalls.DirectoryOnly), "", depth: 0);

        bool Visit(int parent, string prefix, int depth)
        {
            if (parent < 0) return false;
            using var owned = new SafeFileHandle(parent, ownsHandle: true);
            var names = depth > DepthMax ? [] : RecursiveDelete.NamesIn(parent);
            var removedCount = 0;
            foreach (var name in names)
            {
                if (FileSyscalls.StatusOf(parent, name) is not { IsMountPoint: false } status) continue;
                var isRemoved = isUnwanted(prefix + name, status);
                if (!isRemoved && status.Type == FileStatus.DirectoryType)
                {
                    var inner = FileSyscalls.OpenAt(parent, name, FileSyscalls.DirectoryOnly | FileSyscalls.NoFollow);
                    isRemoved = Visit(inner, $"{prefix}{name}/", depth + 1);
                }

                if (!isRemoved) continue;
                RecursiveDelete.Delete(parent, name);
                removedCount++;
            }

            return removedCount > 0 && removedCount == names.Count;
        }
    }
}
