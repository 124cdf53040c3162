using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.ApiServer.Images;

/// <summary>What the registry needs of a manifest or index: its media type and the content that it refers to.</summary>
internal sealed record ManifestOutline(string MediaType, bool IsIndex, List<(string Digest, long? Size)> Children)
{
    public const int SizeMaxBytes = 1 << 20;

    private const string OciManifest = "application/vnd.oci.image.manifest.v1+json";
    private const string OciIndex = "application/vnd.oci.image.index.v1+json";
    private const string DockerManifest = "application/vnd.docker.distribution.manifest.v2+json";
    private const string DockerList = "application/vnd.docker.distribution.manifest.list.v2+json";

    /// <exception cref="DistributionException">The JSON is not a manifest.</exception>
    public static ManifestOutline Parse(byte[] json)
    {
        try
        {
            var root = JsonNode.Parse(json, documentOptions: new() { AllowDuplicateProperties = false });
            var type = root.TextOrNull("mediaType") ?? (root.At("manifests") is null ? OciManifest : OciIndex);
            var isIndex = type is OciIndex or DockerList;
            if (root.Number("schemaVersion") != 2 || !(isIndex || type is OciManifest or DockerManifest))
            {
                throw Invalid("it must have schemaVersion 2 and the mediaType of an OCI or Docker manifest or index");
            }

            // A layer with URLs is hosted elsewhere.
            var children = isIndex ? root.Items("manifests") : root.Items("layers")
                .Where(layer => layer.Count("urls") == 0 || layer.Text("mediaType") is var kind
                    && !kind.Contains("foreign") && !kind.Contains("nondistributable"))
                .Append(root.Object("config") ?? throw Invalid("config is required"));
            return new(type, isIndex, [.. children.Select(child => (child.Text("digest"), child.Number("size")))]);
        }
        catch (Exception malformed) when (malformed is JsonException or InvalidOperationException)
        {
            throw Invalid(malformed.Message);
        }
    }

    public static DistributionException Invalid(string reason) =>
        new(400, "MANIFEST_INVALID", $"invalid manifest: {reason}");
}
