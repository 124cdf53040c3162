using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace ControlPlane.Backups.Storage;

/// <summary>Reads and writes the age v1 file format with X25519 recipients (ADR 106).</summary>
internal static class AgeFile
{
    private const string Version = "age-encryption.org/v1";
    private const int ChunkBytes = 64 << 10, TagBytes = 16, FileKeyBytes = 16, SaltBytes = 16, NonceBytes = 12;
    private const int HeaderBytesMax = 64 << 10;

    /// <param name="recipients">Public keys, each of which can decrypt the file.</param>
    public static async Task EncryptAsync(
        Stream plain, Stream output, IEnumerable<byte[]> recipients, CancellationToken cancellationToken)
    {
        var fileKey = RandomNumberGenerator.GetBytes(FileKeyBytes);
        var header = $"{Version}\n{string.Concat(recipients.Select(recipient => Wrap(fileKey, recipient)))}---";
        var salt = RandomNumberGenerator.GetBytes(SaltBytes);
        byte[] start = [.. Encoding.ASCII.GetBytes($"{header} {Encode(MacOf(header, fileKey))}\n"), .. salt];
        await output.WriteAsync(start, cancellationToken);
        using var cipher = new ChaCha20Poly1305(Derive(fileKey, salt, "payload"));
        await TransformAsync(plain, ChunkBytes, output, (nonce, chunk, result) =>
        {
            cipher.Encrypt(nonce, chunk, result.AsSpan(0, chunk.Count), result.AsSpan(chunk.Count, TagBytes));
            return chunk.Count + TagBytes;
        }, cancellationToken);
    }

    /// <summary>Writes only authenticated chunks, but detects truncation only at the end.</summary>
    /// <param name="identities">Private keys.</param>
    /// <param name="keyFlag">The flag that the keys come from, which the error names if none of them fits.</param>
    /// <exception cref="InvalidDataException">No key fits, or the file is corrupt or incomplete.</exception>
    public static async Task DecryptAsync(
        Stream input, Stream plain, IReadOnlyList<byte[]> identities, string keyFlag,
        CancellationToken cancellationToken)
    {
        try
        {
            var lines = await ReadHeaderAsync(input, cancellationToken);
            var fileKey = FileKeyOf(lines, identities)
                ?? throw new InvalidDataException($"it is encrypted to another key; check {keyFlag}");
            var mac = MacOf($"{string.Join('\n', lines[..^1])}\n---", fileKey);
            if (!CryptographicOperations.FixedTimeEquals(mac, Decode(lines[^1][4..]))) throw new FormatException();

            var salt = new byte[SaltBytes];
            await input.ReadExactlyAsync(salt, cancellationToken);
            using var cipher = new ChaCha20Poly1305(Derive(fileKey, salt, "payload"));
            await TransformAsync(input, ChunkBytes + TagBytes, plain, (nonce, chunk, result) =>
            {
                var count = chunk.Count >= TagBytes ? chunk.Count - TagBytes : throw new EndOfStreamException();
                cipher.Decrypt(nonce, chunk[..count], chunk[count..], result.AsSpan(0, count));
                return count;
            }, cancellationToken);
        }
        catch (Exception corrupt) when (corrupt is CryptographicException or FormatException or EndOfStreamException)
        {
            throw new InvalidDataException("it is corrupt or incomplete; use another copy or backup", corrupt);
        }
    }

    /// <summary>Reads only the header. Returns false if it is for other keys, or is corrupt.</summary>
    public static async Task<bool> IsForAsync(
        Stream input, IReadOnlyList<byte[]> identities, CancellationToken cancellationToken)
    {
        try
        {
            return FileKeyOf(await ReadHeaderAsync(input, cancellationToken), identities) is not null;
        }
        catch (Exception corrupt)
            when (corrupt is CryptographicException or FormatException or EndOfStreamException or InvalidDataException)
        {
            return false;
        }
    }

    private static byte[]? FileKeyOf(List<string> header, IReadOnlyList<byte[]> identities) =>
        header.Zip(header.Skip(1))
            .SelectMany(stanza => identities.Select(identity => Unwrap(stanza.First, stanza.Second, identity)))
            .FirstOrDefault(key => key is not null);

