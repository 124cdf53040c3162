using ControlPlane.ApiServer.Clients;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.Store.States;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Images;

/// <summary>A server's part of the cluster's image registry (ADR 104).</summary>
public sealed class ImageRegistry
{
    /// <summary>How long unused content is kept: the time for a push to finish, or a workload to be created.</summary>
    internal static readonly TimeSpan GracePeriod = TimeSpan.FromHours(1);

    private static readonly TimeSpan UploadIdleMax = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan SyncInterval = TimeSpan.FromMinutes(1);

    private readonly PipelineContext _context;
    private readonly BlobStore _blobs;
    private readonly BlobReplicator _replicator;
    private readonly TagStore _tags;
    private readonly UploadEndpoint _uploads;
    private readonly ILogger _logger;

    internal ImageRegistry(
        ImageRegistryOptions options, ApiPipeline pipeline, ILogger logger, CancellationToken stopping)
    {
        (_context, _logger) = (pipeline.Context, logger);
        _blobs = new(options, _context.Time);
        _replicator = new(_blobs, _context.Store, options, stopping);
        _tags = new(_context, new InProcessClient(pipeline));
        _uploads = new(_blobs, _replicator, _context.Time);
        Router = new(_context.Store, pipeline.Authorizer, _tags, new(_blobs, _replicator, _tags),
            new(_blobs, _replicator, _tags, _context.Store, logger), _uploads);
    }

    internal RegistryRouter Router { get; }

    /// <summary>Fetches the blobs that this server lacks of the current images.</summary>
    /// <returns>The paths of all of those images' blobs. A blob that could not be fetched has no file.</returns>
    public async Task<IReadOnlyList<string>> FetchAllAsync(CancellationToken cancellationToken)
    {
        var blobs = _tags.ReferencedBlobs(_context.Store.Latest);
        var (missingCount, reason) = (0, "no reachable server has them; start all servers, or push the images again");
        foreach (var blob in blobs)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                if (!await _replicator.TryFetchAsync(blob)) missingCount++;
            }
            catch (DistributionException full)
            {
                (missingCount, reason) = (missingCount + 1, full.Message);
            }
        }

        if (missingCount > 0) _logger.LogWarning("{Count} image blobs are missing: {Reason}", missingCount, reason);
        return [.. blobs.Select(_blobs.PathOf)];
    }

    /// <summary>Collects garbage and fetches missing blobs periodically, until canceled.</summary>
    internal async Task RunAsync(CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                await Task.Delay(SyncInterval, _context.Time, stopping);
                if (_blobs.IsInUse) await CollectAsync(_context.Time.GetUtcNow(), stopping);
                await FetchAllAsync(stopping);
            }
            catch (Exception failure)
            {
                if (stopping.IsCancellationRequested) return;
                _logger.LogWarning("image GC or replication failed, and will be retried: {Reason}", failure.Message);
            }
        }
    }

    internal async Task CollectAsync(DateTimeOffset now, CancellationToken cancellationToken)
    {
        _uploads.Expire(now - UploadIdleMax);
        var store = _context.Store;
        if (store.Leadership.IsLeader)
        {
            await DeleteUntaggedAsync(await store.ReadAsync(cancellationToken), now - GracePeriod, cancellationToken);
        }

        // A stale view could lack the tag of a blob that this server has acknowledged.
        var referenced = _tags.ReferencedBlobs(await store.ReadAsync(cancellationToken));
        foreach (var blob in _blobs.All().Except(referenced)) _blobs.Delete(blob, now - GracePeriod);
    }

    private async Task DeleteUntaggedAsync(StoreView view, DateTimeOffset before, CancellationToken cancellationToken)
    {
        var untagged = _tags.All(view, null).Where(image => image.Spec.Tag is null && image.Spec.UpdateTime < before);
        foreach (var images in untagged.GroupBy(image => image.Metadata.Namespace!))
        {
            var pinned = _tags.PinnedDigests(view, images.Key);
            foreach (var image in images.Where(image => !pinned.Overlaps(image.Spec.Blobs)))
            {
                await _tags.DeleteAsync(view, image, cancellationToken);
            }
        }
    }
}
