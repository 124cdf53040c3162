using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace ControlPlane.Images;

/// <summary>A local image, under one of its names.</summary>
/// <param name="Name">The fully qualified name. See <see cref="ImageReference.ToString"/>.</param>
/// <param name="Digest">
/// The digest that the name resolves to in a registry: that of the index if there is one, otherwise of the manifest.
/// For an archive with neither, the digest of the configuration.
/// </param>
/// <param name="SizeBytes">The total size of the layers as transferred.</param>
/// <param name="Layers">The layers' directory names, from the lowest to the highest.</param>
/// <param name="IsLoaded">Whether it was loaded from an archive, and so may not exist in any registry.</param>
internal sealed record StoredImage(string Name, string Digest, long SizeBytes, DateTimeOffset StoredAt,
    ImmutableArray<string> Layers, ImageExecConfig Program, bool IsLoaded = false)
{
    /// <summary>The <c>imageID</c> for a pod's status: <c>docker.io/library/nginx@sha256:…</c>.</summary>
    [JsonIgnore]
    public string Id => $"{ImageReference.Parse(Name) with { Tag = null, Digest = ContentDigest.TryParse(Digest) }}";
}

/// <summary>
/// One entry of <c>manifest.json</c> in a <c>docker save</c> archive. The config and layers are paths in the archive.
/// </summary>
internal sealed record SavedImage(
    [property: JsonPropertyName("Config")] string? Config,
    [property: JsonPropertyName("RepoTags")] ImmutableArray<string> Names,
    [property: JsonPropertyName("Layers")] ImmutableArray<string> Layers);
