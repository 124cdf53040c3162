using System.Runtime.InteropServices;
using System.Text;

namespace ControlPlane.Agent.Linux;

/// <summary>
/// Recursively deletes directories written by containers and images. They can contain non-UTF-8 names and nest a
/// thousand levels deep, which <see cref="Directory.Delete(string)"/> cannot handle.
/// </summary>
internal static unsafe partial class RecursiveDelete
{
    /// <summary>Deletes a file or a directory tree, if it exists. Does not follow symlinks.</summary>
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

        // Move non-empty subdirectories up next to the top one, so that paths stay short and only one directory is open
        // at a time.
        var directories = new Stack<string>([name]);
        var prefix = $".removed-{Guid.NewGuid():n}-";
        var moved = 0;
        while (directories.TryPop(out var next))
        {
            var directory = FileSyscalls.OpenAt(parent, next, FileSyscalls.DirectoryOnly | FileSyscalls.NoFollow);
            if (directory < 0) throw Failure(next, directory);
            try
            {
                foreach (var inner in NamesIn(directory))
                {
                    if (FileSyscalls.Remove(directory, inner) is var result && result != -FileSyscalls.ErrIsDirectory)
                    {
                        if (result is < 0 and not -Native.ErrNoSuchFile) throw Failure(inner, result);
                        continue;
                    }

                    if (FileSyscalls.Remove(directory, inner, isDirectory: true) == 0) continue;
                    var newName = prefix + moved++;
                    var renamed = FileSyscalls.Rename(directory, inner, parent, newName);
                    if (renamed < 0) throw Failure(inner, renamed);
                    directories.Push(newName);
                }
            }
            finally
            {
                _ = Native.Close(directory);
            }

            var last = FileSyscalls.Remove(parent, next, isDirectory: true);
            if (last < 0) throw Failure(next, last);
        }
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

    private static IOException Failure(string name, int result) =>
        new($"remove {name}: {FileSyscalls.ErrorMessage(result)}");

    [LibraryImport("libc", EntryPoint = "fdopendir", SetLastError = true)]
    private static partial nint OpenStream(int descriptor);

    [LibraryImport("libc", EntryPoint = "readdir", SetLastError = true)]
    private static partial nint ReadEntry(nint stream);

    [LibraryImport("libc", EntryPoint = "closedir")]
    private static partial int CloseStream(nint stream);
}
