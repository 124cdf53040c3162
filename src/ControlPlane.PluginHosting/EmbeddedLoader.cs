using System.IO.Compression;
using System.Reflection;
using System.Runtime.InteropServices;

namespace ControlPlane.PluginHosting;

/// <summary>
/// The program that runs plug-ins for a native binary: ControlPlane.PluginLoader and .NET, in one file of about 100 MB.
/// </summary>
/// <remarks>
/// Each plug-in has it in its own directory, so no cache needs to be verified or cleaned. The copies are hard links,
/// which share disk space and memory.
/// </remarks>
internal static partial class EmbeddedLoader
{
    private const string FileName = "controlplane-plugin";

    private static readonly Lock Lock = new();
    private static readonly HashSet<string> Copies = [];

    /// <summary>Writes the program into a directory that does not have it yet.</summary>
    /// <returns>Its path.</returns>
    /// <exception cref="IOException">It cannot be written, or the file system does not allow programs.</exception>
    public static string Unpack(string directory)
    {
        var path = Path.GetFullPath(Path.Combine(directory, FileName));
        lock (Lock)
        {
            Copies.RemoveWhere(copy => !File.Exists(copy));
            if (!Copies.Any(copy => HardLinks.TryCreate(copy, path)))
            {
                using var zip = new ZipArchive(Assembly.GetEntryAssembly()!.GetManifestResourceStream("loader.zip")!);
                Extract(zip.GetEntry(FileName)!, path, new DriveInfo(Path.GetFullPath(directory)).AvailableFreeSpace);
            }

            Copies.Add(path);
        }

        return path;
    }

    // Checks before it writes, because a failed start is retried every few seconds, often on the store's disk.
    internal static void Extract(ZipArchiveEntry program, string path, long freeBytes)
    {
        const int CanExecute = 1;
        if (freeBytes < program.Length)
        {
            throw new IOException($"{path} needs {(program.Length >> 20) + 1} MiB; free space on its file system, "
                + "or use the portable build");
        }

        using var file = new FileStream(path, FileMode.CreateNew, FileAccess.Write);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        if (Access(path, CanExecute) != 0)
        {
            throw new IOException(
                $"{path} cannot be executed; mount its file system without noexec, or use the portable build");
        }

        using var content = program.Open();
        content.CopyTo(file);
    }

    [LibraryImport("libc", EntryPoint = "access", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Access(string path, int mode);
}
