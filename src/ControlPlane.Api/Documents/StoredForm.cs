using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;

namespace ControlPlane.Api.Documents;

/// <summary>
/// The storage encoding: canonical, compact UTF-8 JSON that starts with <c>{"apiVersion":…,"kind":…,"metadata":{</c>
/// and has no <c>resourceVersion</c>.
/// </summary>
/// <example>
/// <code>
/// stored:     {"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"},"data":{"k":"v"}}
/// revision 7: {"apiVersion":"v1","kind":"ConfigMap","metadata":{"resourceVersion":"7","name":"a"},"data":{"k":"v"}}
/// </code>
/// </example>
public static class StoredForm
{
    // Escape only what JSON requires. The bytes go to API clients and are never embedded in HTML.
    private static readonly JsonWriterOptions WriterOptions =
        new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, SkipValidation = true };

    // Nearly all objects are smaller. A buffer that grows beyond this is not reused.
    private const int CachedCapacityMax = 64 * 1024;

    // The name, quotes, a comma and 20 digits.
    private const int VersionMemberSizeMax = 48;

    // Cached per thread, so that encoding an object allocates only the result.
    [ThreadStatic]
    private static (ArrayBufferWriter<byte> Buffer, Utf8JsonWriter Writer)? _cachedWriter;

    /// <summary>Returns the prefix shared by all stored objects of a kind, up to the first metadata member.</summary>
    public static byte[] HeadOf(string apiVersion, string kind) =>
        Encoding.UTF8.GetBytes($"{{\"apiVersion\":\"{apiVersion}\",\"kind\":\"{kind}\",\"metadata\":{{");

    /// <summary>Encodes a cleaned document, omitting <c>metadata.resourceVersion</c>.</summary>
    public static byte[] Encode(JsonObject document) => Encode(writer =>
    {
        writer.WriteStartObject();
        Write(writer, "apiVersion", document["apiVersion"]);
        Write(writer, "kind", document["kind"]);
        writer.WriteStartObject("metadata");
        if (document["metadata"] is JsonObject metadata) WriteMetadata(writer, metadata);
        writer.WriteEndObject();
        foreach (var (name, value) in document)
        {
            if (name is not ("apiVersion" or "kind" or "metadata")) Write(writer, name, value);
        }

        writer.WriteEndObject();
    });

    /// <summary>Encodes any JSON value with the stored form's formatting and escaping.</summary>
    public static byte[] Encode(Action<Utf8JsonWriter> write)
    {
        var tools = _cachedWriter ?? CreateWriter();
        // Clear the cache while the writer is in use, so that an exception cannot leave partial output in it.
        _cachedWriter = null;
        var (buffer, writer) = tools;
        write(writer);
        writer.Flush();
        var bytes = buffer.WrittenSpan.ToArray();
        if (buffer.Capacity > CachedCapacityMax) return bytes;
        buffer.ResetWrittenCount();
        writer.Reset();
        _cachedWriter = tools;
        return bytes;
    }

    /// <summary>
    /// Returns the stored bytes with <c>"resourceVersion":"n"</c> spliced into the metadata, without parsing them.
    /// </summary>
    public static byte[] WithResourceVersion(ReadOnlySpan<byte> stored, long resourceVersion)
    {
        var member = VersionMember(stored, resourceVersion, stackalloc byte[VersionMemberSizeMax], out var at);
        return [.. stored[..at], .. member, .. stored[at..]];
    }

    /// <summary>
    /// Writes the stored bytes with the <c>resourceVersion</c> spliced in, without an intermediate copy.
    /// </summary>
    public static void WriteWithResourceVersion(
        IBufferWriter<byte> output, ReadOnlySpan<byte> stored, long resourceVersion)
    {
        var member = VersionMember(stored, resourceVersion, stackalloc byte[VersionMemberSizeMax], out var at);
        // A connection takes its lock twice for each write, so prefer a single one.
        if (output.GetSpan() is var free && free.Length >= stored.Length + member.Length)
        {
            stored[..at].CopyTo(free);
            member.CopyTo(free[at..]);
            stored[at..].CopyTo(free[(at + member.Length)..]);
            output.Advance(stored.Length + member.Length);
            return;
        }

        output.Write(stored[..at]);
        output.Write(member);
        output.Write(stored[at..]);
    }

    /// <summary>Like <see cref="WriteWithResourceVersion"/>, but writes only the value of <c>metadata</c>.</summary>
    internal static void WriteMetadata(IBufferWriter<byte> output, ReadOnlySpan<byte> stored, long resourceVersion)
    {
        var member = VersionMember(stored, resourceVersion, stackalloc byte[VersionMemberSizeMax], out var at);
        var rest = stored[(at - 1)..];
        output.Write("{"u8);
        output.Write(member);
        output.Write(rest[1..JsonSearch.LengthOf(rest)]);
    }

    /// <param name="at">The offset in the stored bytes at which to insert the member.</param>
    private static Span<byte> VersionMember(
        ReadOnlySpan<byte> stored, long resourceVersion, Span<byte> buffer, out int at)
    {
        // The first match is the member itself, because quotes inside an earlier string would be escaped.
        var start = stored.IndexOf("\"metadata\":{"u8);
        Invariant.That(start >= 0);
        at = start + "\"metadata\":{"u8.Length;
        Utf8.TryWrite(
            buffer, CultureInfo.InvariantCulture, $"\"resourceVersion\":\"{resourceVersion}\",", out var size);
        return buffer[..(stored[at] == '}' ? size - 1 : size)];
    }

    private static (ArrayBufferWriter<byte> Buffer, Utf8JsonWriter Writer) CreateWriter()
    {
        var buffer = new ArrayBufferWriter<byte>(4096);
        return (buffer, new Utf8JsonWriter(buffer, WriterOptions));
    }

    // managedFields is large and rarely read. It goes last, so that searches of the bytes find other members first.
    private static void WriteMetadata(Utf8JsonWriter writer, JsonObject metadata)
    {
        foreach (var (name, value) in metadata)
        {
            if (name is not ("resourceVersion" or "managedFields")) Write(writer, name, value);
        }

        if (metadata["managedFields"] is { } entries) Write(writer, "managedFields", entries);
    }

    private static void Write(Utf8JsonWriter writer, string name, JsonNode? value)
    {
        writer.WritePropertyName(name);
        if (value is null) writer.WriteNullValue();
        else value.WriteTo(writer);
    }
}
