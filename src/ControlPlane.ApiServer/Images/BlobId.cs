using System.Security.Cryptography;
using System.Text.RegularExpressions;

namespace ControlPlane.ApiServer.Images;

/// <summary>
/// Identifies a blob. Each namespace has its own copy, so knowing a digest gives no access to another namespace's
/// content, and a recreated namespace inherits nothing.
/// </summary>
internal readonly partial record struct BlobId(string NamespaceUid, string Hex)
{
    private const string Prefix = "sha256:";

    public string Digest => Prefix + Hex;

    public static BlobId Of(string namespaceUid, ReadOnlySpan<byte> content) =>
        new(namespaceUid, Convert.ToHexStringLower(SHA256.HashData(content)));

    /// <summary>Returns null unless both parts are valid, and therefore safe as file names.</summary>
    public static BlobId? TryParse(string namespaceUid, string digest) =>
        UidSyntax().IsMatch(namespaceUid) && DigestSyntax().IsMatch(digest)
            ? new(namespaceUid, digest[Prefix.Length..])
            : null;

    /// <exception cref="DistributionException">The digest is invalid.</exception>
    public static BlobId Parse(string namespaceUid, string digest) => TryParse(namespaceUid, digest)
        ?? throw new DistributionException(400, "DIGEST_INVALID",
            $"the digest \"{Excerpt.Of(digest, 80)}\" must be sha256: and 64 lowercase hex digits");

    [GeneratedRegex(@"^sha256:[0-9a-f]{64}\z")]
    private static partial Regex DigestSyntax();

    [GeneratedRegex(@"^[0-9a-zA-Z-]{1,64}\z")]
    private static partial Regex UidSyntax();
}
