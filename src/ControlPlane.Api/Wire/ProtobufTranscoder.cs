using System.ComponentModel;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Wire;

/// <summary>Converts between Kubernetes protobuf (<c>k8s\0</c> + <c>runtime.Unknown</c>) and JSON documents, using
/// the field numbers in <c>protobuf.json</c>.</summary>
/// <example>A ConfigMap named "a":
/// <code>
/// 6b 38 73 00                                  "k8s\0"
/// 0a 0f                                        Unknown.typeMeta
///    0a 02 76 31                               apiVersion "v1"
///    12 09 43 6f 6e 66 69 67 4d 61 70          kind "ConfigMap"
/// 12 05                                        Unknown.raw
///    0a 03                                     ConfigMap.metadata
///       0a 01 61                               name "a"
/// 1a 00 22 00                                  contentEncoding "", contentType ""
/// </code></example>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class ProtobufTranscoder
{
    private const string DefinitionKind = "CustomResourceDefinition";

    /// <summary>The four-byte prefix of every body.</summary>
    public static ReadOnlySpan<byte> Magic => "k8s\0"u8;

    /// <summary>Decodes a body into a JSON document.</summary>
    /// <exception cref="ApiException">400 for a truncated or malformed body, or an unknown kind.</exception>
    public static JsonObject Decode(ReadOnlySpan<byte> body) => new ProtobufDecoder().DecodeEnvelope(body);

    /// <summary>
    /// Encodes an object, list or <c>Status</c>. Returns null if it has no protobuf form, in which case the caller
    /// should respond with JSON.
    /// </summary>
    public static byte[]? TryEncode(JsonObject document)
    {
        var kind = GroupVersionKind.From(document.Text("apiVersion"), document.Text("kind"));
        if (ProtobufCatalog.BuiltIn.Find(kind) is not { } message) return null;
        var encoder = new ProtobufEncoder();
        return encoder.TryEncodeEnvelope(Encodable(document), message, kind) ? encoder.ToArray() : null;
    }

    /// <summary>
    /// Encodes an object without its envelope, as a list item. Returns null if it has no protobuf form.
    /// </summary>
    public static byte[]? TryEncodeItem(JsonObject document)
    {
        if (ProtobufCatalog.BuiltIn.Find(
            GroupVersionKind.From(document.Text("apiVersion"), document.Text("kind"))) is not { } message)
        {
            return null;
        }

        var encoder = new ProtobufEncoder();
        return encoder.TryEncodeFields(Encodable(document), message) ? encoder.ToArray() : null;
    }

    /// <summary>Like <see cref="TryEncode(JsonObject)"/>, for serialized JSON.</summary>
    internal static byte[]? TryEncodeJson(ReadOnlySpan<byte> json)
    {
        var kind = KindOf(json);
        if (!TryEncodeItemJson(json, kind, new DirectProtobufEncoder(), out var item)) return null;
        return [.. EnvelopeHead(kind.ApiVersion, kind.Kind, item.Length), .. item.Span, .. ListEnd];
    }

    /// <summary>Like <see cref="TryEncodeItem"/>, for serialized JSON.</summary>
    /// <param name="item">Valid until the encoder is used again.</param>
    internal static bool TryEncodeItemJson(
        ReadOnlySpan<byte> json, GroupVersionKind kind, DirectProtobufEncoder encoder, out ReadOnlyMemory<byte> item)
    {
        item = default;
        if (ProtobufCatalog.BuiltIn.Find(kind) is not { } message) return false;
        if (kind.Kind != DefinitionKind && encoder.TryEncode(json, message))
        {
            item = encoder.Written;
            return true;
        }

        var general = TryEncodeItem((JsonObject)JsonNode.Parse(json)!);
        item = general;
        return general is not null;
    }

    /// <summary>
    /// Encodes the start of a streamed list. The caller writes each item after its <see cref="ItemHead"/> and finishes
    /// with <see cref="ListEnd"/>.
    /// </summary>
    /// <param name="list">The list without its items.</param>
    /// <param name="itemsSize">The total size of the items and their headers, in bytes.</param>
    public static byte[]? TryEncodeListHead(JsonObject list, long itemsSize)
    {
        if (TryEncodeItem(list) is not { } fields) return null;
        return [.. EnvelopeHead(list.Text("apiVersion"), list.Text("kind"), fields.Length + itemsSize), .. fields];
    }

    /// <summary>Returns the tag and length that precede a list item. Every list stores its items in field 2.</summary>
    public static byte[] ItemHead(int itemSize) => ProtobufWriter.HeadOf(2, itemSize);

    /// <summary>The trailer of every envelope: an empty content encoding and content type.</summary>
    public static ReadOnlySpan<byte> ListEnd => [0x1a, 0x00, 0x22, 0x00];

    private static byte[] EnvelopeHead(string apiVersion, string kind, long size)
    {
        var type = new ProtobufWriter().Text(1, apiVersion).Text(2, kind);
        return [.. Magic, .. new ProtobufWriter().Bytes(1, type.Written).Written, .. ProtobufWriter.HeadOf(2, size)];
    }

    private static GroupVersionKind KindOf(ReadOnlySpan<byte> json) => GroupVersionKind.From(
        JsonSearch.TextOf(JsonSearch.Find(json, "apiVersion"u8)), JsonSearch.TextOf(JsonSearch.Find(json, "kind"u8)));

    // One CRD with a mistyped keyword must not break the list of all.
    private static JsonObject Encodable(JsonObject document) =>
        document.Text("kind") == DefinitionKind ? SchemaKeywords.WithoutMistyped(document) : document;
}
