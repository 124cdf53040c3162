using System.Security.Cryptography;

namespace ControlPlane.Replica;

/// <summary>
/// A 256-bit key that seals data with AES-GCM, in the envelope of docs/internals/formats/encryption.md. Thread-safe.
/// </summary>
public sealed class EncryptionKey
{
    public const int SizeBytes = 32;

    private const int IdStart = 4, SaltStart = 12, TagStart = 36, DataStart = 52;

    private readonly byte[] _secret;

    /// <exception cref="FormatException">The secret has the wrong length.</exception>
    public EncryptionKey(byte[] secret)
    {
        if (secret.Length != SizeBytes) throw new FormatException($"a key has {SizeBytes} bytes, not {secret.Length}");
        _secret = secret;
        Id = Convert.ToHexStringLower(SHA256.HashData(secret).AsSpan(0, SaltStart - IdStart));
    }

    /// <summary>Identifies the key without revealing it.</summary>
    public string Id { get; }

    public ReadOnlySpan<byte> Secret => _secret;

    // 0xc1 starts neither MessagePack nor UTF-8.
    private static ReadOnlySpan<byte> Magic => [0xc1, (byte)'E', (byte)'N', 1];

    public static EncryptionKey Generate() => new(RandomNumberGenerator.GetBytes(SizeBytes));

    /// <summary>Returns the ID of the key that sealed the data, or null if it is not an envelope.</summary>
    public static string? IdIn(ReadOnlySpan<byte> data) =>
        data.Length >= DataStart && data.StartsWith(Magic) ? Convert.ToHexStringLower(data[IdStart..SaltStart]) : null;

    /// <param name="context">Where the data is stored. The envelope opens only with the same context.</param>
    public byte[] Seal(ReadOnlySpan<byte> data, ReadOnlySpan<byte> context) => Seal(data, context, NewSalt());

    /// <exception cref="InvalidDataException">The envelope was altered, or has another key or context.</exception>
    public byte[] Open(ReadOnlySpan<byte> envelope, ReadOnlySpan<byte> context)
    {
        if (IdIn(envelope) != Id) throw new InvalidDataException($"the data is not encrypted with key {Id}");
        var data = new byte[envelope.Length - DataStart];
        using var aes = CipherFor(envelope[SaltStart..TagStart], context);
        try
        {
            aes.Decrypt(new byte[12], envelope[DataStart..], envelope[TagStart..DataStart], data);
            return data;
        }
        catch (AuthenticationTagMismatchException altered)
        {
            throw new InvalidDataException($"data that is encrypted with key {Id} was altered", altered);
        }
    }

    internal static byte[] NewSalt() => RandomNumberGenerator.GetBytes(TagStart - SaltStart);

    /// <summary>Deterministic. A salt must never be reused with the same context for different data.</summary>
    internal byte[] Seal(ReadOnlySpan<byte> data, ReadOnlySpan<byte> context, byte[] salt)
    {
        var envelope = new byte[DataStart + data.Length];
        Magic.CopyTo(envelope);
        Convert.FromHexString(Id).CopyTo(envelope, IdStart);
        salt.CopyTo(envelope, SaltStart);
        using var aes = CipherFor(salt, context);
        aes.Encrypt(new byte[12], data, envelope.AsSpan(DataStart), envelope.AsSpan(TagStart..DataStart));
        return envelope;
    }

    // Each envelope has its own subkey, so the nonce is constant and GCM's limit of 2^32 messages does not apply.
    private AesGcm CipherFor(ReadOnlySpan<byte> salt, ReadOnlySpan<byte> context) =>
        new(HMACSHA256.HashData(_secret, (byte[])[.. salt, .. context]), DataStart - TagStart);
}
