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

    private const string IncompleteMarker = ".incomplete";

    // Each file counts at least this much, which also bounds the inodes.
    private const long EntryBytes = 4096;

    // Below the limit of an archive.
    private const int DepthMax = 250;

    private const int NamesMax = 5;

    public static long SizeOf(string directory) =>
        Math.Max(DiskUsage.Of(directory), DiskUsage.EntriesOf(directory) * EntryBytes) + EntryBytes;

    /// <summary>Removes what is no file of the task: Python's bytecode, and overlayfs's whiteouts.</summary>
    public static void RemoveUnkept(string changes) => Remove(changes,
        (path, status) => status.Type == FileSyscalls.CharacterDevice || Path.GetFileName(path) == ByteCode);

    /// <summary>Returns whether release 0.7 has dropped files of a run for which it had no newer ones.</summary>
    public static bool IsIncomplete(string changes) =>
        File.Exists(Path.Combine(changes, IncompleteMarker)) && File.Exists(Path.Combine(changes, TaskResult.NoteFile));

    /// <summary>Returns the top-level entries of the changes that belong into an archive.</summary>
    public static List<string> NamesToArchive(List<string> names) => names.FindAll(
        name => name != ByteCode && !(name == IncompleteMarker && names.Contains(TaskResult.NoteFile)));

    /// <summary>Removes and returns the note on the files that release 0.7 has dropped, or returns null.</summary>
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
                if (status.Type == FileStatus.RegularType) files[path] = status.AllocatedBytes;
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
