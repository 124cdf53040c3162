using System.Collections.Frozen;
using System.Text.Json;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Schemas;

/// <summary>
/// The types in <c>schemas.json</c>, by name. Startup only indexes them, and each is compiled on first use.
/// </summary>
internal sealed class SchemaCatalog
{
    private readonly FactTable _types;
    private readonly FactTable _omittedWhenEmpty = new(EmbeddedFacts.Read("omitted-when-empty.json"));
    private readonly FrozenDictionary<string, Slot> _slots;
    private readonly Dictionary<GroupVersionKind, string> _names = [];

    /// <summary>The built-in types.</summary>
    public static SchemaCatalog BuiltIn { get; } = new(new FactTable(EmbeddedFacts.Read("schemas.json")));

    private SchemaCatalog(FactTable types)
    {
        _types = types;
        _slots = types.Names.ToFrozenDictionary(name => name, _ => new Slot());
        foreach (var name in types.Names) IndexKinds(name);
    }

    /// <summary>Returns the name of a kind's type, or null.</summary>
    public string? NameOf(GroupVersionKind kind) => _names.GetValueOrDefault(kind);

    /// <summary>Every kind that has its own type, with that type's name.</summary>
    public IEnumerable<KeyValuePair<GroupVersionKind, string>> Kinds => _names;

    /// <summary>Returns a compiled type.</summary>
    /// <exception cref="KeyNotFoundException">There is no such type.</exception>
    // A race is harmless: both threads compile equivalent nodes.
    public SchemaNode Get(string name) => _slots[name].Node ??= new SchemaCompiler(this).Compile(name, JsonOf(name));

    /// <summary>Returns the compiled type of a resource's objects.</summary>
    public SchemaNode Of(ResourceDescriptor resource) => Get(_names[resource.Kind]);

    /// <summary>Returns whether the type exists.</summary>
    public bool Contains(string name) => _types.Contains(name);

    /// <summary>Returns a type's raw JSON.</summary>
    public ReadOnlyMemory<byte> JsonOf(string name) => _types.JsonOf(name);

    /// <summary>Returns a type's scalar <c>omitempty</c> fields, whose zero values Kubernetes does not store.</summary>
    public HashSet<string> OmittedScalarsOf(string? name)
    {
        if (name is null || !_omittedWhenEmpty.Contains(name)) return [];
        using var fields = JsonDocument.Parse(_omittedWhenEmpty.JsonOf(name));
        return [.. fields.RootElement.EnumerateArray().Select(field => field.GetString()!)];
    }

    private void IndexKinds(string name)
    {
        var reader = new Utf8JsonReader(JsonOf(name).Span);
        reader.Read();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var isKinds = reader.ValueTextEquals("x-kubernetes-group-version-kind"u8);
            reader.Read();
            // Types shared by all groups, such as DeleteOptions, have a placeholder instead of a list.
            if (!isKinds || reader.TokenType != JsonTokenType.StartArray)
            {
                reader.Skip();
                continue;
            }

            using var kinds = JsonDocument.ParseValue(ref reader);
            foreach (var kind in kinds.RootElement.EnumerateArray())
            {
                _names.TryAdd(
                    new(kind.GetProperty("group").GetString()!, kind.GetProperty("version").GetString()!,
                        kind.GetProperty("kind").GetString()!), name);
            }
        }
    }

    private sealed class Slot
    {
        public SchemaNode? Node { get; set; }
    }
}
