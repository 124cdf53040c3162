using System.Security.Cryptography;
using System.Text;

namespace ControlPlane.Images;

/// <summary>A SHA-256 digest, which addresses content in registries and on disk.</summary>
public readonly record struct ContentDigest
{
    private const string Prefix = "sha256:";
    private const int HexLength = 64;

    private ContentDigest(string hex) => Hex = hex;

    /// <summary>64 lowercase hexadecimal digits. Safe to use as a file name.</summary>
    public string Hex { get; }

    /// <summary>Returns null unless the string is a valid SHA-256 digest.</summary>
    public static ContentDigest? TryParse(string? text) =>
        text is not null && text.StartsWith(Prefix, StringComparison.Ordinal)
            && text.Length == Prefix.Length + HexLength && text.AsSpan(Prefix.Length).IndexOfAnyExcept(
                "0123456789abcdef") < 0
            ? new(text[Prefix.Length..]) : null;

    /// <exception cref="InvalidDataException">The string is not a valid SHA-256 digest.</exception>
    public static ContentDigest Parse(string? text) => TryParse(text)
        ?? throw new InvalidDataException($"\"{text}\" is not a SHA-256 digest; no other algorithm is supported");

    public static ContentDigest Of(ReadOnlySpan<byte> content) =>
        new(Convert.ToHexStringLower(SHA256.HashData(content)));

    /// <summary>Returns the digest of the appended data and resets the hash.</summary>
    public static ContentDigest Of(IncrementalHash sha256) => new(Convert.ToHexStringLower(sha256.GetHashAndReset()));

    /// <summary>
    /// Computes a layer's ChainID, as defined by the OCI image specification. The same layer on a different base can
    /// need different owners for its implicit parent directories.
    /// </summary>
    /// <param name="below">The parent's ChainID, or null for the lowest layer.</param>
    public static ContentDigest Chain(ContentDigest? below, ContentDigest layer) =>
        below is null ? layer : Of(Encoding.ASCII.GetBytes($"{below} {layer}"));

    public override string ToString() => Prefix + Hex;
}
