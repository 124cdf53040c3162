using System.Buffers.Binary;
using System.Numerics;
using System.Text;
using System.Text.Json;

namespace ControlPlane.Api.Documents;

/// <summary>Reads short texts through a small table of recent ones. "Always", "True" or a node's name stand in ten
/// thousand objects; shared, they are one string instead of ten thousand for the garbage collector.</summary>
public static class SharedTexts
{
    private const int LengthMax = 32, SlotCount = 8192;

    private static readonly string?[] Known = new string?[SlotCount];

    /// <summary>The text or the name that a reader stands on.</summary>
    public static string Read(ref Utf8JsonReader reader) =>
        reader.HasValueSequence || reader.ValueIsEscaped || !Ascii.IsValid(reader.ValueSpan)
            ? reader.GetString()! : Of(reader.ValueSpan);

    public static string Of(ReadOnlySpan<byte> utf8)
    {
        if (utf8.Length > LengthMax) return Encoding.UTF8.GetString(utf8);

        // Races are harmless: a slot holds one text or another, and what is returned was compared.
        ref var slot = ref Known[HashOf(utf8) % SlotCount];
        return slot is { } known && Ascii.Equals(utf8, known) ? known : slot = Encoding.UTF8.GetString(utf8);
    }

    /// <summary>A quick hash (CRC-32C). A collision is easy to make on purpose.</summary>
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
