using System.Globalization;
using System.Text.Json;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Wire;

/// <summary>
/// The messages in <c>protobuf.json</c>, compiled on first use and matched with the JSON names in <c>schemas.json</c>.
/// </summary>
internal sealed class ProtobufCatalog
{
    private const string MetaPackage = "k8s.io.apimachinery.pkg.apis.meta.v1.";
    private const string DefinitionPackage = "k8s.io.apiextensions-apiserver.";

    private readonly FactTable _messages = new(EmbeddedFacts.Read("protobuf.json"));
    private readonly Dictionary<string, Slot> _slots;
    private readonly Dictionary<(string Group, string Version), string> _packages = [];

    /// <summary>The built-in messages.</summary>
    public static ProtobufCatalog BuiltIn { get; } = new();

    private ProtobufCatalog()
    {
        _slots = _messages.Names.ToDictionary(name => name, _ => new Slot(), StringComparer.Ordinal);
        foreach (var (kind, schema) in SchemaCatalog.BuiltIn.Kinds)
        {
            // "io.k8s.api.batch.v1.Job" maps to "k8s.io.api.batch.v1.Job". Meta types are also listed under v1, and
            // must not determine the core group's package.
            if (schema.StartsWith("io.k8s.apimachinery.", StringComparison.Ordinal)) continue;
            _packages.TryAdd((kind.Group, kind.Version),
                Renamed(schema[..(schema.LastIndexOf('.') + 1)], "io.k8s.", "k8s.io."));
        }
    }

    /// <summary>
    /// Returns the message of a kind, including lists, <c>Status</c> and options, or null if there is none.
    /// </summary>
    public ProtobufMessage? Find(GroupVersionKind kind)
    {
        if (_packages.TryGetValue((kind.Group, kind.Version), out var package)
            && _messages.Contains(package + kind.Kind))
        {
            return Get(package + kind.Kind);
        }
        return _messages.Contains(MetaPackage + kind.Kind) ? Get(MetaPackage + kind.Kind) : null;
    }

    /// <exception cref="KeyNotFoundException">The file has no such message.</exception>
    public ProtobufMessage Get(string name) => _slots[name].Message ??= Compile(name);

    // Kubernetes uses different type prefixes in OpenAPI and protobuf. ControlPlane's own types have one name.
    private static string Renamed(string name, string from, string to) =>
        name.StartsWith(from, StringComparison.Ordinal) ? to + name[from.Length..] : name;

    private ProtobufMessage Compile(string name)
    {
        var shortName = name[(name.LastIndexOf('.') + 1)..];
        var form = shortName switch
        {
            "Quantity" => ProtobufForm.Quantity,
            "Time" => ProtobufForm.Time,
            "MicroTime" => ProtobufForm.MicroTime,
            "IntOrString" => ProtobufForm.IntOrString,
            "FieldsV1" or "RawExtension" or "JSON" => ProtobufForm.Json,
            "ExtraValue" or "Verbs" => ProtobufForm.Strings,
            "JSONSchemaPropsOrArray" or "JSONSchemaPropsOrStringArray" => ProtobufForm.SchemaOrList,
            "JSONSchemaPropsOrBool" => ProtobufForm.SchemaOrBool,
            _ => ProtobufForm.Fields,
        };
        using var rows = JsonDocument.Parse(_messages.JsonOf(name));
        var schemaName = Renamed(name, "k8s.io.", "io.k8s.");
        var schema = form == ProtobufForm.Fields && SchemaCatalog.BuiltIn.Contains(schemaName)
            ? SchemaCatalog.BuiltIn.Get(schemaName)
            : null;
        return new(name, form, [.. rows.RootElement.EnumerateObject().Select(row => Field(name, row, schema))])
        {
            // An update sends a CRD's whole schema, and one that lacks a keyword could prune users' data.
            IsStrict = name.StartsWith(DefinitionPackage, StringComparison.Ordinal)
                && shortName is not ("CustomResourceDefinitionStatus" or "CustomResourceDefinitionCondition"),
        };
    }

    private ProtobufField Field(string message, JsonProperty row, SchemaNode? schema)
    {
        var type = row.Value[1].GetString()!;
        var isRepeated = type.StartsWith("repeated ", StringComparison.Ordinal);
        if (isRepeated) type = type["repeated ".Length..];
        var number = row.Value[0].GetInt32();
        // Go's code generator capitalizes a few field names differently from JSON.
        var known = schema?.OrderedFields.FirstOrDefault(
            field => string.Equals(field.Name, row.Name, StringComparison.OrdinalIgnoreCase));
        var name = known?.Name ?? row.Name;
        if (type.StartsWith("map<string, ", StringComparison.Ordinal))
        {
            var value = Typed(message, type["map<string, ".Length..^1], 2, "", false, false, true);
            return new(this, null) { Number = number, Name = name, Kind = ProtobufKind.Map, Value = value };
        }

        // A message field without a JSON counterpart is inlined into its parent.
        var isInline = schema is { Type: SchemaType.Object } && known is null && ScalarKind(type) is null;
        // Go always sends non-pointer fields, so their zero value means absent.
        var keepsZero = isRepeated || known is not { IsOmittedWhenEmpty: true };
        return Typed(message, type, number, name, isRepeated, isInline, keepsZero);
    }

    private ProtobufField Typed(
        string message, string type, int number, string name, bool isRepeated, bool isInline,
        bool keepsZero) => new(this, ScalarKind(type) is null ? Resolve(message, type) : null)
        {
            Number = number,
            Name = name,
            Kind = ScalarKind(type) ?? ProtobufKind.Message,
            IsRepeated = isRepeated,
            IsInline = isInline,
            KeepsZero = keepsZero,
        };

    private static ProtobufKind? ScalarKind(string type) => type switch
    {
        "string" => ProtobufKind.String,
        "int32" => ProtobufKind.Int32,
        "int64" => ProtobufKind.Int64,
        "bool" => ProtobufKind.Bool,
        "double" => ProtobufKind.Double,
        "bytes" => ProtobufKind.Bytes,
        _ => null,
    };

    // A name with dots is fully qualified. Any other is relative to the message's package.
    private string Resolve(string message, string type)
    {
        var name = type.Contains('.')
            ? type.TrimStart('.')
            : string.Create(CultureInfo.InvariantCulture, $"{message.AsSpan(0, message.LastIndexOf('.') + 1)}{type}");
        Invariant.That(_messages.Contains(name));
        return name;
    }

    private sealed class Slot
    {
        public ProtobufMessage? Message { get; set; }
    }
}
