using System.Collections.Concurrent;
using ControlPlane.Agent.Images;
using ControlPlane.Agent.Registries;

namespace ControlPlane.Agent.Pulling;

/// <summary>Brings an image from its registry into the store. Several callers may want the same one: the first works,
/// and the others find its layers.</summary>
internal sealed class ImagePuller(ImageStore store, RegistryClient registry) : IImageSource
{
    private readonly ConcurrentDictionary<string, SemaphoreSlim> _turns = new(StringComparer.Ordinal);

    public Task<StoredImage?> FindAsync(ImageReference name, CancellationToken cancellationToken) =>
        Task.FromResult(store.Find(name) is { } known && store.IsWhole(known) ? known : null);

    /// <summary>Asks the registry which image the name means now, and fetches the layers that are missing.</summary>
    /// <exception cref="RegistryException">The registry does not give it.</exception>
    /// <exception cref="InvalidDataException">The image is damaged, or not for this machine.</exception>
    public async Task<StoredImage> PullAsync(
        ImageReference name, RegistryLogin? login, CancellationToken cancellationToken)
    {
        var turn = _turns.GetOrAdd(name.ToString(), _ => new(1, 1));
        await turn.WaitAsync(cancellationToken);
        try
        {
            var (manifest, digest) = await registry.ManifestAsync(name, name.Version, login, cancellationToken);
            if (manifest.IsIndex)
            {
                var chosen = manifest.ChooseFor(ImageManifest.Architecture).Content.ToString();
                (manifest, digest) = await registry.ManifestAsync(name, chosen, login, cancellationToken);
            }

            if (store.Find(name) is { } known && known.Digest == digest.ToString() && store.IsWhole(known))
            {
                return known;
            }

            if (manifest.Config is not { } description)
            {
                throw new InvalidDataException($"{name} has a manifest of Docker's first version: push it anew");
            }

            Directory.CreateDirectory(store.Incoming);
            Task<Stream> FetchAsync(ContentDescriptor content, CancellationToken stop) => registry.DownloadAsync(
                name, content, Path.Combine(store.Incoming, $"{Guid.NewGuid():n}"), login, stop);
            ImageConfig config;
            await using (var text = await FetchAsync(description, cancellationToken))
            {
                var bytes = new byte[text.Length];
                await text.ReadExactlyAsync(bytes, cancellationToken);
                config = ImageConfig.Parse(bytes);
            }

            if (config.Layers.Count() != manifest.Layers.Length)
            {
                throw new InvalidDataException($"{name} is damaged: its two lists of layers differ");
            }

            return await store.AddAsync(name, digest, config, manifest.Layers.Sum(layer => layer.Size),
                (index, stop) => FetchAsync(manifest.Layers[index], stop), cancellationToken);
        }
        finally
        {
            turn.Release();
        }
    }
}
