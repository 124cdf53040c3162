using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.ApiServer.Clients;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Telemetry;
using ControlPlane.Replica;
using ControlPlane.Replica.Offline;
using ControlPlane.Store.States;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Images;

/// <summary>A server's part of the cluster's image registry (ADR 104).</summary>
public sealed class ImageRegistry
{
    /// <summary>How long unused content is kept: the time for a push to finish, or a workload to be created.</summary>
    internal static readonly TimeSpan GracePeriod = TimeSpan.FromHours(1);

    private static readonly TimeSpan UploadIdleMax = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan MaintenanceInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private readonly PipelineContext _context;
    private readonly BlobStore _blobs;
    private readonly BlobReplicator _replicator;
    private readonly TagStore _tags;
    private readonly UploadEndpoint _uploads;
    private readonly ILogger _logger;

    internal ImageRegistry(
        ImageRegistryOptions options, ApiPipeline pipeline, ILogger logger, CancellationToken stopping)
    {
        _context = pipeline.Context;
        _logger = logger;
        _blobs = new(options, _context.Time);
        _replicator = new(_blobs, _context.Store, options, _context.Time, stopping);
        _tags = new(_context, new InProcessClient(pipeline));
        _uploads = new(_blobs, _replicator, _context.Time);
        Sync = new(_blobs, _replicator, _tags, _context.Store, logger);
        Router = new(_context.Store, pipeline.Authorizer, _tags, new ManifestEndpoint(_blobs, _replicator, _tags, Sync),
            new BlobEndpoint(_blobs, _replicator, _tags, Sync, _context.Store), _uploads);
        Members = _context.Store is IMemberOperations inner ? new BlobGuardedMembers(inner, this, _context.Time) : null;
    }

    /// <summary>The store's membership operations, with the checks of blobs. Null if it has none.</summary>
    public IMemberOperations? Members { get; }

    internal RegistryRouter Router { get; }

    internal BlobSync Sync { get; }

    /// <summary>Names the images of a snapshot that a registry directory lacks blobs of, or returns null.</summary>
    /// <exception cref="InvalidDataException">The snapshot is invalid.</exception>
    public static string? IncompleteImagesOf(string snapshotPath, string directory)
    {
        var view = SnapshotFile.ViewOf(snapshotPath);
        var prefix = ObjectKeys.Prefix(ImageTag.Resource, null);
        var images = RegistryImage.AllOf(view, view.Range(prefix, ObjectKeys.EndOf(prefix))
            .Select(record => StoredObjects.ToObject(ImageTag.Resource, record).As<ImageTag>()));
        var blobs = new BlobStore(new(directory), TimeProvider.System);
        var missing = images.SelectMany(image => image.Blobs).Where(blob => blobs.SizeOf(blob) is null).ToHashSet();
        return missing.Count == 0 ? null : RegistryImage.NamesOf(images, missing);
    }

    /// <summary>Fetches the blobs that this server lacks of the current images.</summary>
    /// <returns>The paths of all of those images' blobs. A blob that could not be fetched has no file.</returns>
    public async Task<IReadOnlyList<string>> FetchAllAsync(CancellationToken cancellationToken) =>
        [.. (await Sync.FetchAllAsync(cancellationToken)).Select(_blobs.PathOf)];

    /// <summary>Verifies a blob, and replaces a corrupt one. Returns false if no server has an intact copy.</summary>
    /// <param name="path">From <see cref="FetchAllAsync"/>.</param>
    public Task<bool> TryRepairAsync(string path, CancellationToken cancellationToken) =>
        Sync.TryRepairAsync(BlobStore.BlobAt(path), cancellationToken);

    /// <summary>Tags an image, unless the repository lacks it. The caller authorizes the user.</summary>
    public async Task TagAsync(
        string @namespace, string name, string digest, string tag, CancellationToken cancellationToken)
    {
        // No blob is accessed, so the namespace's UID is not needed.
        var repository = new ImageRepository(@namespace, "", name);
        var images = _tags.In(await _context.Store.ReadAsync(cancellationToken), repository);
        if (images.FirstOrDefault(one => one.Spec.Digest == digest) is not { } image) return;
        await _tags.PutAsync(repository, image.Spec with { Tag = tag }, () => { }, cancellationToken);
    }

