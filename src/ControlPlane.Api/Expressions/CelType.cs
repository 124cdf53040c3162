using System.Collections.Frozen;
using System.Collections.Immutable;

namespace ControlPlane.Api.Expressions;

internal enum CelKind
{
    /// <summary>Known only at run time.</summary>
    Dyn,

    /// <summary>A type parameter in a function signature.</summary>
    Parameter,
    Null,
    Bool,
    Int,
    Uint,
    Double,
    String,
    Bytes,
    Duration,
    Timestamp,
    Type,
    List,
    Map,

    /// <summary>An object whose fields are defined by a schema.</summary>
    Object,
    Optional,
    Quantity,
    Ip,
    Cidr,
    Url,
    Format,
    Version,
    Authorizer,
    PathCheck,
    GroupCheck,
    ResourceCheck,
    Decision,
}

/// <summary>A CEL type. Immutable.</summary>
internal sealed class CelType
{
    private static readonly FrozenDictionary<string, CelType> Primitives = new Dictionary<string, CelType>
    {
        ["dyn"] = new(CelKind.Dyn),
        ["null_type"] = new(CelKind.Null),
        ["bool"] = new(CelKind.Bool),
        ["int"] = new(CelKind.Int),
        ["uint"] = new(CelKind.Uint),
        ["double"] = new(CelKind.Double),
        ["string"] = new(CelKind.String),
        ["bytes"] = new(CelKind.Bytes),
        ["duration"] = new(CelKind.Duration),
        ["timestamp"] = new(CelKind.Timestamp),
        ["type"] = new(CelKind.Type),
        ["quantity"] = new(CelKind.Quantity),
        ["ip"] = new(CelKind.Ip),
        ["cidr"] = new(CelKind.Cidr),
        ["url"] = new(CelKind.Url),
        ["format"] = new(CelKind.Format),
        ["semver"] = new(CelKind.Version),
        ["authorization.Authorizer"] = new(CelKind.Authorizer),
        ["authorization.PathCheck"] = new(CelKind.PathCheck),
        ["authorization.GroupCheck"] = new(CelKind.GroupCheck),
        ["authorization.ResourceCheck"] = new(CelKind.ResourceCheck),
        ["authorization.Decision"] = new(CelKind.Decision),
    }.ToFrozenDictionary();

    private CelType(CelKind kind) => Kind = kind;

    public CelKind Kind { get; }

    /// <summary>The type of a list's elements, a map's values, or an optional's value.</summary>
    public CelType Element { get; private init; } = null!;

    /// <summary>The type of a map's keys.</summary>
    public CelType Key { get; private init; } = null!;

    /// <summary>An object's fields, by JSON name.</summary>
    public FrozenDictionary<string, CelType> Fields { get; private init; } = FrozenDictionary<string, CelType>.Empty;

    /// <summary>Whether a list's elements are unique and unordered.</summary>
    public bool IsSet { get; private init; }

    /// <summary>The fields that identify a list's elements. Empty if they are identified by position.</summary>
    public ImmutableArray<string> ListKeys { get; private init; } = [];

    private string ParameterName { get; init; } = "";

    public static CelType Dyn => Primitives["dyn"];

    public static CelType Bool => Primitives["bool"];

    public static CelType Int => Primitives["int"];

    public static CelType String => Primitives["string"];

    /// <summary>Returns the type with a name such as <c>int</c>, or null.</summary>
    public static CelType? Named(string name) => Primitives.GetValueOrDefault(name);

    /// <param name="kind">A non-composite kind.</param>
    public static CelType Of(CelKind kind) => Primitives.Values.First(type => type.Kind == kind);

    public static CelType List(CelType element, bool isSet = false, ImmutableArray<string> keys = default) =>
        new(CelKind.List) { Element = element, IsSet = isSet, ListKeys = keys.IsDefault ? [] : keys };

    public static CelType Map(CelType key, CelType value) => new(CelKind.Map) { Key = key, Element = value };

    public static CelType Optional(CelType value) => new(CelKind.Optional) { Element = value };

    /// <summary>
    /// Creates a distinct object type. Objects at different schema locations are never assignable to each other.
    /// </summary>
    public static CelType Object(IEnumerable<KeyValuePair<string, CelType>> fields) =>
        new(CelKind.Object) { Fields = fields.ToFrozenDictionary(StringComparer.Ordinal) };

    /// <summary>
    /// Parses a type in a signature, such as <c>map(string, list(A))</c>. A capital letter is a type parameter.
    /// </summary>
    public static CelType Parse(string text)
    {
        var position = 0;
        return Parse(text, ref position);
    }

    public override string ToString() => Kind switch
    {
        CelKind.List => $"list({Element})",
        CelKind.Map => $"map({Key}, {Element})",
        CelKind.Optional => $"optional({Element})",
        CelKind.Object => "object",
        CelKind.Parameter => ParameterName,
        _ => Primitives.First(type => ReferenceEquals(type.Value, this)).Key,
    };

    /// <summary>Returns whether a value of the given type is assignable to this type.</summary>
    /// <param name="bound">The type parameter bindings. New bindings are added to it.</param>
    public bool IsAssignableFrom(CelType given, Dictionary<string, CelType> bound)
    {
        if (Kind == CelKind.Parameter)
        {
            if (bound.TryGetValue(ParameterName, out var known) && known.Kind is not (CelKind.Dyn or CelKind.Null))
            {
                return known.IsAssignableFrom(given, bound);
            }

            bound[ParameterName] = given;
            return true;
        }

        if (Kind == CelKind.Dyn || given.Kind is CelKind.Dyn or CelKind.Null) return true;
        return Kind == given.Kind && Kind switch
        {
            CelKind.List or CelKind.Optional => Element.IsAssignableFrom(given.Element, bound),
            CelKind.Map => Key.IsAssignableFrom(given.Key, bound) && Element.IsAssignableFrom(given.Element, bound),
            CelKind.Object => ReferenceEquals(this, given),
            _ => true,
        };
    }

    /// <summary>Returns this type with its type parameters substituted.</summary>
    public CelType Substitute(Dictionary<string, CelType> bound) => Kind switch
    {
        CelKind.Parameter => bound.GetValueOrDefault(ParameterName, Dyn),
        CelKind.List => List(Element.Substitute(bound)),
        CelKind.Optional => Optional(Element.Substitute(bound)),
        CelKind.Map => Map(Key.Substitute(bound), Element.Substitute(bound)),
        _ => this,
    };

    /// <summary>Returns the common type of the two, or <c>dyn</c> if they differ.</summary>
    public CelType Unify(CelType other)
    {
        if (Kind == CelKind.Null) return other;
        return IsAssignableFrom(other, []) && other.IsAssignableFrom(this, []) ? this : Dyn;
    }

    private static CelType Parse(string text, ref int position)
    {
        var start = position;
        while (position < text.Length && text[position] is not ('(' or ')' or ',')) position++;
        var name = text[start..position].Trim();
        if (position == text.Length || text[position] != '(')
        {
            return Primitives.GetValueOrDefault(name) ?? new(CelKind.Parameter) { ParameterName = name };
        }

        var inner = new List<CelType>();
        do
        {
            position++;
            inner.Add(Parse(text, ref position));
        }
        while (text[position] == ',');

        position++;
        return name switch
        {
            "list" => List(inner[0]),
            "optional" => Optional(inner[0]),
            _ => Map(inner[0], inner[1]),
        };
    }
}
