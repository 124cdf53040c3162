using System.Collections.Concurrent;
using ControlPlane.Images;
using ControlPlane.Images.Registries;

namespace ControlPlane.Agent.Images.Registries;

/// <summary>
/// Pulls images from registries into the store. Concurrent pulls with the same name and credentials are coalesced.
/// </summary>
internal sealed class ImagePuller(ImageStore store, RegistryClient registry) : IImageSource
{
    // Bounds the cache to 16 MiB. Real manifests are a few kilobytes.
    private const int CachedManifestsMax = 256;
    private const int CachedManifestSizeMaxBytes = 64 << 10;

    private readonly SingleFlight<(ImageReference, RegistryLogin?), StoredImage> _pulls = new();
    private readonly ConcurrentDictionary<ImageReference, PullProgress> _progress = new();

    // Cached by repository and digest, since Docker Hub's rate limit counts every manifest GET, including retries.
    private readonly ConcurrentDictionary<ImageReference, ImageManifest> _manifests = new();

    public Task<StoredImage?> FindAsync(ImageReference name, CancellationToken cancellationToken) =>
        Task.FromResult(FindComplete(name));

    public string? ProgressOf(ImageReference name) => _progress.GetValueOrDefault(name)?.ToString();

    /// <summary>Resolves the name at the registry and downloads the missing layers.</summary>
    /// <exception cref="RegistryException">No endpoint of the registry serves the image.</exception>
    /// <exception cref="InvalidDataException">The image is corrupt or not available for this platform.</exception>
    public Task<StoredImage> PullAsync(
        ImageReference name, RegistryLogin? login, CancellationToken cancellationToken) =>
        _pulls.RunAsync((name, login), stop => PullFromAnyEndpointAsync(name, login, stop), cancellationToken);

    private async Task<StoredImage> PullFromAnyEndpointAsync(
        ImageReference name, RegistryLogin? login, CancellationToken cancellationToken)
    {
        var progress = _progress[name] = new();
        try
        {
            var failures = new List<RegistryException>();
            foreach (var repository in registry.Open(name, login, progress))
            {
                try
                {
                    return await PullFromAsync(repository, name, progress, cancellationToken);
                }
                catch (RegistryException failure)
                {
                    failures.Add(failure);
                }
            }

            // Rejected sorts first: if any endpoint rejected the request, other credentials are worth trying.
            throw new RegistryException(string.Join("; ", failures.Select(failure => failure.Message)),
                failures.Min(failure => failure.Failure), failures[^1]);
        }
        finally
        {
            _progress.TryRemove(KeyValuePair.Create(name, progress));
        }
    }

    private async Task<StoredImage> PullFromAsync(
        RepositoryClient repository, ImageReference name, PullProgress progress, CancellationToken cancellationToken)
    {
        async Task<(ImageManifest Manifest, ContentDigest Digest)> ReadAsync(string version, ContentDigest? expected)
        {
            if (expected is { } key && _manifests.TryGetValue(name with { Tag = null, Digest = key }, out var cached))
            {
                return (cached, key);
            }

            var bytes = await repository.GetManifestAsync(version, cancellationToken);
            var parsed = ImageManifest.Parse(bytes);
            var found = ContentDigest.Of(bytes);
            if (_manifests.Count >= CachedManifestsMax) _manifests.Clear();
            if (bytes.Length <= CachedManifestSizeMaxBytes)
            {
                _manifests[name with { Tag = null, Digest = found }] = parsed;
            }

            return (parsed, found);
        }

        var current = await repository.ResolveAsync(cancellationToken);
        var known = FindComplete(name);
        if (known is not null && known.Digest == current?.ToString()) return known;
        var (top, digest) = await ReadAsync(name.Version, current);
        if (known is not null && known.Digest == digest.ToString()) return known;

        var manifest = await top.ResolveAsync(ImagePlatform.OfHost,
            async listed => (await ReadAsync(listed.Content.ToString(), listed.Content)).Manifest);
        var config = ImageConfig.Parse(await repository.ReadConfigAsync(manifest.RequireConfig(), cancellationToken));
        if (config.Layers.Count() != manifest.Layers.Length)
        {
            throw new InvalidDataException($"{name} is corrupt: manifest and config layers differ");
        }

        progress.Expect(store.MissingLayers(name, config).Sum(index => manifest.Layers[index].Size));
        return await store.AddAsync(name, digest, config, manifest.Layers.Sum(layer => layer.Size),
            (index, stop) => DownloadAsync(repository, manifest.Layers[index], stop), cancellationToken);
    }

    private async Task<Stream> DownloadAsync(
        RepositoryClient repository, ContentDescriptor layer, CancellationToken cancellationToken)
    {
        var file = store.CreateTemporaryFile();
        try
        {
            await repository.DownloadAsync(layer, file, cancellationToken);
            return file;
        }
        catch
        {
            await file.DisposeAsync();
            throw;
        }
    }

    private StoredImage? FindComplete(ImageReference name) =>
        store.Find(name) is { } known && store.IsComplete(known) ? known : null;
}
