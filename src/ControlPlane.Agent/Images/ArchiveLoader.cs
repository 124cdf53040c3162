using ControlPlane.Images;

namespace ControlPlane.Agent.Images;

internal static class ArchiveLoader
{
    /// <summary>Imports all images of the archive into a store.</summary>
    /// <param name="name">The name for images that have none in the archive. If null, such images are rejected.</param>
    /// <exception cref="InvalidDataException">The archive contains no images or is corrupt.</exception>
    public static async Task<IReadOnlyList<StoredImage>> LoadAsync(
        ImageArchive archive, ImageStore store, ImageReference? name, CancellationToken cancellationToken)
    {
        var path = archive.Source;
        var loaded = new List<StoredImage>();
        foreach (var image in await archive.ListAsync(ImagePlatform.OfHost))
        {
            var names = image.Names.IsEmpty && name is not null ? [name] : image.Names;
            if (names.IsEmpty) throw new InvalidDataException($"an image in {path} has no name: set one with --name");
            var config = archive.Read(image.Config);
            var parsed = ImageConfig.Parse(config);
            if (parsed.Layers.Count() != image.Layers.Length)
            {
                throw new InvalidDataException($"{names[0]} in {path} is corrupt: manifest and config layers differ");
            }

            foreach (var one in names)
            {
                loaded.Add(await store.AddAsync(one, image.Digest ?? ContentDigest.Of(config),
                    parsed, image.Layers.Sum(archive.SizeOf),
                    (index, _) => Task.FromResult(archive.Open(image.Layers[index])), cancellationToken,
                    isLoaded: true));
            }
        }

        return loaded;
    }
}
