using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Schemas;

/// <summary>Brings the schemas of a CRD into the form that a round trip through Go's types gives them.</summary>
/// <remarks>
/// <c>items</c> and <c>additionalProperties</c> are unions, which OpenAPI declares as any value, so
/// <see cref="DocumentCleaner"/> and <see cref="CanonicalForm"/> stop there. A keyword of the wrong type below them is
/// accepted, because stored CRDs and their manifests may have one.
/// </remarks>
internal sealed class SchemaKeywords
{
    private const string Props = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps";

    private static readonly SchemaNode Schema = SchemaCatalog.BuiltIn.Get(Props);

    private readonly FieldPath _path = new();
    private readonly List<string> _mistyped = [];
    private readonly Mode _mode;

    private SchemaKeywords(Mode mode) => _mode = mode;

    private enum Mode
    {
        ReadOnly,
        Normalize,
        RemoveMistyped,
    }

    /// <summary>Removes unknown and empty keywords, and rounds bounds to doubles.</summary>
    public static void Normalize(JsonObject definition) => new SchemaKeywords(Mode.Normalize).Visit(definition);

    /// <summary>Returns the paths of the first 100 values that have the wrong type.</summary>
    public static List<string> FindMistyped(JsonObject definition) =>
        new SchemaKeywords(Mode.ReadOnly).Visit(definition);

    /// <summary>Returns a copy without the values that protobuf cannot hold, or the CRD if it has none.</summary>
    public static JsonObject WithoutMistyped(JsonObject definition)
    {
        if (FindMistyped(definition).Count == 0) return definition;
        var copy = definition.DeepClone().AsObject();
        new SchemaKeywords(Mode.RemoveMistyped).Visit(copy);
        return copy;
    }

    private static SchemaNode ResolveUnion(JsonNode? node, SchemaNode type) => type.Name switch
    {
        Props + "OrArray" when node is JsonArray => Schema.Fields["allOf"].Node,
        Props + "OrStringArray" when node is JsonArray => Schema.Fields["required"].Node,
        Props + "OrBool" when node is JsonValue => Schema.Fields["nullable"].Node,
        Props + "OrArray" or Props + "OrStringArray" or Props + "OrBool" => Schema,
        _ => type,
    };

    private static double? DoubleOf(JsonNode? node)
    {
        if (node?.GetValueKind() != JsonValueKind.Number) return null;
        var number = double.Parse(node.ToJsonString(), CultureInfo.InvariantCulture);
        return double.IsFinite(number) ? number : null;
    }

    private static bool HasType(JsonNode? node, SchemaType type) => type switch
    {
        SchemaType.Object or SchemaType.Map => node is JsonObject,
        SchemaType.Array => node is JsonArray,
        SchemaType.String => node?.GetValueKind() == JsonValueKind.String,
        SchemaType.Boolean => node?.GetValueKind() is JsonValueKind.True or JsonValueKind.False,
        SchemaType.Int64 => JsonNumbers.TryRead(node, out _),
        SchemaType.Double => DoubleOf(node) is not null,
        _ => true,
    };

    private List<string> Visit(JsonObject definition)
    {
        foreach (var (index, version) in definition.Items("spec", "versions").Index())
        {
            if (version.Object("schema", "openAPIV3Schema") is not { } root) continue;
            _path.Push($"spec.versions[{index}].schema.openAPIV3Schema");
            VisitFields(root, Schema);
            _path.Pop();
        }

        return _mistyped;
    }

    /// <returns>False if the caller must remove the value.</returns>
    private bool VisitValue(JsonNode? node, SchemaNode declared)
    {
        var type = ResolveUnion(node, declared);
        if (!HasType(node, type.Type))
        {
            if (_mistyped.Count < DocumentReader.ErrorCountMax) _mistyped.Add(_path.ToString());
            return _mode != Mode.RemoveMistyped;
        }

        if (type.Type == SchemaType.Object) VisitFields(node!.AsObject(), type);
        else if (type.Type == SchemaType.Map) VisitEntries(node!.AsObject(), type.Element!.Node);
        else if (type.Type == SchemaType.Array) VisitItems(node!.AsArray(), type.Element!.Node);
        return true;
    }

    private void VisitFields(JsonObject value, SchemaNode type)
    {
        if (_mode != Mode.ReadOnly && value.Any(member => IsUnused(member.Key, member.Value)))
        {
            value.RemoveAll(IsUnused);
        }

        for (var index = 0; index < value.Count; index++)
        {
            var (name, node) = value.GetAt(index);
            if (node is null || !type.Fields.TryGetValue(name, out var field)) continue;
            if (_mode == Mode.Normalize) node = NormalizeNumber(value, index, field.Node.Type);
            _path.Push(name);
            if (!VisitValue(node, field.Node)) value.SetAt(index, null);
            _path.Pop();
        }

        bool IsUnused(string name, JsonNode? node) =>
            node is null || !type.Fields.TryGetValue(name, out var field)
            || (HasType(node, field.Node.Type) && CanonicalForm.IsOmitted(node, field));
    }

    private static JsonNode? NormalizeNumber(JsonObject owner, int index, SchemaType type)
    {
        var node = owner.GetAt(index).Value;
        if (type != SchemaType.Double || DoubleOf(node) is not { } number) return node;
        var rounded = JsonNumbers.FromDouble(number);
        owner.SetAt(index, rounded);
        return rounded;
    }

    private void VisitEntries(JsonObject entries, SchemaNode element)
    {
        for (var index = 0; index < entries.Count; index++)
        {
            var (key, node) = entries.GetAt(index);
            _path.PushKey(key);
            // The key stays, so that writing the schema back fails instead of pruning that property.
            if (!VisitValue(node, element)) entries.SetAt(index, new JsonObject());
            _path.Pop();
        }
    }

    private void VisitItems(JsonArray items, SchemaNode element)
    {
        var isAnyRemoved = false;
        for (var index = 0; index < items.Count; index++)
        {
            _path.Push(index);
            isAnyRemoved |= !VisitValue(items[index], element);
            _path.Pop();
        }

        if (isAnyRemoved) items.RemoveAll(item => !HasType(item, element.Type));
    }
}
