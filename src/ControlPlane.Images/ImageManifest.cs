using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace ControlPlane.Images;

/// <summary>
/// An image manifest, or an index that lists one manifest per platform. The OCI and Docker formats have the same
/// fields.
/// </summary>
internal sealed record ImageManifest
{
    public const string OciIndex = "application/vnd.oci.image.index.v1+json";
    public const string OciManifest = "application/vnd.oci.image.manifest.v1+json";
    public const string DockerList = "application/vnd.docker.distribution.manifest.list.v2+json";
    public const string DockerManifest = "application/vnd.docker.distribution.manifest.v2+json";

    /// <summary>The accepted media types, in order of preference.</summary>
    public const string MediaTypes = $"{OciIndex}, {OciManifest}, {DockerList}, {DockerManifest}";

    // Bounds the walk through nested indexes.
    private const int ManifestsReadMax = 32;

    private readonly ImmutableArray<ContentDescriptor> _manifests;

    /// <summary>The host's architecture, as named in images.</summary>
    public static string Architecture => ImagePlatform.OfHost.Architecture!;

    public int SchemaVersion { get; init; }

    /// <summary>Optional in OCI's JSON, where the other fields imply it.</summary>
    public string MediaType
    {
        get
        {
            if (field is { Length: > 0 }) return field;
            var listsManifests = IsIndex || (Config is null && !_manifests.IsDefault);
            return listsManifests ? OciIndex : OciManifest;
        }

        init;
    } = "";

    /// <summary>Set only in an index.</summary>
    public ImmutableArray<ContentDescriptor> Manifests
    {
        get => _manifests.IsDefault ? [] : _manifests;
        init => _manifests = value;
    }

    /// <summary>Set only in an image manifest.</summary>
    public ContentDescriptor? Config { get; init; }

    /// <summary>The layers, from the lowest to the highest.</summary>
    public ImmutableArray<ContentDescriptor> Layers { get; init => field = value.IsDefault ? [] : value; } = [];

    [JsonIgnore]
    public bool IsIndex => !Manifests.IsEmpty;

    /// <param name="rejectsDuplicates">Whether a repeated key is an error. Otherwise the last one wins.</param>
    /// <exception cref="InvalidDataException">The JSON is not a manifest.</exception>
    public static ImageManifest Parse(ReadOnlySpan<byte> json, bool rejectsDuplicates = false) =>
        ImageJson.Read(json, (rejectsDuplicates ? ImageJson.Strict : ImageJson.Default).ImageManifest, "manifest");

    /// <summary>
    /// Returns the entries of this index that a host can run, best first. Entries without a platform come last.
    /// </summary>
    public IEnumerable<ContentDescriptor> CandidatesFor(ImagePlatform host) => Manifests
        .Select(entry => (Entry: entry, Rank: entry.Platform is null ? int.MaxValue : entry.Platform.RankOn(host)))
        .Where(pair => pair.Rank is not null).OrderBy(pair => pair.Rank).Select(pair => pair.Entry);

    /// <summary>
    /// Resolves this index, including nested indexes, to the image manifest for a host. An image manifest resolves to
    /// itself.
    /// </summary>
    /// <exception cref="InvalidDataException">
    /// No manifest matches. The message lists the available platforms.
    /// </exception>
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
            + (platforms.Count == 0 ? "" : $"; available platforms: {string.Join(", ", platforms)}"));
    }

    // Helm charts, signatures and other artifacts have a config of their own type.
    private bool IsImage => Config is
    {
        MediaType: null or "" or "application/vnd.oci.image.config.v1+json" or "application/octet-stream"
            or "application/vnd.docker.container.image.v1+json",
    };
}

/// <summary>An OCI content descriptor.</summary>
/// <param name="Size">The size in bytes.</param>
internal sealed record ContentDescriptor(string? Digest, long Size = 0, string? MediaType = null,
    ImagePlatform? Platform = null, IReadOnlyDictionary<string, string>? Annotations = null)
{
    /// <summary>Alternative URLs for the content.</summary>
    public ImmutableArray<string> Urls { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <exception cref="InvalidDataException">The digest is not a valid SHA-256 digest.</exception>
    [JsonIgnore]
    public ContentDigest Content => ContentDigest.Parse(Digest);
}

/// <summary>
/// Parses image documents as leniently as Go does: names are case-insensitive and any field may be null.
/// </summary>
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
    /// <summary>Like <c>Default</c>, but rejects repeated keys.</summary>
    public static ImageJson Strict => field ??=
        new(new JsonSerializerOptions(Default.Options) { AllowDuplicateProperties = false });

    /// <exception cref="InvalidDataException">The JSON is empty or malformed.</exception>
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
