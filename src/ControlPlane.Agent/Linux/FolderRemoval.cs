using System.Runtime.InteropServices;
using System.Text;

namespace ControlPlane.Agent.Linux;

/// <summary>
/// Recursively deletes directories written by containers and images. They can contain non-UTF-8 names and nest a
/// thousand levels deep, which <see cref="Directory.Delete(string)"/> cannot handle.
/// </summary>
internal static unsafe partial class FolderRemoval
{
    /// <summary>Deletes a file or a directory tree, if it exists. Does not follow symlinks.</summary>
    /// <exception cref="IOException">An entry could not be deleted.</exception>
    public static void Delete(string path)
    {
        var full = Path.GetFullPath(path);
        var parent = FileCalls.Open(Path.GetDirectoryName(full)!, FileCalls.PathOnly | FileCalls.IsFolder);
        if (parent == -Native.ErrNoSuchFile) return;
        if (parent < 0) throw new IOException($"remove {path}: {FileCalls.ErrorText(parent)}");
        try
        {
            Delete(parent, FileCalls.NameOf(Path.GetFileName(full)));
        }
        finally
        {
            _ = Native.Close(parent);
        }
    }

    /// <summary>Deletes an entry of an open directory, recursively.</summary>
    /// <param name="name">Latin-1. See <see cref="FileCalls"/>.</param>
    public static void Delete(int parent, string name)
    {
        var removed = FileCalls.Remove(parent, name);
        if (removed is 0 or -Native.ErrNoSuchFile) return;
        if (removed != -FileCalls.ErrIsFolder) throw Refused(name, removed);

        // Move non-empty subdirectories up next to the top one, so that paths stay short and only one directory is open
        // at a time.
        var folders = new Stack<string>([name]);
        var prefix = $".removed-{Guid.NewGuid():n}-";
        var moved = 0;
        while (folders.TryPop(out var next))
        {
            var folder = FileCalls.OpenAt(parent, next, FileCalls.IsFolder | FileCalls.NoFollow);
            if (folder < 0) throw Refused(next, folder);
            try
            {
                foreach (var inner in NamesIn(folder))
                {
                    if (FileCalls.Remove(folder, inner) is var result && result != -FileCalls.ErrIsFolder)
                    {
                        if (result is < 0 and not -Native.ErrNoSuchFile) throw Refused(inner, result);
                        continue;
                    }

                    if (FileCalls.Remove(folder, inner, isFolder: true) == 0) continue;
                    var place = prefix + moved++;
                    var renamed = FileCalls.Rename(folder, inner, parent, place);
                    if (renamed < 0) throw Refused(inner, renamed);
                    folders.Push(place);
                }
            }
            finally
            {
                _ = Native.Close(folder);
            }

            var last = FileCalls.Remove(parent, next, isFolder: true);
            if (last < 0) throw Refused(next, last);
        }
    }

    /// <summary>Lists the names in an open directory, in Latin-1.</summary>
    public static List<string> NamesIn(int folder)
    {
        // Use a separate descriptor, since closedir closes it.
        var stream = OpenStream(FileCalls.OpenAt(folder, ".", FileCalls.IsFolder));
        if (stream == 0) throw new IOException($"list a directory: {Marshal.GetLastPInvokeErrorMessage()}");
        var names = new List<string>();

        // struct dirent: d_ino, d_off, d_reclen, d_type, then d_name.
        const int nameOffset = 19;
        while (ReadEntry(stream) is var entry and not 0)
        {
            var name = MemoryMarshal.CreateReadOnlySpanFromNullTerminated((byte*)entry + nameOffset);
            if (!name.SequenceEqual("."u8) && !name.SequenceEqual(".."u8)) names.Add(Encoding.Latin1.GetString(name));
        }

        _ = CloseStream(stream);
        return names;
    }

    private static IOException Refused(string name, int result) => new($"remove {name}: {FileCalls.ErrorText(result)}");

    [LibraryImport("libc", EntryPoint = "fdopendir", SetLastError = true)]
    private static partial nint OpenStream(int descriptor);

    [LibraryImport("libc", EntryPoint = "readdir")]
    private static partial nint ReadEntry(nint stream);

    [LibraryImport("libc", EntryPoint = "closedir")]
    private static partial int CloseStream(nint stream);
}
