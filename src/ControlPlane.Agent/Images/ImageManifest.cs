using System.Collections.Immutable;
using System.Runtime.InteropServices;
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

    /// <summary>The processor of this machine, as images name it.</summary>
    public static string Architecture { get; } = RuntimeInformation.OSArchitecture switch
    {
        System.Runtime.InteropServices.Architecture.X64 => "amd64",
        var other => other.ToString().ToLowerInvariant(),
    };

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

    /// <summary>The manifest of this index for a machine.</summary>
    /// <exception cref="InvalidDataException">There is none; the message names what there is.</exception>
    public ContentDescriptor ChooseFor(string architecture)
    {
        // Attestations are listed beside images, as platform unknown/unknown.
        var images = Manifests.Where(manifest => manifest.Platform?.Os != "unknown").ToList();
        var fitting = images.Where(manifest => manifest.Platform is null
            || manifest.Platform.Os == "linux" && manifest.Platform.Architecture == architecture).ToList();
        return fitting.FirstOrDefault(manifest => manifest.Platform is not null) ?? fitting.FirstOrDefault()
            ?? throw new InvalidDataException($"no image for linux/{architecture}; there are images for "
                + string.Join(", ", images.Select(manifest => $"{manifest.Platform}").Distinct()));
    }
}

/// <summary>Names a piece of content.</summary>
/// <param name="Size">In bytes.</param>
internal sealed record ContentDescriptor(string? Digest, long Size = 0, string? MediaType = null,
    ImagePlatform? Platform = null, IReadOnlyDictionary<string, string>? Annotations = null)
{
    /// <exception cref="InvalidDataException">It cannot be checked.</exception>
    [JsonIgnore]
    public ContentDigest Content => ContentDigest.Parse(Digest);
}

internal sealed record ImagePlatform(string? Os, string? Architecture, string? Variant = null)
{
    public override string ToString() => $"{Os}/{Architecture}{(string.IsNullOrEmpty(Variant) ? "" : $"/{Variant}")}";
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
