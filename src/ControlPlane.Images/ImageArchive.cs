using System.Collections.Immutable;
using ControlPlane.Images.Layers;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Images;

/// <summary>
/// Reads images from a <c>docker save</c> archive, or from an OCI layout in an archive or a directory.
/// </summary>
internal sealed class ImageArchive
{
    private const string NameAnnotation = "org.opencontainers.image.ref.name";
    private const string FullNameAnnotation = "io.containerd.image.name";
    private const int DocumentSizeMaxBytes = 4 << 20;

    private readonly string _path;

    /// <summary>The location of each file in the archive. Null for a directory.</summary>
    private readonly Dictionary<string, FileRange>? _entries;
    private readonly SafeFileHandle? _file;

    /// <summary>Reads a directory.</summary>
    public ImageArchive(string path) => _path = path;

    /// <summary>Indexes a tar file.</summary>
    /// <param name="path">Its name in error messages.</param>
    /// <param name="file">The uncompressed archive. The caller keeps it open.</param>
    /// <exception cref="InvalidDataException">The archive is corrupt.</exception>
    public ImageArchive(string path, FileStream file)
    {
        _path = path;
        _file = file.SafeFileHandle;
        _entries = new(StringComparer.Ordinal);
        var links = new Dictionary<string, string>(StringComparer.Ordinal);
        var archive = new LayerReader(file);
        while (archive.Next() is { } entry)
        {
            var name = NormalizePath(entry.Name);
            if (entry.Kind == LayerEntryKind.File) _entries[name] = new(file.Position, entry.SizeBytes);

            // A layer shared by two images is stored once and linked from the second.
            else if (entry.Kind == LayerEntryKind.SymbolicLink)
            {
                links[name] = NormalizePath(entry.Target is ['/', ..] ? entry.Target : $"{name}/../{entry.Target}");
            }
            else if (entry.Kind == LayerEntryKind.HardLink) links[name] = NormalizePath(entry.Target);
        }

        foreach (var (name, target) in links)
        {
            if (_entries.TryGetValue(target, out var place)) _entries[name] = place;
        }
    }

    /// <summary>The name for error messages.</summary>
    public string Source => _path;

    /// <exception cref="InvalidDataException">The archive contains no images or is corrupt.</exception>
    public async Task<IEnumerable<ArchivedImage>> ListAsync(ImagePlatform host)
    {
        if (Has("manifest.json")) return ReadDockerArchive();
        if (Has("index.json")) return await ReadOciLayoutAsync(host);
        throw new InvalidDataException(
            $"{_path} is neither a `docker save` archive nor an OCI layout: it has no manifest.json or index.json");
    }

    private IEnumerable<ArchivedImage> ReadDockerArchive() =>
        ImageJson.Read(Read("manifest.json"), ImageJson.Default.ImmutableArraySavedImage, "list").Select(
            image => new ArchivedImage([.. (image.Names.IsDefault ? [] : image.Names).Select(Parse)], null,
                image.Config ?? throw Missing("Config in manifest.json"), image.Layers.IsDefault ? [] : image.Layers));

    private async Task<IEnumerable<ArchivedImage>> ReadOciLayoutAsync(ImagePlatform host)
    {
        var index = ImageManifest.Parse(Read("index.json"));
        var found = new List<ArchivedImage>();
        foreach (var listed in index.CandidatesFor(host))
        {
            var manifest = await ImageManifest.Parse(ReadVerified(listed))
                .ResolveAsync(host, entry => Task.FromResult(ImageManifest.Parse(ReadVerified(entry))));
            var config = manifest.RequireConfig();
            var text = listed.Annotations?.GetValueOrDefault(FullNameAnnotation)
                ?? listed.Annotations?.GetValueOrDefault(NameAnnotation);
            // A bare tag, such as "1.2", is not an image name.
            ImmutableArray<ImageReference> names = text is not null && text.AsSpan().ContainsAny('/', ':')
                ? [Parse(text)] : [];
            _ = ReadVerified(config);

            // Variants of one image share a name. Keep the first, which is the best match.
            if (listed.Platform is not null && found.Any(other => other.Names.SequenceEqual(names))) continue;
            found.Add(new(names, listed.Content, BlobOf(config), [.. manifest.Layers.Select(BlobOf)]));
        }

        return found.Count > 0 ? found : throw ImageManifest.NoImageFor(host, [index]);
    }

    private byte[] ReadVerified(ContentDescriptor content)
    {
        var bytes = Read(BlobOf(content));
        return ContentDigest.Of(bytes) == content.Content ? bytes
            : throw new InvalidDataException($"{content.Digest} in {_path} is corrupt");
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

    private bool Has(string name) => _entries?.ContainsKey(name) ?? File.Exists(Path.Combine(_path, name));

    public long SizeOf(string name)
    {
        using var content = Open(name);
        return content.Length;
    }

    public byte[] Read(string name)
    {
        using var content = Open(name);
        if (content.Length > DocumentSizeMaxBytes) throw new InvalidDataException($"{name} in {_path} is too large");
        var bytes = new byte[content.Length];
        content.ReadExactly(bytes);
        return bytes;
    }

    public Stream Open(string name)
    {
        if (_entries is null)
        {
            var file = Path.Join(_path, NormalizePath(name));
            return File.Exists(file) ? File.OpenRead(file) : throw Missing(name);
        }

        return _entries.TryGetValue(NormalizePath(name), out var place)
            ? new FileRangeStream(_file!, place.At, place.SizeBytes) : throw Missing(name);
    }

    private InvalidDataException Missing(string name) => new($"{_path} is incomplete: {name} is missing");

    // Normalizes a path so that it cannot escape the archive.
    private static string NormalizePath(string name) => SlashPath.Normalize(SlashPath.FromLocal(name));

    /// <param name="Digest">Null if the archive has no image manifest.</param>
    /// <param name="Config">A path in the archive, like each of the layers.</param>
    public sealed record ArchivedImage(ImmutableArray<ImageReference> Names, ContentDigest? Digest, string Config,
        ImmutableArray<string> Layers);

    private readonly record struct FileRange(long At, long SizeBytes);
}
