using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace ControlPlane.Agent.Images;

/// <summary>A manifest of one image, or an index that names one manifest for each platform. OCI's and Docker's have the
/// same fields.</summary>
internal sealed record ImageManifest
{
    /// <summary>A registry answers in the first of these forms that it has.</summary>
    public const string MediaTypes =
        "application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, "
            + "application/vnd.docker.distribution.manifest.list.v2+json, "
            + "application/vnd.docker.distribution.manifest.v2+json";

    // Bounds the walk through nested indexes.
    private const int ManifestsReadMax = 32;

    /// <summary>The processor of this machine, as images name it.</summary>
    public static string Architecture => ImagePlatform.OfHost.Architecture!;

    public int SchemaVersion { get; init; }

    /// <summary>In an index only.</summary>
    public ImmutableArray<ContentDescriptor> Manifests { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>In a manifest only.</summary>
    public ContentDescriptor? Config { get; init; }

    /// <summary>From the lowest to the highest.</summary>
    public ImmutableArray<ContentDescriptor> Layers { get; init => field = value.IsDefault ? [] : value; } = [];

    [JsonIgnore]
    public bool IsIndex => !Manifests.IsEmpty;

    /// <exception cref="InvalidDataException">Not a manifest.</exception>
    public static ImageManifest Parse(ReadOnlySpan<byte> json) =>
        ImageJson.Read(json, ImageJson.Default.ImageManifest, "manifest");

    /// <summary>The entries of this index that a host may run, best first. Entries without a platform come
    /// last.</summary>
    public IEnumerable<ContentDescriptor> CandidatesFor(ImagePlatform host) => Manifests
        .Select(entry => (Entry: entry, Rank: entry.Platform is null ? int.MaxValue : entry.Platform.RankOn(host)))
        .Where(pair => pair.Rank is not null).OrderBy(pair => pair.Rank).Select(pair => pair.Entry);

    /// <summary>Follows this index, and indexes in it, to the image manifest for a host. An image manifest is its own
    /// result.</summary>
    /// <exception cref="InvalidDataException">There is none; the message lists the platforms there are.</exception>
    public async Task<ImageManifest> ResolveAsync(ImagePlatform host, Func<ContentDescriptor, Task<ImageManifest>> read)
    {
        if (!IsIndex) return this;
        var indexes = new List<ImageManifest> { this };
        var pending = new Stack<ContentDescriptor>(CandidatesFor(host).Reverse());
        for (var count = 0; count < ManifestsReadMax && pending.TryPop(out var entry); count++)
        {
            var manifest = await read(entry);
            if (manifest.IsImage) return manifest;
            indexes.Add(manifest);
            foreach (var inner in manifest.CandidatesFor(host).Reverse()) pending.Push(inner);
        }

        throw NoImageFor(host, indexes);
    }

    /// <exception cref="InvalidDataException">This is not the manifest of a container image.</exception>
    public ContentDescriptor RequireConfig() => IsImage ? Config! : throw new InvalidDataException(
        SchemaVersion == 1 ? "the image has a Docker schema 1 manifest: push it again with a current tool"
            : $"the manifest is not that of a container image: its config is {Config?.MediaType ?? "missing"}");

    public static InvalidDataException NoImageFor(ImagePlatform host, IEnumerable<ImageManifest> indexes)
    {
        // Attestations are listed beside images, as platform unknown/unknown.
        var platforms = indexes.SelectMany(index => index.Manifests).Select(entry => entry.Platform)
            .Where(platform => platform is { Os: not "unknown" }).Distinct().ToList();
        return new($"no image for {host with { Variant = null }}"
            + (platforms.Count == 0 ? "" : $"; there are images for {string.Join(", ", platforms)}"));
    }

    // Helm charts, signatures and other artifacts have a config of their own type.
    private bool IsImage => Config is
    {
        MediaType: null or "" or "application/vnd.oci.image.config.v1+json" or "application/octet-stream"
            or "application/vnd.docker.container.image.v1+json",
    };
}

/// <summary>Names a piece of content.</summary>
/// <param name="Size">In bytes.</param>
internal sealed record ContentDescriptor(string? Digest, long Size = 0, string? MediaType = null,
    ImagePlatform? Platform = null, IReadOnlyDictionary<string, string>? Annotations = null)
{
    /// <summary>Other places that serve the content.</summary>
    public ImmutableArray<string> Urls { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <exception cref="InvalidDataException">It cannot be checked.</exception>
    [JsonIgnore]
    public ContentDigest Content => ContentDigest.Parse(Digest);
}

/// <summary>Reads the documents of images, which others wrote. As in Go, names ignore case and every field may be
/// null.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull, PropertyNameCaseInsensitive = true,
    Converters = [typeof(LenientListConverter<string>), typeof(LenientListConverter<ContentDescriptor>),
        typeof(LenientListConverter<SavedImage>)])]
[JsonSerializable(typeof(ContentDescriptor))]
[JsonSerializable(typeof(SavedImage))]
[JsonSerializable(typeof(ImageManifest))]
[JsonSerializable(typeof(ImageConfig))]
[JsonSerializable(typeof(StoredImage))]
[JsonSerializable(typeof(ImmutableArray<SavedImage>))]
internal sealed partial class ImageJson : JsonSerializerContext
{
    /// <exception cref="InvalidDataException">The text is not what it should be.</exception>
    public static T Read<T>(
        ReadOnlySpan<byte> json, System.Text.Json.Serialization.Metadata.JsonTypeInfo<T> type, string what)
    {
        try
        {
            return JsonSerializer.Deserialize(json, type) ?? throw new InvalidDataException($"the {what} is empty");
        }
        catch (JsonException wrong)
        {
            throw new InvalidDataException($"the {what} of the image cannot be read: {wrong.Message}", wrong);
        }
    }
}
