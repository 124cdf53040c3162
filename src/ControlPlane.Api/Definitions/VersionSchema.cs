using System.Text.Json.Nodes;

namespace ControlPlane.Api.Definitions;

/// <summary>
/// The <c>openAPIV3Schema</c> of one version, compiled on first use. Most versions of most definitions never have an
/// object, and a compiled schema takes many times the memory of its JSON. Thread-safe.
/// </summary>
/// <param name="json">A slice of the stored definition, shared with the store. Empty if there is no schema.</param>
internal sealed class VersionSchema(ReadOnlyMemory<byte> json)
{
    private readonly Lazy<StructuralSchema> _structure = new(() => StructuralSchema.Of(Parse(json)));

    // Errors are discarded because the definition was validated on write.
    private readonly Lazy<RuleTree?> _rules = new(() =>
        json.Span.IndexOf("x-kubernetes-validations"u8) < 0 ? null : new RuleReader(new()).Read(Parse(json)));

    public StructuralSchema Structure => _structure.Value;

    /// <summary>The CEL validation rules, or null if there are none.</summary>
    public RuleTree? Rules => _rules.Value;

    public int SizeBytes => json.Length;

    /// <summary>Returns a new copy of the original schema.</summary>
    public JsonObject ToDocument() => Parse(json);

    private static JsonObject Parse(ReadOnlyMemory<byte> json) =>
        json.IsEmpty ? [] : JsonNode.Parse(json.Span) as JsonObject ?? [];
}
