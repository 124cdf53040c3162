using System.Buffers;
using System.Collections.Immutable;
using System.Runtime.InteropServices;
using MessagePack;

namespace ControlPlane.Replica.Codecs;

/// <summary>
/// MessagePack helpers for the codecs: strict array checks, zero-copy byte reads and a single exception type.
/// </summary>
/// <remarks>
/// Values are arrays with integer tags. Decoding is deliberately strict: between members of the same version, an
/// unknown tag, a missing field or a trailing byte is corruption, and ignoring it would produce a wrong state.
/// </remarks>
internal static class Pack
{
    private const int ScratchSizeBytes = 4 << 10;

    [ThreadStatic]
    private static FrameBuffer? _scratch;

    public delegate T Reading<out T>(ref MessagePackReader reader);

    public delegate void Writing<in T>(ref MessagePackWriter writer, T value);

    /// <summary>Reads one value that spans all of <paramref name="data"/>.</summary>
    /// <exception cref="InvalidDataException">The data is truncated, corrupt or has trailing bytes.</exception>
    public static T Read<T>(ReadOnlyMemory<byte> data, Reading<T> reading)
    {
        try
        {
            var reader = new MessagePackReader(data);
            var value = reading(ref reader);
            if (!reader.End) throw new InvalidDataException($"{data.Length - reader.Consumed} bytes follow the value");
            return value;
        }
        catch (Exception damage) when (damage is MessagePackSerializationException or EndOfStreamException
            or OverflowException or InvalidOperationException or ArgumentException)
        {
            throw new InvalidDataException($"invalid MessagePack value: {damage.Message}", damage);
        }
    }

    public static byte[] Write<T>(T value, Writing<T> writing) => WriteToScratch(value, writing).ToArray();

    // Use a thread-local buffer. Encoding a 1 MB proposal would otherwise discard a dozen intermediate arrays.
    private static ReadOnlySpan<byte> WriteToScratch<T>(T value, Writing<T> writing)
    {
        var buffer = _scratch ??= new FrameBuffer(ScratchSizeBytes);
        buffer.Clear();
        Write(buffer, value, writing);
        return buffer.Written.Span;
    }

    public static void Write<T>(IBufferWriter<byte> target, T value, Writing<T> writing)
    {
        var writer = new MessagePackWriter(target);
        writing(ref writer, value);
        writer.Flush();
    }

    public static void Expect(ref MessagePackReader reader, int count)
    {
        var found = reader.ReadArrayHeader();
        if (found != count) throw new InvalidDataException($"{count} fields expected, {found} found");
    }

    /// <summary>
    /// Reads an array header for a value that has gained fields, and accepts the old or the new count.
    /// </summary>
    public static int ExpectOneOf(ref MessagePackReader reader, int older, int newer)
    {
        var found = reader.ReadArrayHeader();
        return found == older || found == newer
            ? found
            : throw new InvalidDataException($"{older} or {newer} fields expected, {found} found");
    }

    /// <summary>Reads an array header and the tag in its first element. The caller checks the field count.</summary>
    public static (int Tag, int FieldCount) ReadTag(ref MessagePackReader reader)
    {
        var count = reader.ReadArrayHeader();
        if (count < 1) throw new InvalidDataException("a tag expected, nothing found");
        return (reader.ReadInt32(), count - 1);
    }

    public static void ExpectFields(int tag, int found, int expected)
    {
        if (found != expected) throw new InvalidDataException($"tag {tag} has {expected} fields, {found} found");
    }

    public static InvalidDataException Unknown(string what, int tag) => new($"unknown {what}: tag {tag}");

    /// <summary>Reads bytes as a slice of the input, which keeps the input array alive.</summary>
    public static ReadOnlyMemory<byte> ReadBytes(ref MessagePackReader reader)
    {
        var bytes = reader.ReadBytes() ?? throw new InvalidDataException("bytes expected, nil found");
        return bytes.IsSingleSegment ? bytes.First : bytes.ToArray();
    }

    public static ReadOnlyMemory<byte>? ReadBytesOrNil(ref MessagePackReader reader)
    {
        // Do not use a conditional expression: it would convert null to an empty memory, which has a different meaning.
        if (reader.TryReadNil()) return null;
        return ReadBytes(ref reader);
    }

    public static string ReadString(ref MessagePackReader reader) =>
        reader.ReadString() ?? throw new InvalidDataException("string expected, nil found");

    public static void WriteBytesOrNil(ref MessagePackWriter writer, ReadOnlyMemory<byte>? bytes)
    {
        if (bytes is { } present) writer.Write(present.Span);
        else writer.WriteNil();
    }

    public static ImmutableArray<T> ReadList<T>(ref MessagePackReader reader, Reading<T> reading)
    {
        // The reader checks the count against the remaining input, so a corrupt count cannot cause a large allocation.
        var count = reader.ReadArrayHeader();
        if (count == 0) return [];
        var list = new T[count];
        for (var i = 0; i < count; i++) list[i] = reading(ref reader);
        return ImmutableCollectionsMarshal.AsImmutableArray(list);
    }

    public static void WriteList<T>(ref MessagePackWriter writer, ImmutableArray<T> list, Writing<T> writing)
    {
        writer.WriteArrayHeader(list.Length);
        foreach (var item in list) writing(ref writer, item);
    }

    public static void WriteList<T>(ref MessagePackWriter writer, IReadOnlyCollection<T> list, Writing<T> writing)
    {
        writer.WriteArrayHeader(list.Count);
        foreach (var item in list) writing(ref writer, item);
    }
}