    /// <summary>Asks all servers which blobs they lack. Without images, it asks none.</summary>
    /// <param name="isForChange">See <see cref="BlobSync.ReportAsync"/>. If false, this needs no quorum.</param>
    /// <exception cref="StoreUnavailableException">There is no quorum.</exception>
    internal async Task<BlobCensus> TakeCensusAsync(bool isForChange, CancellationToken cancellationToken)
    {
        var store = _context.Store;
        var images = _tags.Images(isForChange ? await store.ReadAsync(cancellationToken) : store.Latest);
        return new(store.Members, images, images.Count == 0 ? [] :
        [
            await Sync.ReportAsync(isForChange, cancellationToken),
            .. await _replicator.RequestReportsAsync(isForChange, cancellationToken),
        ]);
    }

    internal void AddTo(MetricsPage metrics)
    {
        metrics.Add("controlplane_registry_missing_blobs", "Blobs of images that this server lacks.",
            () => Sync.ReportOn(_context.Store.Latest).Missing.Count);
        metrics.Add("controlplane_registry_quota_used_ratio",
            "The used share of the registry's quota, and of the namespace quota in the fullest namespace.", "quota",
            _blobs.UsedShares);
        metrics.Add("controlplane_registry_share_used_ratio", "The used part of a namespace's limit, above two thirds.",
            "namespace", FindLargeNamespaces);
    }

    private IEnumerable<(string Namespace, double UsedRatio)> FindLargeNamespaces()
    {
        var large = _blobs.UsedNamespaceShares().Where(one => 3 * one.Value > 2).ToDictionary();
        if (large.Count == 0) yield break;
        var prefix = ObjectKeys.Prefix(Namespace.Resource, null);
        foreach (var record in _context.Store.Latest.Range(prefix, ObjectKeys.EndOf(prefix)))
        {
            if (_context.Values.Check(Namespace.Resource, record) is not { } valid) continue;
            var @namespace = StoredObjects.ToObject(Namespace.Resource, valid);
            if (large.TryGetValue(@namespace.Uid, out var ratio)) yield return (@namespace.Name, ratio);
        }
    }

    /// <summary>Starts to fetch missing blobs, verify the others and collect garbage.</summary>
    internal void Start(TaskSupervisor tasks)
    {
        var time = _context.Time;
        var maintained = _context.Time.GetTimestamp();
        tasks.Every("registry-sync", PollInterval, async stopping =>
        {
            try
            {
                var isMaintenanceDue = time.GetElapsedTime(maintained) >= MaintenanceInterval;
                if (isMaintenanceDue) maintained = time.GetTimestamp();
                if (isMaintenanceDue || Sync.IsFetchDue) await Sync.FetchAllAsync(stopping);
                if (!isMaintenanceDue || !_blobs.IsInUse) return;
                ExpireUploads(UploadIdleMax);
                await CollectAsync(time.GetUtcNow(), stopping);
                await Sync.ScrubAsync(time.GetUtcNow(), stopping);
            }
            catch (Exception failure) when (failure is StoreUnavailableException or ApiException)
            {
                _logger.LogWarning("image GC or replication failed, and will be retried: {Reason}", failure.Message);
            }
        });
    }

    internal void ExpireUploads(TimeSpan idleMax) => _uploads.Expire(idleMax);

    internal async Task CollectAsync(DateTimeOffset now, CancellationToken cancellationToken)
    {
        var store = _context.Store;
        if (store.Leadership.IsLeader)
        {
            await DeleteUntaggedAsync(await store.ReadAsync(cancellationToken), now - GracePeriod, cancellationToken);
        }

        // An earlier view could lack the namespace or the tag of a blob that this server has acknowledged.
        var stored = _blobs.All().ToList();
        var view = await store.ReadAsync(cancellationToken);
        var namespaces = _context.Values.All<Namespace>(view, null).Select(found => found.Object.Metadata.Uid);
        var liveUids = namespaces.ToHashSet();
        foreach (var blob in stored.Except(_tags.ReferencedBlobs(view)))
        {
            // No push to a deleted namespace can finish, and no command could free its space.
            _blobs.Delete(blob, liveUids.Contains(blob.NamespaceUid) ? now - GracePeriod : now);
        }
    }

    private async Task DeleteUntaggedAsync(StoreView view, DateTimeOffset before, CancellationToken cancellationToken)
    {
        var untagged = _tags.All(view, null).Where(image => image.Spec.Tag is null);
        foreach (var images in untagged.GroupBy(image => image.Metadata.Namespace!))
        {
            var pinned = PinnedImages.In(view, _context.Kinds.At(view), images.Key);
            foreach (var image in images)
            {
                var isUsed = image.Spec.Blobs.Any(pinned.ContainsKey);
                if (!isUsed && image.Spec.UpdateTime < before) await _tags.DeleteAsync(view, image, cancellationToken);
                else await _tags.MarkAsync(view, image, isUsed, cancellationToken);
            }
        }
    }
}
