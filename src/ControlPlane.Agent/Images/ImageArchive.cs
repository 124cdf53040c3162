using System.Collections.Immutable;
using ControlPlane.Agent.Layers;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Images;

/// <summary>Images in a file: an archive that <c>docker save</c> wrote, or an OCI layout as an archive or a
/// folder.</summary>
internal sealed class ImageArchive
{
    private const string NameAnnotation = "org.opencontainers.image.ref.name";
    private const string WholeNameAnnotation = "io.containerd.image.name";
    private const int DocumentSizeMaxBytes = 4 << 20;

    private readonly string _path;

    /// <summary>The files of an archive; null for a folder.</summary>
    private readonly Dictionary<string, Place>? _places;
    private readonly SafeFileHandle? _file;

    /// <summary>Reads a directory.</summary>
    public ImageArchive(string path) => _path = path;

    /// <summary>Reads a tar file.</summary>
    /// <param name="path">Its name in messages.</param>
    /// <param name="file">Uncompressed. The caller keeps it open.</param>
    /// <exception cref="InvalidDataException">It is a damaged archive.</exception>
    public ImageArchive(string path, FileStream file)
    {
        (_path, _file) = (path, file.SafeFileHandle);
        _places = new(StringComparer.Ordinal);
        var links = new Dictionary<string, string>(StringComparer.Ordinal);
        var archive = new LayerReader(file);
        while (archive.Next() is { } entry)
        {
            var name = Inside(entry.Name);
            if (entry.Kind == LayerEntryKind.File) _places[name] = new(file.Position, entry.SizeBytes);

            // Images that share a layer: the second has a link to the first.
            else if (entry.Kind == LayerEntryKind.SymbolicLink)
            {
                links[name] = Inside(Path.Combine(Path.GetDirectoryName(name) ?? "", entry.Target));
            }
            else if (entry.Kind == LayerEntryKind.HardLink) links[name] = Inside(entry.Target);
        }

        foreach (var (name, target) in links)
        {
            if (_places.TryGetValue(target, out var place)) _places[name] = place;
        }
    }

    /// <summary>Adds every image of the archive to a store.</summary>
    /// <param name="name">The name of an image that has none in the archive; null: such an image is refused.</param>
    /// <exception cref="InvalidDataException">It holds no images, or damaged ones.</exception>
    public async Task<IReadOnlyList<StoredImage>> LoadAsync(
        ImageStore store, ImageReference? name, CancellationToken cancellationToken)
    {
        var found = Has("manifest.json") ? Saved() : Has("index.json") ? await LaidAsync()
            : throw new InvalidDataException(
                $"{_path} is neither an archive of `docker save` nor an OCI layout: it has no manifest.json and no "
                    + "index.json");
        var loaded = new List<StoredImage>();
        foreach (var image in found)
        {
            var names = image.Names.IsEmpty && name is not null ? [name] : image.Names;
            if (names.IsEmpty) throw new InvalidDataException($"an image in {_path} has no name: give one with --name");
            var config = Read(image.Config);
            var parsed = ImageConfig.Parse(config);
            if (parsed.Layers.Count() != image.Layers.Length)
            {
                throw new InvalidDataException($"{names[0]} in {_path} is damaged: its two lists of layers differ");
            }

            foreach (var one in names)
            {
                loaded.Add(await store.AddAsync(one, image.Digest ?? ContentDigest.Of(config),
                    parsed, image.Layers.Sum(SizeOf),
                    (index, _) => Task.FromResult(Open(image.Layers[index])), cancellationToken, isLoaded: true));
            }
        }

        return loaded;
    }

    private IEnumerable<Found> Saved() =>
        ImageJson.Read(Read("manifest.json"), ImageJson.Default.ImmutableArraySavedImage, "list").Select(
            image => new Found([.. (image.Names.IsDefault ? [] : image.Names).Select(Parse)], null,
                image.Config ?? throw Missing("Config in manifest.json"), image.Layers.IsDefault ? [] : image.Layers));

    private async Task<IEnumerable<Found>> LaidAsync()
    {
        var (index, host) = (ImageManifest.Parse(Read("index.json")), ImagePlatform.OfHost);
        var found = new List<Found>();
        foreach (var listed in index.CandidatesFor(host))
        {
            var manifest = await ImageManifest.Parse(Checked(listed))
                .ResolveAsync(host, entry => Task.FromResult(ImageManifest.Parse(Checked(entry))));
            var config = manifest.RequireConfig();
            var text = listed.Annotations?.GetValueOrDefault(WholeNameAnnotation)
                ?? listed.Annotations?.GetValueOrDefault(NameAnnotation);
            // A tag alone, such as "1.2", is no name.
            ImmutableArray<ImageReference> names = text is not null && text.AsSpan().ContainsAny('/', ':')
                ? [Parse(text)] : [];
            _ = Checked(config);

            // Variants of one image share a name, and the best came first.
            if (listed.Platform is not null && found.Any(other => other.Names.SequenceEqual(names))) continue;
            found.Add(new(names, listed.Content, BlobOf(config), [.. manifest.Layers.Select(BlobOf)]));
        }

        return found.Count > 0 ? found : throw ImageManifest.NoImageFor(host, [index]);
    }

    private byte[] Checked(ContentDescriptor content)
    {
        var bytes = Read(BlobOf(content));
        return ContentDigest.Of(bytes) == content.Content ? bytes
            : throw new InvalidDataException($"{content.Digest} in {_path} is damaged");
    }

    private static string BlobOf(ContentDescriptor content) => $"blobs/sha256/{content.Content.Hex}";

    private static ImageReference Parse(string name)
    {
        try
        {
            return ImageReference.Parse(name);
        }
        catch (FormatException wrong)
        {
            throw new InvalidDataException(wrong.Message, wrong);
        }
    }

    private bool Has(string name) => _places?.ContainsKey(name) ?? File.Exists(Path.Combine(_path, name));

    private long SizeOf(string name)
    {
        using var content = Open(name);
        return content.Length;
    }

    private byte[] Read(string name)
    {
        using var content = Open(name);
        if (content.Length > DocumentSizeMaxBytes) throw new InvalidDataException($"{name} in {_path} is too large");
        var bytes = new byte[content.Length];
        content.ReadExactly(bytes);
        return bytes;
    }

    private Stream Open(string name)
    {
        if (_places is null)
        {
            var file = Path.Combine(_path, Inside(name));
            return File.Exists(file) ? File.OpenRead(file) : throw Missing(name);
        }

        return _places.TryGetValue(Inside(name), out var place)
            ? new FilePart(_file!, place.At, place.SizeBytes) : throw Missing(name);
    }

    private InvalidDataException Missing(string name) => new($"{_path} is not whole: it has no {name}");

    // Names in an archive stay in it.
    private static string Inside(string name) => Path.GetFullPath(name, "/")[1..];

    /// <param name="Digest">Null: the archive has no manifest.</param>
    /// <param name="Config">The name of a file in the archive, as are the layers.</param>
    private sealed record Found(ImmutableArray<ImageReference> Names, ContentDigest? Digest, string Config,
        ImmutableArray<string> Layers);

    private readonly record struct Place(long At, long SizeBytes);
}
