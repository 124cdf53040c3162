using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;

namespace ControlPlane.Api.Documents;

/// <summary>The stored bytes: canonical compact UTF-8 JSON that starts <c>{"apiVersion":…,"kind":…,"metadata":{</c> and
/// holds no resourceVersion.</summary>
/// <example><code>
/// stored:     {"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"},"data":{"k":"v"}}
/// revision 7: {"apiVersion":"v1","kind":"ConfigMap","metadata":{"resourceVersion":"7","name":"a"},"data":{"k":"v"}}
/// </code></example>
public static class StoredForm
{
    // Escapes only what JSON demands: the bytes go to API clients, never into a web page, so "<" needs no six
    // characters.
    private static readonly JsonWriterOptions WriterOptions =
        new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, SkipValidation = true };

    // Nearly every object is smaller; what a larger one took is given back.
    private const int KeptCapacityMax = 64 * 1024;

    // Name, quotes, comma and twenty digits.
    private const int VersionMemberSizeMax = 48;

    // Each thread keeps one, so that encoding an object allocates its bytes and nothing else.
    [ThreadStatic]
    private static (ArrayBufferWriter<byte> Buffer, Utf8JsonWriter Writer)? _tools;

    /// <summary>The bytes that every stored object of a kind begins with, up to the first member of its
    /// metadata.</summary>
    public static byte[] HeadOf(string apiVersion, string kind) =>
        Encoding.UTF8.GetBytes($"{{\"apiVersion\":\"{apiVersion}\",\"kind\":\"{kind}\",\"metadata\":{{");

    /// <summary>Encodes a clean document; <c>metadata.resourceVersion</c> is left out.</summary>
    public static byte[] Encode(JsonObject document) => Encode(writer =>
    {
        writer.WriteStartObject();
        Write(writer, "apiVersion", document["apiVersion"]);
        Write(writer, "kind", document["kind"]);
        writer.WriteStartObject("metadata");
        if (document["metadata"] is JsonObject metadata) WriteAllBut(writer, metadata, "resourceVersion");
        writer.WriteEndObject();
        foreach (var (name, value) in document)
        {
            if (name is not ("apiVersion" or "kind" or "metadata")) Write(writer, name, value);
        }

        writer.WriteEndObject();
    });

    /// <summary>The bytes of any JSON value, in the spelling of the stored form.</summary>
    public static byte[] Encode(Action<Utf8JsonWriter> write)
    {
        var tools = _tools ?? NewTools();
        // Taken out while it is in use: what throws in the middle leaves nothing behind.
        _tools = null;
        var (buffer, writer) = tools;
        write(writer);
        writer.Flush();
        var bytes = buffer.WrittenSpan.ToArray();
        if (buffer.Capacity > KeptCapacityMax) return bytes;
        buffer.ResetWrittenCount();
        writer.Reset();
        _tools = tools;
        return bytes;
    }

    /// <summary>The bytes clients read: the stored bytes with <c>"resourceVersion":"n"</c> written into metadata. No
    /// parse.</summary>
    public static byte[] WithResourceVersion(ReadOnlySpan<byte> stored, long resourceVersion)
    {
        var member = VersionMember(stored, resourceVersion, stackalloc byte[VersionMemberSizeMax], out var at);
        return [.. stored[..at], .. member, .. stored[at..]];
    }

    /// <summary>Writes the same bytes without a copy of its own.</summary>
    public static void WriteWithResourceVersion(
        IBufferWriter<byte> output, ReadOnlySpan<byte> stored, long resourceVersion)
    {
        var member = VersionMember(stored, resourceVersion, stackalloc byte[VersionMemberSizeMax], out var at);
        output.Write(stored[..at]);
        output.Write(member);
        output.Write(stored[at..]);
    }

    /// <param name="at">The place in the stored bytes where the member belongs.</param>
    private static Span<byte> VersionMember(
        ReadOnlySpan<byte> stored, long resourceVersion, Span<byte> buffer, out int at)
    {
        // The first match is the member itself: inside a string before it, the quotes would be escaped.
        var start = stored.IndexOf("\"metadata\":{"u8);
        Invariant.That(start >= 0);
        at = start + "\"metadata\":{"u8.Length;
        Utf8.TryWrite(
            buffer, CultureInfo.InvariantCulture, $"\"resourceVersion\":\"{resourceVersion}\",", out var size);
        return buffer[..(stored[at] == '}' ? size - 1 : size)];
    }

    private static (ArrayBufferWriter<byte> Buffer, Utf8JsonWriter Writer) NewTools()
    {
        var buffer = new ArrayBufferWriter<byte>(4096);
        return (buffer, new Utf8JsonWriter(buffer, WriterOptions));
    }

    private static void WriteAllBut(Utf8JsonWriter writer, JsonObject values, string except)
    {
        foreach (var (name, value) in values)
        {
            if (name != except) Write(writer, name, value);
        }
    }

    private static void Write(Utf8JsonWriter writer, string name, JsonNode? value)
    {
        writer.WritePropertyName(name);
        if (value is null) writer.WriteNullValue();
        else value.WriteTo(writer);
    }
}
