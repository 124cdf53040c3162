using ControlPlane.Images;

namespace ControlPlane.ApiServer.Images;

/// <summary>What the registry needs of a manifest or index: its media type and the content that it refers to.</summary>
internal sealed record ManifestOutline(string MediaType, bool IsIndex, List<(string Digest, long Size)> Children)
{
    public const int SizeMaxBytes = 1 << 20;

    /// <exception cref="DistributionException">The JSON is not a manifest.</exception>
    public static ManifestOutline Parse(byte[] json)
    {
        try
        {
            // Clients must not be able to disagree on what a stored manifest refers to.
            var manifest = ImageManifest.Parse(json, rejectsDuplicates: true);
            var isIndex = manifest.MediaType is ImageManifest.OciIndex or ImageManifest.DockerList;
            if (manifest.SchemaVersion != 2
                || !(isIndex || manifest.MediaType is ImageManifest.OciManifest or ImageManifest.DockerManifest))
            {
                throw Invalid("it must have schemaVersion 2 and the mediaType of an OCI or Docker manifest or index");
            }

            var children = isIndex ? manifest.Manifests : manifest.Layers.RemoveAll(IsHostedElsewhere)
                .Add(manifest.Config ?? throw Invalid("config is required"));
            return new(manifest.MediaType, isIndex, [.. children.Select(child => (child.Digest ?? "", child.Size))]);
        }
        catch (Exception malformed) when (malformed is InvalidDataException or InvalidOperationException)
        {
            throw Invalid(malformed.Message);
        }
    }

    public static DistributionException Invalid(string reason) =>
        new(400, "MANIFEST_INVALID", $"invalid manifest: {reason}");

    private static bool IsHostedElsewhere(ContentDescriptor layer) => layer is { Urls: [_, ..], MediaType: { } type }
        && (type.Contains("foreign") || type.Contains("nondistributable"));
}
