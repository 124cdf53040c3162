using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;
using ControlPlane.Store.States;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Images;

/// <summary>Keeps an intact copy of every image's blobs on this server.</summary>
internal sealed class BlobSync(
    BlobStore blobs, BlobReplicator replicator, TagStore tags, IReplicatedStore store, ILogger logger)
{
    // With one call a minute, this verifies the default quota in 40 minutes without starving the Raft log of I/O.
    private const long ScrubBytesMax = 256 << 20;

    private static readonly TimeSpan ScrubInterval = TimeSpan.FromDays(1);

    private readonly Queue<BlobId> _unscrubbed = [];
    private DateTimeOffset? _scrubStarted;
    private long _fetchedTagsRevision;
    private volatile bool _isRequested;
    private volatile string? _problem;
    private string? _logged;

    /// <summary>Whether an image was pushed, or a peer has asked for a fetch, since the last one began.</summary>
    public bool IsFetchDue => _isRequested || TagsRevisionOf(store.Latest) > Volatile.Read(ref _fetchedTagsRevision);

    /// <param name="isForChange">Whether to read linearizably, and to fetch what is missing soon.</param>
    public async Task<BlobReport> ReportAsync(bool isForChange, CancellationToken cancellationToken)
    {
        var report = ReportOn(isForChange ? await store.ReadAsync(cancellationToken) : store.Latest);
        if (isForChange && report.Missing.Count > 0) _isRequested = true;
        return report;
    }

    public BlobReport ReportOn(StoreView view) => new(store.Leadership.Self.ToString(),
        tags.ReferencedBlobs(view).Where(blob => blobs.SizeOf(blob) is null).ToHashSet(), _problem);

    /// <summary>Fetches the blobs that this server lacks of the current images.</summary>
    /// <returns>All of those images' blobs, including any that could not be fetched.</returns>
    public async Task<HashSet<BlobId>> FetchAllAsync(CancellationToken cancellationToken)
    {
        _isRequested = false;
        var view = store.Latest;
        Volatile.Write(ref _fetchedTagsRevision, TagsRevisionOf(view));
        var referenced = tags.ReferencedBlobs(view);
        var missing = new HashSet<BlobId>();
        string? problem = null;
        foreach (var blob in referenced)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                if (!await replicator.TryFetchAsync(blob)) missing.Add(blob);
            }
            catch (Exception full) when (full is DistributionException or IOException or UnauthorizedAccessException)
            {
                missing.Add(blob);
                problem = full.Message;
            }
        }

        _problem = problem;
        var warning = missing.Count == 0 ? null
            : $"{missing.Count} blobs of {RegistryImage.NamesOf(tags.Images(view), missing)} are missing: "
                + (problem ?? "no reachable server has them; start all servers, or push the images again");
        if (Interlocked.Exchange(ref _logged, warning) != warning && warning is not null)
        {
            logger.LogWarning("{Warning}", warning);
        }

        return referenced;
    }

    /// <summary>Hashes a blob, and replaces a corrupt or missing one with another server's copy.</summary>
    /// <returns>False if this server has no intact copy afterward.</returns>
    public async Task<bool> TryRepairAsync(BlobId blob, CancellationToken cancellationToken)
    {
        if (await blobs.HashAsync(blob, cancellationToken) is { } actual)
        {
            if (actual == blob) return true;
            DeleteCorrupt(blob);
        }

        try
        {
            return await replicator.TryFetchAsync(blob);
        }
        catch (DistributionException full)
        {
            _problem = full.Message;
            return false;
        }
    }

    public void DeleteCorrupt(BlobId blob)
    {
        logger.LogWarning("deleting the corrupt blob {Path}; check this server's disk", blobs.PathOf(blob));
        blobs.Delete(blob, DateTimeOffset.MaxValue);
        _isRequested = true;
    }

    /// <summary>Continues the daily verification of all blobs, since most are rarely pulled. Not thread-safe.</summary>
    public async Task ScrubAsync(DateTimeOffset now, CancellationToken cancellationToken)
    {
        if (_unscrubbed.Count == 0 && !((now - _scrubStarted)?.Duration() < ScrubInterval))
        {
            _scrubStarted = now;
            foreach (var blob in tags.ReferencedBlobs(store.Latest)) _unscrubbed.Enqueue(blob);
        }

        for (var bytes = 0L; bytes < ScrubBytesMax && _unscrubbed.TryDequeue(out var blob);)
        {
            if (blobs.SizeOf(blob) is not { } size) continue;
            bytes += size + BlobStore.FileOverheadBytes;
            await TryRepairAsync(blob, cancellationToken);
        }
    }

    private static long TagsRevisionOf(StoreView view)
    {
        var prefix = ObjectKeys.Prefix(ImageTag.Resource, null);
        return view.Range(prefix, ObjectKeys.EndOf(prefix)).Select(tag => tag.Modified.Value).DefaultIfEmpty().Max();
    }
}
