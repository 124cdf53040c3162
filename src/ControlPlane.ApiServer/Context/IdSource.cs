using System.Security.Cryptography;

namespace ControlPlane.ApiServer.Context;

/// <summary>
/// Generates UIDs and <c>generateName</c> suffixes. The pipeline's only source of randomness; tests override it.
/// </summary>
public class IdSource
{
    // Kubernetes' alphabet. It has no vowels or look-alike characters, so suffixes never form words.
    private const string SuffixAlphabet = "bcdfghjklmnpqrstvwxz2456789";

    private const int UidSize = 16;

    // Buffers random bytes, because the system call costs more than the rest of generating a UID.
    private readonly byte[] _random = new byte[256 * UidSize];
    private readonly Lock _lock = new();
    private int _unusedLength;

    /// <summary>Returns a random UUID (RFC 9562, version 4) in lower case with dashes.</summary>
    public virtual string NewUid()
    {
        lock (_lock)
        {
            if (_unusedLength == 0)
            {
                RandomNumberGenerator.Fill(_random);
                _unusedLength = _random.Length;
            }

            var uid = _random.AsSpan(_unusedLength -= UidSize, UidSize);
            // Set the version and variant bits.
            uid[6] = (byte)((uid[6] & 0x0F) | 0x40);
            uid[8] = (byte)((uid[8] & 0x3F) | 0x80);
            return new Guid(uid, bigEndian: true).ToString();
        }
    }

    /// <summary>Returns five random characters to append to <c>generateName</c>.</summary>
    public virtual string NewNameSuffix() => RandomNumberGenerator.GetString(SuffixAlphabet, 5);
}
