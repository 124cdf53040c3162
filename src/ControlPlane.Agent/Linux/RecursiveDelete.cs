using System.Runtime.InteropServices;
using System.Text;

namespace ControlPlane.Agent.Linux;

/// <summary>
/// Recursively deletes directories written by containers and images. They can contain non-UTF-8 names and nest a
/// thousand levels deep, which <see cref="Directory.Delete(string)"/> cannot handle.
/// </summary>
internal static unsafe partial class RecursiveDelete
{
    // Bounds the stack, and the number of directories that are open at a time.
    private const int DepthMax = 32;

    private const int ErrNotEmpty = 39;

    /// <summary>Deletes a file or a directory tree, if it exists. Enters no symlink or mount below it.</summary>
    /// <exception cref="IOException">An entry could not be deleted.</exception>
    public static void Delete(string path)
    {
        var full = Path.GetFullPath(path);
        var parent = FileSyscalls.Open(
            Path.GetDirectoryName(full)!, FileSyscalls.PathOnly | FileSyscalls.DirectoryOnly);
        if (parent == -Native.ErrNoSuchFile) return;
        if (parent < 0) throw new IOException($"remove {path}: {FileSyscalls.ErrorMessage(parent)}");
        try
        {
            Delete(parent, FileSyscalls.NameOf(Path.GetFileName(full)));
        }
        finally
        {
            _ = Native.Close(parent);
        }
    }

    /// <summary>Deletes an entry of an open directory, recursively.</summary>
    /// <param name="name">Latin-1. See <see cref="FileSyscalls"/>.</param>
    public static void Delete(int parent, string name)
    {
        var removed = FileSyscalls.Remove(parent, name);
        if (removed is 0 or -Native.ErrNoSuchFile) return;
        if (removed != -FileSyscalls.ErrIsDirectory) throw Failure(name, removed);

        var top = FileSyscalls.OpenAt(parent, name, FileSyscalls.DirectoryOnly | FileSyscalls.NoFollow);
        if (top == -Native.ErrNoSuchFile) return;
        if (top < 0) throw Failure(name, top);
        try
        {
            var pending = new Stack<string>(NamesIn(top));
            while (pending.TryPop(out var next)) DeleteEntry(top, next, depth: 1, top, pending);
        }
        finally
        {
            _ = Native.Close(top);
        }

        RequireGone(name, FileSyscalls.Remove(parent, name, isDirectory: true));
    }

    /// <summary>Lists the names in an open directory, in Latin-1.</summary>
    public static List<string> NamesIn(int directory)
    {
        // Use a separate descriptor, since closedir closes it.
        var stream = OpenStream(FileSyscalls.OpenAt(directory, ".", FileSyscalls.DirectoryOnly));
        if (stream == 0) throw new IOException($"list a directory: {Marshal.GetLastPInvokeErrorMessage()}");
        var names = new List<string>();

        // struct dirent: d_ino, d_off, d_reclen, d_type, then d_name.
        const int nameOffset = 19;
        while (ReadEntry(stream) is var entry and not 0)
        {
            var name = MemoryMarshal.CreateReadOnlySpanFromNullTerminated((byte*)entry + nameOffset);
            if (!name.SequenceEqual("."u8) && !name.SequenceEqual(".."u8)) names.Add(Encoding.Latin1.GetString(name));
        }

        var error = Marshal.GetLastPInvokeError();
        _ = CloseStream(stream);
        return error is 0 or Native.ErrNoSuchFile ? names
            : throw new IOException($"list a directory: {FileSyscalls.ErrorMessage(-error)}");
    }

    // A directory that is too deep moves into the top one, and its new name is added to pending. It stays inside the
    // tree, so that the next attempt finds it after a failure or a crash.
    private static void DeleteEntry(int parent, string name, int depth, int top, Stack<string> pending)
    {
        var removed = FileSyscalls.Remove(parent, name);
        if (removed == -FileSyscalls.ErrIsDirectory) removed = FileSyscalls.Remove(parent, name, isDirectory: true);

        // A mount point fails with EBUSY. It must not be entered, because it may be a volume.
        if (removed != -ErrNotEmpty)
        {
            RequireGone(name, removed);
            return;
        }

        if (depth > DepthMax)
        {
            var newName = $".removed-{Guid.NewGuid():n}";
            RequireGone(name, FileSyscalls.Rename(parent, name, top, newName));
            pending.Push(newName);
            return;
        }

        var directory = FileSyscalls.OpenAt(parent, name, FileSyscalls.DirectoryOnly | FileSyscalls.NoFollow);
        if (directory == -Native.ErrNoSuchFile) return;
        if (directory < 0) throw Failure(name, directory);
        try
        {
            foreach (var inner in NamesIn(directory)) DeleteEntry(directory, inner, depth + 1, top, pending);
        }
        finally
        {
            _ = Native.Close(directory);
        }

        RequireGone(name, FileSyscalls.Remove(parent, name, isDirectory: true));
    }

    private static void RequireGone(string name, int result)
    {
        if (result is < 0 and not -Native.ErrNoSuchFile) throw Failure(name, result);
    }

    private static IOException Failure(string name, int result) =>
        new($"remove {name}: {FileSyscalls.ErrorMessage(result)}");

    [LibraryImport("libc", EntryPoint = "fdopendir", SetLastError = true)]
    private static partial nint OpenStream(int descriptor);

    [LibraryImport("libc", EntryPoint = "readdir", SetLastError = true)]
    private static partial nint ReadEntry(nint stream);

    [LibraryImport("libc", EntryPoint = "closedir")]
    private static partial int CloseStream(nint stream);
}
