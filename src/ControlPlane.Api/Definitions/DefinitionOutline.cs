using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Definitions;

/// <summary>A stored CustomResourceDefinition parsed without its schemas, which can be a megabyte each.</summary>
public sealed class DefinitionOutline
{
    // The path is spec, versions, [i], schema, openAPIV3Schema.
    private const int SchemaDepth = 5;

    private readonly List<ReadOnlyMemory<byte>> _schemas = [];

    /// <param name="json">Must not be modified afterwards, because the schemas are slices of it.</param>
    public DefinitionOutline(ReadOnlyMemory<byte> json)
    {
        var rest = new ArrayBufferWriter<byte>();
        var copied = 0;
        var reader = new Utf8JsonReader(json.Span);
        while (reader.Read())
        {
            if (reader is not { TokenType: JsonTokenType.PropertyName, CurrentDepth: SchemaDepth }) continue;
            if (!reader.ValueTextEquals("openAPIV3Schema"u8) || !reader.Read()) continue;
            var start = (int)reader.TokenStartIndex;
            reader.Skip();
            rest.Write(json.Span[copied..start]);
            rest.Write(Encoding.ASCII.GetBytes(_schemas.Count.ToString(CultureInfo.InvariantCulture)));
            copied = (int)reader.BytesConsumed;
            _schemas.Add(json[start..copied]);
        }

        rest.Write(json.Span[copied..]);
        Document = (JsonObject)JsonNode.Parse(rest.WrittenSpan)!;
    }

    /// <summary>The definition, with each <c>openAPIV3Schema</c> replaced by an index.</summary>
    public JsonObject Document { get; }

    /// <param name="version">An element of <c>spec.versions</c> in <see cref="Document"/>.</param>
    internal VersionSchema SchemaOf(JsonObject version) =>
        new(version.Number("schema", "openAPIV3Schema") is { } index ? _schemas[(int)index] : default);
}
