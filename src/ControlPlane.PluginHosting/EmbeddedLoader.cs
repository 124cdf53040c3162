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
        const int CanExecute = 1;
        var path = Path.GetFullPath(Path.Combine(directory, FileName));
        lock (Lock)
        {
            Copies.RemoveWhere(copy => !File.Exists(copy));
            if (!Copies.Any(copy => Link(copy, path) == 0)) Extract(path);
            Copies.Add(path);
        }

        return Access(path, CanExecute) == 0 ? path : throw new IOException(
            $"{path} cannot be executed; mount its file system without noexec, or use the portable build");
    }

    private static void Extract(string path)
    {
        using var archive = new ZipArchive(Assembly.GetEntryAssembly()!.GetManifestResourceStream("loader.zip")!);
        archive.GetEntry(FileName)!.ExtractToFile(path);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserExecute);
    }

    [LibraryImport("libc", EntryPoint = "link", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Link(string existing, string created);

    [LibraryImport("libc", EntryPoint = "access", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Access(string path, int mode);
}
