using System.Security.Cryptography;
using System.Text;

namespace ControlPlane.ApiServer.Images;

/// <summary>A repository, whose path in the registry is <c>NAMESPACE/NAME</c>.</summary>
internal sealed record ImageRepository(string Namespace, string NamespaceUid, string Name)
{
    /// <summary>
    /// Returns the name of the ImageTag for a tag or digest: <c>web.v1</c> for <c>web:v1</c>. It ends in a hash if
    /// that form would be invalid or ambiguous.
    /// </summary>
    public string ObjectNameOf(string reference)
    {
        var plain = $"{Name}.{reference}";
        if (!Name.Contains('.') && plain.Length <= 253 && plain.Split('.').All(IsLabel)) return plain;
        var readable = string.Concat(Name.Take(40).Select(letter => char.IsAsciiLetterOrDigit(letter) ? letter : '-'));
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes($"{Name}:{reference}"));
        return $"{readable}-{Convert.ToHexStringLower(hash.AsSpan(0, 10))}";

        static bool IsLabel(string part) => part is [not '-', ..] and [.., not '-']
            && part.All(letter => letter is (>= 'a' and <= 'z') or (>= '0' and <= '9') or '-');
    }

    /// <exception cref="DistributionException">The digest is invalid.</exception>
    public BlobId BlobOf(string digest) => BlobId.Parse(NamespaceUid, digest);

    public override string ToString() => $"{Namespace}/{Name}";
}
