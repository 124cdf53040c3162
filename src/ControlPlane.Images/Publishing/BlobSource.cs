using System.Security.Cryptography;
using System.Text.Json.Nodes;
using ControlPlane.Images.Layers;

namespace ControlPlane.Images.Publishing;

/// <summary>A blob whose content is opened, or downloaded, only if the target registry lacks it.</summary>
/// <param name="OpenAsync">Returns a seekable stream, which the caller disposes.</param>
internal sealed record BlobSource(
    ContentDigest Digest, long SizeBytes, string MediaType, Func<CancellationToken, Task<Stream>> OpenAsync)
{
    public const string LayerType = "application/vnd.oci.image.layer.v1.tar";

    /// <summary>Reads a local layer to determine its digest and compression.</summary>
    public static BlobSource OfLayer(Func<Stream> open)
    {
        using var content = open();
        var suffix = Decompression.SuffixOf(content);
        return new(DigestOf(content), content.Length, LayerType + suffix, _ => Task.FromResult(open()));
    }

    public static ContentDigest DigestOf(Stream content) =>
        ContentDigest.Parse($"sha256:{Convert.ToHexStringLower(SHA256.HashData(content))}");

    public JsonObject ToDescriptor() =>
        new() { ["mediaType"] = MediaType, ["digest"] = Digest.ToString(), ["size"] = SizeBytes };
}