    // A chunk's nonce is its index and whether it is the last, so this reads one byte ahead.
    private static async Task TransformAsync(Stream input, int chunkBytes, Stream output,
        Func<byte[], ArraySegment<byte>, byte[], int> transform, CancellationToken cancellationToken)
    {
        var buffer = new byte[chunkBytes + 1];
        var result = new byte[ChunkBytes + TagBytes];
        var nonce = new byte[NonceBytes];
        for (var index = 0L; nonce[^1] == 0; index++)
        {
            var count = index == 0 ? 0 : 1;
            count += await input.ReadAtLeastAsync(
                buffer.AsMemory(count), buffer.Length - count, throwOnEndOfStream: false, cancellationToken);
            BinaryPrimitives.WriteInt64BigEndian(nonce.AsSpan(3), index);
            if (count <= chunkBytes) nonce[^1] = 1;
            var length = transform(nonce, new(buffer, 0, Math.Min(count, chunkBytes)), result);
            await output.WriteAsync(result.AsMemory(0, length), cancellationToken);
            buffer[0] = buffer[^1];
        }
    }

    private static async Task<List<string>> ReadHeaderAsync(Stream input, CancellationToken cancellationToken)
    {
        var lines = new List<string>();
        var line = new StringBuilder();
        var next = new byte[1];
        for (var count = 0; count < HeaderBytesMax; count++)
        {
            await input.ReadExactlyAsync(next, cancellationToken);
            if (count <= Version.Length && next[0] != $"{Version}\n"[count])
            {
                throw new InvalidDataException(count == 0 && next[0] == '-'
                    ? "it seems to be ASCII-armored; decrypt it with `age -d`, and encrypt it again without -a"
                    : "it is not an encrypted backup; for a snapshot, use `snapshot restore`");
            }

            line.Append((char)next[0]);
            if (next[0] != '\n') continue;
            lines.Add(line.ToString(0, line.Length - 1));
            if (lines[^1].StartsWith("--- ", StringComparison.Ordinal)) return lines;
            line.Clear();
        }

        throw new FormatException();
    }

    private static string Wrap(byte[] fileKey, byte[] recipient)
    {
        var ephemeral = AgeKeys.NewPrivate();
        var share = AgeKeys.PublicOf(ephemeral);
        var body = new byte[FileKeyBytes + TagBytes];
        using var cipher = WrappingCipher(AgeKeys.Agree(ephemeral, recipient), share, recipient);
        cipher.Encrypt(new byte[NonceBytes], fileKey, body.AsSpan(0, FileKeyBytes), body.AsSpan(FileKeyBytes));
        return $"-> X25519 {Encode(share)}\n{Encode(body)}\n";
    }

    // Returns null unless the two lines are a stanza for this key.
    private static byte[]? Unwrap(string arguments, string encodedBody, byte[] identity)
    {
        if (arguments.Split(' ') is not ["->", "X25519", var encodedShare]) return null;
        var share = Decode(encodedShare);
        var body = Decode(encodedBody);
        var fileKey = new byte[FileKeyBytes];
        using var cipher = WrappingCipher(AgeKeys.Agree(identity, share), share, AgeKeys.PublicOf(identity));
        try
        {
            cipher.Decrypt(new byte[NonceBytes], body[..FileKeyBytes], body[FileKeyBytes..], fileKey);
            return fileKey;
        }
        catch (AuthenticationTagMismatchException)
        {
            return null;
        }
    }

    private static ChaCha20Poly1305 WrappingCipher(byte[] secret, byte[] share, byte[] recipient) =>
        new(Derive(secret, [.. share, .. recipient], $"{Version}/X25519"));

    private static byte[] MacOf(string header, byte[] fileKey) =>
        HMACSHA256.HashData(Derive(fileKey, [], "header"), Encoding.Latin1.GetBytes(header));

    private static byte[] Derive(byte[] secret, byte[] salt, string label) =>
        HKDF.DeriveKey(HashAlgorithmName.SHA256, secret, 32, salt, Encoding.ASCII.GetBytes(label));

    private static string Encode(byte[] bytes) => Convert.ToBase64String(bytes).TrimEnd('=');

    // Every value that we read has 32 bytes, and must be canonical.
    private static byte[] Decode(string text) =>
        Convert.FromBase64String($"{text}=") is { Length: 32 } bytes && Encode(bytes) == text
            ? bytes
            : throw new FormatException();
}
