using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace ControlPlane.Api.Schemas;

/// <summary>The JSON representation of a type.</summary>
internal enum SchemaType
{
    /// <summary>Any JSON value, preserved as is.</summary>
    Any,

    /// <summary>A free-form object that is preserved as is, such as <c>FieldsV1</c> or <c>RawExtension</c>.</summary>
    FreeObject,

    /// <summary>An object with named fields.</summary>
    Object,

    /// <summary>An object with arbitrary keys and values of one type.</summary>
    Map,

    Array,
    String,
    Int32,
    Int64,
    Double,
    Boolean,

    /// <summary>A base64 string.</summary>
    Bytes,

    /// <summary>An RFC 3339 time with second precision.</summary>
    Time,

    /// <summary>An RFC 3339 time with microsecond precision.</summary>
    MicroTime,

    /// <summary>A string or a number, stored as a canonical string.</summary>
    Quantity,

    IntOrString,
}

/// <summary>
/// A compiled type from <c>schemas.json</c>. Immutable. References are resolved lazily, because types can be recursive
/// and most are never used.
/// </summary>
internal sealed class SchemaNode
{
    /// <summary>The type's name, or null for an inline type.</summary>
    public string? Name { get; init; }

    public required SchemaType Type { get; init; }

    /// <summary>The fields of a <see cref="SchemaType.Object"/>, by JSON name.</summary>
    public FrozenDictionary<string, SchemaField> Fields { get; init; } = FrozenDictionary<string, SchemaField>.Empty;

    /// <summary>The fields in the file's order, which is alphabetical.</summary>
    public ImmutableArray<SchemaField> OrderedFields { get; init; } = [];

    /// <summary>The required subset of <see cref="OrderedFields"/>.</summary>
    public SchemaField[] RequiredFields => field ??= [.. OrderedFields.Where(one => one.IsRequired)];

    /// <summary>The subset of <see cref="OrderedFields"/> that are string enums.</summary>
    public SchemaField[] FieldsWithEnums => field ??= [.. OrderedFields.Where(one => !one.EnumValues.IsEmpty)];

    /// <summary>The subset of <see cref="OrderedFields"/> that have a default.</summary>
    public SchemaField[] FieldsWithDefaults => field ??= [.. OrderedFields.Where(one => one.Default is not null)];

    /// <summary>The element of a <see cref="SchemaType.Array"/> or <see cref="SchemaType.Map"/>.</summary>
    public SchemaField? Element { get; init; }

    /// <summary>
    /// Whether patches and field ownership treat the type as a single value (<c>x-kubernetes-map-type: atomic</c>).
    /// </summary>
    public bool IsAtomic { get; init; }
}

/// <summary>A field of an object, or the element of an array or map.</summary>
internal sealed class SchemaField
{
    private readonly SchemaCatalog _catalog;
    private readonly string? _reference;
    private SchemaNode? _node;

    public SchemaField(SchemaCatalog catalog, string name, SchemaNode? node, string? reference)
    {
        Invariant.That(node is null != reference is null);
        _catalog = catalog;
        _node = node;
        _reference = reference;
        Name = name;
    }

    /// <summary>The JSON name, or "" for an element.</summary>
    public string Name { get; }

    public bool IsRequired { get; init; }

    /// <summary>
    /// Whether <c>false</c>, <c>0</c>, <c>""</c>, <c>[]</c> or an empty map is equivalent to an absent field.
    /// </summary>
    public bool IsOmittedWhenEmpty { get; init; }

    /// <summary>The default, which is a scalar or an empty object, or null if there is none.</summary>
    public JsonElement? Default { get; init; }

    /// <summary>The allowed values of a string. Empty if any value is allowed.</summary>
    public ImmutableArray<string> EnumValues { get; init; } = [];

    /// <summary><c>atomic</c>, <c>set</c>, <c>map</c>, or "".</summary>
    public string ListType { get; init; } = "";

    public ImmutableArray<string> ListMapKeys { get; init; } = [];

    /// <summary><c>atomic</c> or <c>granular</c> if the field overrides its type's map type; otherwise "".</summary>
    public string MapType { get; init; } = "";

    /// <summary>The key by which strategic merge patches match elements, or null.</summary>
    public string? PatchMergeKey { get; init; }

    /// <summary>Whether <c>x-kubernetes-patch-strategy</c> includes <c>merge</c>.</summary>
    public bool IsPatchMerged { get; init; }

    /// <summary>Whether <c>x-kubernetes-patch-strategy</c> includes <c>retainKeys</c>.</summary>
    public bool RetainsKeys { get; init; }

    /// <summary>The type of the value.</summary>
    // A race is harmless: both threads compile equivalent nodes.
    public SchemaNode Node => _node ??= _catalog.Get(_reference!);

    /// <summary>Returns a new node with the value of <see cref="Default"/>.</summary>
    public JsonNode? NewDefault() => Default switch
    {
        null => null,
        { ValueKind: JsonValueKind.Object } => new JsonObject(),
        { } scalar => JsonValue.Create(scalar),
    };
}
