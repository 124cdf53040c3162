using System.Buffers.Text;
using System.Text;
using System.Text.Json;

namespace ControlPlane.Client.Http;

/// <summary>Wraps a server's JSON as objects. Only the identifying metadata is parsed.</summary>
internal static class ObjectBytes
{
    /// <param name="json">One JSON object. The result takes ownership of the array.</param>
    /// <param name="isChecked">Whether the JSON was already validated as part of a list or event.</param>
    /// <exception cref="JsonException">The JSON is not an object.</exception>
    public static ResourceObject Parse(ResourceDescriptor resource, byte[] json, bool isChecked = false)
    {
        var reader = new Utf8JsonReader(json);
        if (!reader.Read() || reader.TokenType != JsonTokenType.StartObject)
        {
            throw new JsonException("an object was expected");
        }

        var hasVersion = false;
        var hasKind = false;
        while (!(isChecked && hasVersion && hasKind) && reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            hasVersion |= reader.ValueTextEquals("apiVersion"u8);
            hasKind |= reader.ValueTextEquals("kind"u8);
            reader.Skip();
        }

        // List items may omit apiVersion and kind.
        if (!hasVersion || !hasKind) json = WithKind(resource.Kind, json, hasVersion, hasKind);
        var @namespace = resource.IsNamespaced && MetadataReader.Namespace(json) is { Length: > 0 } ns ? ns : null;
        return new(resource, @namespace, MetadataReader.Name(json), MetadataReader.Uid(json),
            MetadataReader.ResourceVersion(json), json);
    }

    /// <summary>
    /// Parses a <c>resourceVersion</c>. Returns 0 if it is not a number, which other servers may send.
    /// </summary>
    public static long Revision(ReadOnlySpan<byte> text) =>
        Utf8Parser.TryParse(text, out long revision, out var length) && length == text.Length ? revision : 0;

    private static byte[] WithKind(GroupVersionKind kind, byte[] json, bool hasVersion, bool hasKind)
    {
        var start = json.AsSpan().IndexOf((byte)'{') + 1;
        var isEmpty = json.AsSpan(start).TrimStart(" \t\r\n"u8)[0] == (byte)'}';
        var fields = new List<string>(2);
        if (!hasVersion) fields.Add($"\"apiVersion\":\"{kind.ApiVersion}\"");
        if (!hasKind) fields.Add($"\"kind\":\"{kind.Kind}\"");
        return
        [
            (byte)'{', .. Encoding.UTF8.GetBytes(string.Join(',', fields)), .. isEmpty ? ""u8 : ","u8,
            .. json.AsSpan(start)
        ];
    }
}
