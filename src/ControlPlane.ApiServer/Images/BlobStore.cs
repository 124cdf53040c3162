using System.Security.Cryptography;
using ControlPlane.Api.Quantities;

namespace ControlPlane.ApiServer.Images;

/// <summary>
/// This server's blobs, as immutable files named <c>blobs/NAMESPACE-UID/SHA256</c>, and their quota. Thread-safe.
/// </summary>
internal sealed class BlobStore(ImageRegistryOptions options, TimeProvider time)
{
    /// <summary>Charged for each file in addition to its content, so that the quota also bounds inodes.</summary>
    public const int FileOverheadBytes = 4096;

    private readonly string _blobs = Path.Combine(options.Directory, "blobs");
    private readonly string _uploads = Path.Combine(options.Directory, "uploads");

    // Orders creating, touching and deleting files. Separate from the quota's lock, because it is held during fsync.
    private readonly Lock _files = new();
    private readonly Lock _quota = new();
    private Dictionary<string, long>? _usedBytes;

    public bool IsInUse => Directory.Exists(options.Directory);

    public string PathOf(BlobId blob) => Path.Combine(_blobs, blob.NamespaceUid, blob.Hex);

    /// <summary>The inverse of <see cref="PathOf"/>.</summary>
    public static BlobId BlobAt(string path) =>
        new(Path.GetFileName(Path.GetDirectoryName(path))!, Path.GetFileName(path));

