using System.Security.Cryptography;

namespace ControlPlane.ApiServer.Pipeline;

/// <summary>Fresh ids and name suffixes: the pipeline's only chance. Tests give their own.</summary>
public class IdSource
{
    // Without vowels and look-alikes, as Kubernetes does, so that no suffix is a word.
    private const string SuffixAlphabet = "bcdfghjklmnpqrstvwxz2456789";

    private const int UidSize = 16;

    // Random bytes for many uids: each call to the system for them costs more than the rest of a uid.
    private readonly byte[] _random = new byte[256 * UidSize];
    private readonly Lock _lock = new();
    private int _unusedLength;

    /// <summary>A uid, lower case with dashes: a random UUID (RFC 9562, version 4).</summary>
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
            // The bits of version and variant.
            (uid[6], uid[8]) = ((byte)((uid[6] & 0x0F) | 0x40), (byte)((uid[8] & 0x3F) | 0x80));
            return new Guid(uid, bigEndian: true).ToString();
        }
    }

    /// <summary>Five characters to put behind <c>generateName</c>.</summary>
    public virtual string NewNameSuffix() => RandomNumberGenerator.GetString(SuffixAlphabet, 5);
}
