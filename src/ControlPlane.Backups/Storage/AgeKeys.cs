using System.Security.Cryptography;
using Org.BouncyCastle.Math.EC.Rfc7748;

namespace ControlPlane.Backups.Storage;

/// <summary>The X25519 keys of the age format, and their Bech32 (BIP 173) encoding.</summary>
internal static class AgeKeys
{
    public const int SizeBytes = 32;

    private const string PublicPrefix = "age", PrivatePrefix = "age-secret-key-";
    private const string Alphabet = "qpzry9x8gf2tvdw0s3jn54khce6mua7l";
    private const int DataLength = 52, ChecksumLength = 6;

    public static byte[] NewPrivate() => RandomNumberGenerator.GetBytes(SizeBytes);

    public static byte[] PublicOf(byte[] privateKey)
    {
        var publicKey = new byte[SizeBytes];
        X25519.GeneratePublicKey(privateKey, 0, publicKey, 0);
        return publicKey;
    }

    /// <exception cref="CryptographicException">The public key is a low-order point.</exception>
    public static byte[] Agree(byte[] privateKey, byte[] publicKey)
    {
        var secret = new byte[SizeBytes];
        return X25519.CalculateAgreement(privateKey, 0, publicKey, 0, secret, 0) ? secret
            : throw new CryptographicException("invalid X25519 public key");
    }

    public static string FormatPublic(byte[] key) => Format(PublicPrefix, key);

    public static string FormatPrivate(byte[] key) => Format(PrivatePrefix, key).ToUpperInvariant();

    /// <summary>Returns null unless the string is <c>age1…</c> with a valid checksum.</summary>
    public static byte[]? ParsePublic(string text) => Parse(PublicPrefix, text);

    /// <summary>Returns null unless the string is <c>AGE-SECRET-KEY-1…</c> with a valid checksum.</summary>
    public static byte[]? ParsePrivate(string text) => Parse(PrivatePrefix, text);

    public static string FormatPrivateLines(IEnumerable<byte[]> keys) =>
        string.Concat(keys.Select(key => $"{FormatPrivate(key)}\n").Distinct());

    /// <summary>Skips lines that are not private keys.</summary>
    public static List<byte[]> ParsePrivateLines(IEnumerable<string> lines) =>
        [.. lines.Select(line => ParsePrivate(line.Trim())).OfType<byte[]>()];

    /// <summary>Returns the private keys in the file that a flag names.</summary>
    public static List<byte[]> ReadFile(string flag, string path)
    {
        if (!File.Exists(path)) throw new InputException($"{flag}: no such file; specify the private key's file");
        var keys = ParsePrivateLines(BoundedInput.ReadLines(path));
        return keys.Count > 0 ? keys : throw new InputException(
            $"{flag}: {path} has no valid AGE-SECRET-KEY-1… line; specify the file from `backup keygen`");
    }

    private static byte[]? Parse(string prefix, string text)
    {
        if (text.Length != prefix.Length + 1 + DataLength + ChecksumLength) return null;
        text = text.ToLowerInvariant();
        var groups = text.Substring(prefix.Length + 1, DataLength).Select(letter => (byte)Alphabet.IndexOf(letter));
        var key = Regroup(groups, fromBits: 5, toBits: 8)[..SizeBytes];
        return Format(prefix, key) == text ? key : null;
    }

    private static string Format(string prefix, byte[] key)
    {
        ReadOnlySpan<int> generator = [0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3];
        var data = Regroup(key, fromBits: 8, toBits: 5);
        int[] values = [.. prefix.Select(letter => letter >> 5), 0, .. prefix.Select(letter => letter & 31), .. data];
        var sum = 1;
        foreach (var value in values.Concat(new int[ChecksumLength]))
        {
            var top = sum >> 25;
            sum = ((sum & 0x1ffffff) << 5) ^ value;
            for (var bit = 0; bit < generator.Length; bit++) sum ^= ((top >> bit) & 1) * generator[bit];
        }

        var checksum = Enumerable.Range(0, ChecksumLength).Select(at => (byte)(((sum ^ 1) >> (25 - (5 * at))) & 31));
        return $"{prefix}1{string.Concat(data.Concat(checksum).Select(group => Alphabet[group]))}";
    }

    // Most significant bit first. The last group is padded with zeros.
    private static byte[] Regroup(IEnumerable<byte> values, int fromBits, int toBits) =>
    [
        .. values.SelectMany(value => Enumerable.Range(1, fromBits).Select(bit => (value >> (fromBits - bit)) & 1))
            .Chunk(toBits).Select(bits => (byte)bits.Select((bit, at) => bit << (toBits - 1 - at)).Sum()),
    ];
}
