using System.Formats.Tar;
using System.IO.Compression;
using ControlPlane.Images.Layers;

namespace ControlPlane.Images.Publishing;

/// <summary>Local files as a layer under <c>/app</c>. Unchanged files give the same digest.</summary>
public sealed class DirectoryLayer
{
    internal const string Root = "app";

    // Readable by all, because the base image may run as any user.
    private const UnixFileMode Readable = (UnixFileMode)0b110_100_100, Executable = (UnixFileMode)0b111_101_101;

    /// <param name="owner">The UID of all entries.</param>
    /// <param name="output">An empty file, which must stay open while the layer is in use.</param>
    internal DirectoryLayer(
        IEnumerable<GnuTarEntry> entries, int owner, FileStream output, CancellationToken cancellationToken)
    {
        // The GNU format, because .NET writes its process ID into PAX headers.
        using (var tar = new TarWriter(new GZipStream(output, CompressionLevel.Optimal, leaveOpen: true)))
        {
            foreach (var entry in entries.Prepend(NewEntry(TarEntryType.Directory, "")))
            {
                cancellationToken.ThrowIfCancellationRequested();
                entry.Uid = owner;
                using (entry.DataStream) tar.WriteEntry(entry);
                if (entry.EntryType != TarEntryType.Directory) FileCount++;
            }
        }

        output.Flush();
        Stream Open() => new FileRangeStream(output.SafeFileHandle, 0, output.Length);
        Blob = BlobSource.OfLayer(Open);
        using var plain = Decompression.Open(Open());
        DiffId = BlobSource.DigestOf(plain);
    }

    public int FileCount { get; }

    /// <summary>The compressed size.</summary>
    public long SizeBytes => Blob.SizeBytes;

    internal BlobSource Blob { get; }

    internal ContentDigest DiffId { get; }

    /// <summary>Opens the uncompressed archive.</summary>
    public async Task<Stream> OpenTarAsync(CancellationToken cancellationToken) =>
        Decompression.Open(await Blob.OpenAsync(cancellationToken));

    internal static IEnumerable<GnuTarEntry> EntriesOf(string directory, IEnumerable<string> paths) =>
        paths.Select(path => EntryOf(new(Path.Combine(directory, path)), path)).OfType<GnuTarEntry>();

    /// <summary>Converts the seekable output of <c>tar c .</c>. Nothing is extracted on this host.</summary>
    internal static IEnumerable<GnuTarEntry> EntriesOf(Stream archive)
    {
        using var reader = new TarReader(archive, leaveOpen: true);
        while (reader.GetNextEntry() is { } source)
        {
            var type = source.EntryType == TarEntryType.V7RegularFile ? TarEntryType.RegularFile : source.EntryType;
            if (source.Name is "." or "./" || type is not (TarEntryType.RegularFile or TarEntryType.Directory
                or TarEntryType.SymbolicLink or TarEntryType.HardLink))
            {
                continue;
            }

            var entry = NewEntry(type, Relative(source.Name));
            if (type == TarEntryType.SymbolicLink) entry.LinkName = source.LinkName;
            if (type == TarEntryType.HardLink) entry.LinkName = $"{Root}/{Relative(source.LinkName)}";
            if (type == TarEntryType.RegularFile) entry.DataStream = source.DataStream;
            if (type is TarEntryType.RegularFile or TarEntryType.HardLink)
            {
                entry.Mode = source.Mode.HasFlag(UnixFileMode.UserExecute) ? Executable : Readable;
                entry.ModificationTime = source.ModificationTime;
            }

            yield return entry;
        }

        static string Relative(string name) => name.Split('/') is [".", _, ..] parts
            && !parts.Any(part => part == ".." || part.StartsWith(".wh.", StringComparison.Ordinal)) ? name[2..]
            : throw new InvalidDataException("a name is outside the directory or starts with .wh.");
    }

    // Returns null for sockets, pipes and devices.
    private static GnuTarEntry? EntryOf(FileInfo file, string path)
    {
        if (file.Name.StartsWith(".wh.", StringComparison.Ordinal))
        {
            throw new IOException($"{path}: names that start with .wh. are reserved in images; rename or ignore it");
        }

        switch (TypeOf(file))
        {
            case null:
                throw new IOException($"{path} has disappeared, or its name is not UTF-8; rename or ignore it");
            case TarEntryType.Directory:
                return NewEntry(TarEntryType.Directory, $"{path}/");
            case TarEntryType.SymbolicLink:
                var link = NewEntry(TarEntryType.SymbolicLink, path);
                link.LinkName = SlashPath.FromLocal(file.LinkTarget!);
                return link;
            case TarEntryType.RegularFile:
                var entry = NewEntry(TarEntryType.RegularFile, path);

                // Windows has no executable bit. Like Docker, set it on every file.
                var isExecutable = OperatingSystem.IsWindows() || file.UnixFileMode.HasFlag(UnixFileMode.UserExecute);
                entry.Mode = isExecutable ? Executable : Readable;

                // Web servers derive Last-Modified and ETag from it, so a fixed time would leave caches stale.
                if (file.LastWriteTimeUtc > DateTime.UnixEpoch) entry.ModificationTime = file.LastWriteTimeUtc;
                entry.DataStream = file.OpenRead();
                return entry;
            default:
                return null;
        }
    }

    private static TarEntryType? TypeOf(FileInfo file)
    {
        if (file.LinkTarget is not null) return TarEntryType.SymbolicLink;
        if (!file.Exists) return Directory.Exists(file.FullName) ? TarEntryType.Directory : null;
        if (file.Length > 0 || OperatingSystem.IsWindows()) return TarEntryType.RegularFile;

        // Pipes and devices look like empty files, and opening one may block. Only TarWriter reveals a file's type
        // without a P/Invoke that differs by operating system.
        using var probe = new MemoryStream();
        try
        {
            using var writer = new TarWriter(probe, TarEntryFormat.Pax, leaveOpen: true);
            writer.WriteEntry(file.FullName, "probe");
        }
        catch (IOException error) when (error.HResult == new IOException().HResult)
        {
            // A socket, which tar cannot represent. A failed system call has its own HResult.
            return TarEntryType.Fifo;
        }

        probe.Position = 0;
        using var reader = new TarReader(probe);
        return reader.GetNextEntry()!.EntryType;
    }

    private static GnuTarEntry NewEntry(TarEntryType type, string path) =>
        new(type, $"{Root}/{path}") { Mode = Executable, ModificationTime = DateTimeOffset.UnixEpoch };
}
