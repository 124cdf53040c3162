using System.Formats.Tar;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text.RegularExpressions;

namespace ControlPlane.Backups.Clusters;

/// <summary>What a server puts into a backup.</summary>
/// <param name="ReadKeys">Returns the files of <c>pki</c> by name.</param>
/// <param name="FetchBlobsAsync">Returns the paths of the current images' blobs, some of which may not exist.</param>
/// <param name="TryRepairBlobAsync">Returns whether a path has an intact blob, after replacing a corrupt one.</param>
internal sealed record BackupSources(
    Func<Stream, CancellationToken, Task> WriteSnapshotAsync,
    Func<IReadOnlyDictionary<string, byte[]>> ReadKeys,
    Func<CancellationToken, Task<IReadOnlyList<string>>> FetchBlobsAsync,
    Func<string, CancellationToken, Task<bool>> TryRepairBlobAsync);

/// <summary>
/// The plain form of a backup: a gzipped tar of <c>snapshot/</c>, <c>pki/</c> and <c>registry/</c>. A tar entry needs
/// its size in advance, so the snapshot is split into parts rather than spooled to a disk that may be full.
/// </summary>
internal static partial class BackupArchive
{
    public const string Snapshot = "snapshot", Pki = "pki", Registry = "registry";

    private const int PartBytes = 4 << 20;
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <returns>The number of blobs that are missing from the archive although an image still needs them.</returns>
    public static async Task<int> WriteAsync(BackupSources sources, Stream output, CancellationToken stop)
    {
        await using var tar = new TarWriter(new GZipStream(output, CompressionLevel.Fastest, leaveOpen: true));
        Task AddAsync(string name, Stream content) => tar.WriteEntryAsync(
            new GnuTarEntry(TarEntryType.RegularFile, name) { DataStream = content, Mode = OwnerOnly }, stop);

        // Images can change at any time, so include those from before the snapshot and those from after it.
        var blobs = await sources.FetchBlobsAsync(stop);
        await StreamPipe.RunAsync(snapshot => sources.WriteSnapshotAsync(snapshot, stop), async snapshot =>
        {
            var part = new byte[PartBytes];
            var index = 0;
            while (await snapshot.ReadAtLeastAsync(part, PartBytes, throwOnEndOfStream: false, stop)
                is > 0 and var size)
            {
                await AddAsync($"{Snapshot}/{index++:d6}", new MemoryStream(part, 0, size));
            }
        });
        foreach (var (name, content) in sources.ReadKeys()) await AddAsync($"{Pki}/{name}", new MemoryStream(content));

        var missing = new List<string>();
        foreach (var path in blobs.Union(await sources.FetchBlobsAsync(stop)))
        {
            await using var blob = await sources.TryRepairBlobAsync(path, stop) ? File.OpenRead(path) : null;
            if (blob is null) missing.Add(path);
            else await AddAsync($"{Registry}/{string.Join('/', path.Split('/')[^3..])}", blob);
        }

        return missing.Count == 0 ? 0 : missing.Intersect(await sources.FetchBlobsAsync(stop)).Count();
    }

    /// <summary>
    /// Unpacks into an empty directory, where <see cref="Snapshot"/> becomes a single file. Corrupt blobs are left out.
    /// </summary>
    /// <exception cref="InvalidDataException">The archive is not a backup.</exception>
    public static async Task ExtractAsync(Stream input, string directory, CancellationToken stop)
    {
        await using var tar = new TarReader(new GZipStream(input, CompressionMode.Decompress, leaveOpen: true));
        while (await tar.GetNextEntryAsync(copyData: false, stop) is { } entry)
        {
            // Anyone with the public key can write a backup, so its names are not trusted.
            if (entry.EntryType != TarEntryType.RegularFile || !EntryName().IsMatch(entry.Name))
            {
                throw new InvalidDataException($"it has the unknown entry {entry.Name}; "
                    + "restore it with the version that wrote it");
            }

            var isPart = entry.Name.StartsWith(Snapshot, StringComparison.Ordinal);
            var path = Path.Combine(directory, isPart ? Snapshot : "incoming");
            FileStreamOptions append = new() { Mode = FileMode.Append, Access = FileAccess.Write };
            append.UnixCreateMode = OwnerOnly;
            await using (var file = new FileStream(path, append))
            {
                await (entry.DataStream ?? Stream.Null).CopyToAsync(file, stop);
            }

            if (isPart) continue;
            if (await IsCorruptBlobAsync(entry.Name, path, stop)) File.Delete(path);
            else AtomicFile.Publish(path, Path.Combine(directory, entry.Name), Durability.PowerLoss);
        }

        if (!File.Exists(Path.Combine(directory, Snapshot)) || !Directory.Exists(Path.Combine(directory, Pki)))
        {
            throw new InvalidDataException("it has no snapshot or no keys, so it is not a backup");
        }
    }

    private static async Task<bool> IsCorruptBlobAsync(string name, string path, CancellationToken stop)
    {
        if (!name.StartsWith(Registry, StringComparison.Ordinal)) return false;
        await using var file = File.OpenRead(path);
        return Convert.ToHexStringLower(await SHA256.HashDataAsync(file, stop)) != Path.GetFileName(name);
    }

    [GeneratedRegex(@"^(snapshot/[0-9]+|pki/(?!\.\.?\z)[^/\0]+|registry/blobs/[\w-]+/[0-9a-f]{64})\z")]
    private static partial Regex EntryName();
}
