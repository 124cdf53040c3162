using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;

namespace ControlPlane.Controllers.Runtime.Plugins;

/// <summary>The latest result of each of one object's calls. Immutable.</summary>
/// <param name="uid">The object's UID.</param>
internal sealed class CallResults(string uid, ImmutableDictionary<string, CallResults.Result> byKey)
{
    public CallResults(string uid)
        : this(uid, ImmutableDictionary<string, Result>.Empty)
    {
    }

    public string Uid => uid;

    public bool IsEmpty => byKey.IsEmpty;

    /// <summary>
    /// Returns a version 8 UUID. The derivation must never change, or a repeat after an upgrade would get another key.
    /// </summary>
    public static Guid IdempotencyKeyOf(string uid, string key, string input)
    {
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes($"{uid.Length}:{uid}{key.Length}:{key}{input}"));
        hash[6] = (byte)((hash[6] & 0x0F) | 0x80);
        hash[8] = (byte)((hash[8] & 0x3F) | 0x80);
        return new(hash.AsSpan(0, 16), bigEndian: true);
    }

    /// <summary>Parses the output of <see cref="Encode"/>.</summary>
    public static CallResults Decode(string uid, byte[] encoded)
    {
        using var reader = new BinaryReader(new MemoryStream(encoded));
        var results = ImmutableDictionary.CreateBuilder<string, Result>();
        while (reader.BaseStream.Position < encoded.Length)
        {
            results.Add(reader.ReadString(), new(new Guid(reader.ReadBytes(16)), reader.ReadString()));
        }

        return new(uid, results.ToImmutable());
    }

    /// <summary>Returns null if the call has no result for this input.</summary>
    public string? Find(string key, string input) =>
        byKey.TryGetValue(key, out var result) && result.IdempotencyKey == IdempotencyKeyOf(uid, key, input)
            ? result.Text
            : null;

    public CallResults With(string key, string input, string text) =>
        new(uid, byKey.SetItem(key, new(IdempotencyKeyOf(uid, key, input), text)));

    public CallResults Without(string key) => new(uid, byKey.Remove(key));

    /// <summary>Encodes each result as key, idempotency key and text. The strings are length-prefixed UTF-8.</summary>
    public byte[] Encode()
    {
        var buffer = new MemoryStream();
        using var writer = new BinaryWriter(buffer, Encoding.UTF8);
        foreach (var (key, result) in byKey)
        {
            writer.Write(key);
            writer.Write(result.IdempotencyKey.ToByteArray());
            writer.Write(result.Text);
        }

        return buffer.ToArray();
    }

    /// <param name="IdempotencyKey">Stands for the input, which may be large.</param>
    internal sealed record Result(Guid IdempotencyKey, string Text);
}
