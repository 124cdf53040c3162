using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Text.Json.Nodes;

namespace ControlPlane.Api.FieldManagement;

/// <summary>The JSON values that a <see cref="FieldType"/> accepts.</summary>
[Flags]
internal enum ValueShapes
{
    Scalar = 1,
    Map = 2,
    List = 4,
    Any = Scalar | Map | List,
}

/// <summary>
/// How a value is split into fields that managers can own. <see cref="FieldTypes"/> derives it from built-in and
/// custom schemas, so that one implementation serves both. Immutable.
/// </summary>
internal sealed class FieldType
{
    /// <summary>Stands for a value that is missing, as opposed to JSON null. Compare it by reference.</summary>
    public static readonly JsonNode Absent = JsonValue.Create("absent");

    public required ValueShapes Shapes { get; init; }

    /// <summary>Whether a map or list is owned and replaced as a whole.</summary>
    public bool IsAtomic { get; init; }

    /// <summary>The declared fields of a map, by name.</summary>
    public FrozenDictionary<string, FieldMember> Members { get; init; } = FrozenDictionary<string, FieldMember>.Empty;

    /// <summary>The subset of <see cref="Members"/> that <see cref="FieldMember.IsImplicit"/>.</summary>
    public FieldMember[] ImplicitMembers => field ??= [.. Members.Values.Where(member => member.IsImplicit)];

    /// <summary>The type of a list's items or of a map's undeclared fields. Null if a map allows none.</summary>
    public FieldType? Element { get; init; }

    /// <summary>The sorted key fields of a list map. Empty for a set.</summary>
    public ImmutableArray<string> Keys { get; init; } = [];

    /// <summary>Whether the value has no parts that can be owned separately. False for <see cref="Absent"/>.</summary>
    public bool IsLeaf(JsonNode? value) => !ReferenceEquals(value, Absent) && (IsAtomic || value switch
    {
        null => Shapes == ValueShapes.Scalar,
        JsonObject => (Shapes & ValueShapes.Map) == 0,
        // A list without a schema is atomic.
        JsonArray => Shapes != ValueShapes.List,
        _ => true,
    });

    /// <summary>Returns the path element and type of a map's field.</summary>
    public (string Key, FieldType Type) Field(string name) => Members.TryGetValue(name, out var member)
        ? (member.Key, member.Type)
        : (PathElements.OfField(name), Element ?? FieldTypes.Atomic);

    /// <summary>Returns the type under a path element.</summary>
    public FieldType TypeAt(string element) =>
        (element is ['f', ':', ..] ? MemberAt(element)?.Type ?? Element : Element) ?? FieldTypes.Atomic;

    /// <summary>Returns the declared field that a path element names, or null.</summary>
    public FieldMember? MemberAt(string element) =>
        element is ['f', ':', .. var name] ? Members.GetValueOrDefault(name) : null;
}

/// <summary>A declared field. Its type is resolved on first use, because types can be recursive.</summary>
internal sealed class FieldMember(string name, Func<FieldType> resolve)
{
    public string Name => name;

    /// <summary>The field's path element.</summary>
    public string Key { get; } = PathElements.OfField(name);

    // A race is harmless: both threads resolve equivalent types.
    public FieldType Type => field ??= resolve();

    /// <summary>The schema's default, which completes the key of a list item. Shared, so never modify it.</summary>
    public JsonNode? Default { get; init; }

    /// <summary>
    /// Whether Kubernetes' Go type always serializes the field, so that an absent field has the value
    /// <see cref="Default"/>, or null.
    /// </summary>
    public bool IsImplicit { get; init; }
}