    /// <summary>Returns the ID that a blob's file has by its content, or null if this server lacks it.</summary>
    public async Task<BlobId?> HashAsync(BlobId blob, CancellationToken cancellationToken)
    {
        try
        {
            await using var file = File.OpenRead(PathOf(blob));
            return blob with { Hex = Convert.ToHexStringLower(await SHA256.HashDataAsync(file, cancellationToken)) };
        }
        catch (IOException absent) when (absent is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }

    /// <summary>Returns null if this server lacks the blob.</summary>
    public long? SizeOf(BlobId blob) => new FileInfo(PathOf(blob)) is { Exists: true } file ? file.Length : null;

    /// <summary>Restarts a blob's GC grace period. Returns false if this server lacks the blob.</summary>
    public bool TryTouch(BlobId blob)
    {
        lock (_files)
        {
            if (SizeOf(blob) is null) return false;
            File.SetLastWriteTimeUtc(PathOf(blob), time.GetUtcNow().UtcDateTime);
            return true;
        }
    }

    /// <exception cref="DistributionException">The quota is exhausted.</exception>
    /// <param name="isUpload">False for a copy from another server, which a namespace's share must not prevent.</param>
    public BlobWriter Create(string namespaceUid, bool isUpload = false) =>
        new(this, namespaceUid, Path.Combine(_uploads, Guid.NewGuid().ToString())) { IsUpload = isUpload };

    /// <summary>Moves a verified file into place. Returns false, and leaves the file, if the blob exists.</summary>
    public bool TryPublish(string temporary, BlobId blob)
    {
        lock (_files)
        {
            if (TryTouch(blob)) return false;
            AtomicFile.Publish(temporary, PathOf(blob), Durability.PowerLoss);
            return TryTouch(blob);
        }
    }

    public IEnumerable<BlobId> All() => !Directory.Exists(_blobs) ? [] : Directory.GetDirectories(_blobs)
        .SelectMany(directory => Directory.GetFiles(directory).Select(BlobAt));

    /// <summary>Deletes a blob unless it was written or touched after a time.</summary>
    public void Delete(BlobId blob, DateTimeOffset unusedSince)
    {
        lock (_files)
        {
            var file = new FileInfo(PathOf(blob));
            if (!file.Exists || file.LastWriteTimeUtc > unusedSince.UtcDateTime) return;
            Release(blob.NamespaceUid, file.Length + FileOverheadBytes);
            file.Delete();
        }
    }

    /// <summary>Checks that bytes would fit, without charging them.</summary>
    /// <exception cref="DistributionException">413 if they would not.</exception>
    public void RequireSpace(string namespaceUid, long bytes, bool isUpload = false)
    {
        lock (_quota)
        {
            var used = _usedBytes ??= Recover();
            var problem = FindShortage(used, namespaceUid, bytes);
            if (isUpload) problem ??= FindExcess(used, namespaceUid, bytes);
            if (problem is null) return;
            throw new DistributionException(413, "DENIED", $"{problem}, or drop old releases with `controlplane app "
                + "prune --keep N`, old jobs with `controlplane job delete` and unused tags with `controlplane delete "
                + "imagetag NAME`");
        }
    }

    /// <summary>Returns the used share of the <c>total</c> quota, and the highest of any <c>namespace</c>.</summary>
    public IEnumerable<(string Quota, double Share)> UsedShares()
    {
        lock (_quota)
        {
            // Recover would create the directory.
            var used = IsInUse ? _usedBytes ??= Recover() : [];
            List<(string, double)> shares = [("total", (double)used.Values.Sum() / Math.Max(1, options.QuotaBytes))];
            if (options.NamespaceQuotaBytes is { } limit)
            {
                shares.Add(("namespace", (double)used.Values.DefaultIfEmpty().Max() / Math.Max(1, limit)));
            }

            return shares;
        }
    }

    /// <summary>Returns the used part of each namespace's limit, by the namespace's UID.</summary>
    public Dictionary<string, double> UsedNamespaceShares()
    {
        lock (_quota)
        {
            if (!IsInUse) return [];
            var used = _usedBytes ??= Recover();
            var limitBytes = Math.Max(1, options.NamespaceQuotaBytes ?? ShareOf(used));
            return used.ToDictionary(one => one.Key, one => (double)one.Value / limitBytes);
        }
    }

    // The disk may be smaller than the quota.
    private long ShareOf(Dictionary<string, long> used) => Math.Min(
        options.QuotaBytes, used.Values.Sum() + new DriveInfo(_uploads).AvailableFreeSpace - options.FreeMinBytes) / 2;

    private string? FindExcess(Dictionary<string, long> used, string namespaceUid, long bytes)
    {
        if (options.NamespaceQuotaBytes is not null) return null;
        var shareBytes = ShareOf(used);
        return bytes <= shareBytes - used.GetValueOrDefault(namespaceUid) ? null
            : $"the namespace's half of the registry, {ByteSize.Format(shareBytes)}, is exceeded: set "
                + "--registry-namespace-quota";
    }

    private string? FindShortage(Dictionary<string, long> used, string namespaceUid, long bytes)
    {
        if (bytes > options.QuotaBytes - used.Values.Sum())
        {
            return $"the registry's quota of {ByteSize.Format(options.QuotaBytes)} is exceeded: raise --registry-quota";
        }

        if (options.NamespaceQuotaBytes is { } limit && bytes > limit - used.GetValueOrDefault(namespaceUid))
        {
            return $"the namespace's quota of {ByteSize.Format(limit)} is exceeded: raise --registry-namespace-quota";
        }

        if (bytes <= new DriveInfo(_uploads).AvailableFreeSpace - options.FreeMinBytes) return null;
        return $"the server's disk would have less than {ByteSize.Format(options.FreeMinBytes)} free: free some";
    }

    /// <exception cref="DistributionException">413 if the bytes do not fit.</exception>
    public void Charge(string namespaceUid, long bytes, bool isUpload = false)
    {
        lock (_quota)
        {
            RequireSpace(namespaceUid, bytes, isUpload);
            Release(namespaceUid, -bytes);
        }
    }

    public void Release(string namespaceUid, long bytes)
    {
        lock (_quota)
        {
            var used = _usedBytes ??= Recover();
            if ((used[namespaceUid] = used.GetValueOrDefault(namespaceUid) - bytes) == 0) used.Remove(namespaceUid);
        }
    }

    // Runs before the first change. Uploads do not survive a restart.
    private Dictionary<string, long> Recover()
    {
        if (Directory.Exists(_uploads)) Directory.Delete(_uploads, recursive: true);
        AtomicFile.CreateDirectory(_uploads);
        return All().GroupBy(blob => blob.NamespaceUid, blob => SizeOf(blob) + FileOverheadBytes ?? 0)
            .ToDictionary(sizes => sizes.Key, sizes => sizes.Sum());
    }
}
