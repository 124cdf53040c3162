using System.Runtime.InteropServices;
using System.Text;

namespace ControlPlane.Agent.Linux;

/// <summary>Removes folders that containers and images filled. Their names may hold any byte, and they may lie a
/// thousand deep, which <see cref="Directory.Delete(string)"/> does not survive.</summary>
internal static unsafe partial class FolderRemoval
{
    /// <summary>Removes a folder with all in it, or a file. Nothing happens when it is not there. Links are removed and
    /// not followed.</summary>
    /// <exception cref="IOException">Something could not be removed.</exception>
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

    /// <summary>The same for a name in an open folder.</summary>
    /// <param name="name">Latin-1, see <see cref="FileCalls"/>.</param>
    public static void Delete(int parent, string name)
    {
        var removed = FileCalls.Remove(parent, name);
        if (removed is 0 or -Native.ErrNoSuchFile) return;
        if (removed != -FileCalls.ErrIsFolder) throw Refused(name, removed);

        // A folder that is not empty moves up beside the first one: so no path grows long, and one folder is open at a
        // time.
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

    /// <summary>The names in an open folder, in Latin-1.</summary>
    public static List<string> NamesIn(int folder)
    {
        // A descriptor of its own: closing the stream closes it.
        var stream = OpenStream(FileCalls.OpenAt(folder, ".", FileCalls.IsFolder));
        if (stream == 0) throw new IOException($"list a folder: {Marshal.GetLastPInvokeErrorMessage()}");
        var names = new List<string>();

        // struct dirent: number, offset, length, type, then the name.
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
