using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace ControlPlane.Agent.Images;

/// <summary>An image on this machine, under one of its names.</summary>
/// <param name="Name">The whole name, see <see cref="ImageReference.ToString"/>.</param>
/// <param name="Digest">What its name resolves to in a registry: the index if it has one, else the manifest. Of its
/// configuration when it came from an archive without either.</param>
/// <param name="SizeBytes">Of its layers, as they were transferred.</param>
/// <param name="Layers">The names of the layers' folders, from the lowest to the highest.</param>
/// <param name="IsLoaded">Whether a person loaded it from an archive: no registry may have it.</param>
internal sealed record StoredImage(string Name, string Digest, long SizeBytes, DateTimeOffset StoredAt,
    ImmutableArray<string> Layers, ImageProgram Program, bool IsLoaded = false)
{
    /// <summary>The image by its content, as <c>status</c> of a pod names it:
    /// <c>docker.io/library/nginx@sha256:…</c>.</summary>
    [JsonIgnore]
    public string Id => $"{ImageReference.Parse(Name) with { Tag = null, Digest = ContentDigest.TryParse(Digest) }}";
}

/// <summary>One row of <c>manifest.json</c> in an archive that <c>docker save</c> wrote. Names are paths in the
/// archive.</summary>
internal sealed record SavedImage(
    [property: JsonPropertyName("Config")] string? Config,
    [property: JsonPropertyName("RepoTags")] ImmutableArray<string> Names,
    [property: JsonPropertyName("Layers")] ImmutableArray<string> Layers);
