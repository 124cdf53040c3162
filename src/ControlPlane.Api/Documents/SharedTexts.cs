using System.Buffers.Binary;
using System.Numerics;
using System.Text;
using System.Text.Json;

namespace ControlPlane.Api.Documents;

/// <summary>
/// Interns short strings in a small cache of recent values. Strings such as "Always", "True" or a node name occur in
/// thousands of objects, and sharing them reduces GC load.
/// </summary>
public static class SharedTexts
{
    private const int LengthMax = 32, SlotCount = 8192;

    private static readonly string?[] Slots = new string?[SlotCount];

    /// <summary>Returns the reader's current string or property name.</summary>
    public static string Read(ref Utf8JsonReader reader) =>
        reader.HasValueSequence || reader.ValueIsEscaped || !Ascii.IsValid(reader.ValueSpan)
            ? reader.GetString()! : Of(reader.ValueSpan);

    public static string Of(ReadOnlySpan<byte> utf8)
    {
        if (utf8.Length > LengthMax) return Encoding.UTF8.GetString(utf8);

        // Races are harmless: reference writes are atomic, and a cached string is compared before it is returned.
        ref var slot = ref Slots[HashOf(utf8) % SlotCount];
        return slot is { } known && Ascii.Equals(utf8, known) ? known : slot = Encoding.UTF8.GetString(utf8);
    }

    /// <summary>Computes a fast hash (CRC-32C) that is not collision resistant.</summary>
    public static uint HashOf(ReadOnlySpan<byte> bytes)
    {
        var hash = 0U;
        for (; bytes.Length >= sizeof(ulong); bytes = bytes[sizeof(ulong)..])
        {
            hash = BitOperations.Crc32C(hash, BinaryPrimitives.ReadUInt64LittleEndian(bytes));
        }

        foreach (var one in bytes) hash = BitOperations.Crc32C(hash, one);
        return hash;
    }
}
