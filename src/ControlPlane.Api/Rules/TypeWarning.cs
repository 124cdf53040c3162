using System.Collections.Frozen;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Rules;

/// <summary>Warns about every value of a schema type, in whichever kind and field it appears.</summary>
/// <param name="Type">The type's name in <c>schemas.json</c>, without <c>io.k8s.api.</c>.</param>
internal sealed record TypeWarning(string Type, Action<ObjectCheck, ICollection<string>> Add)
{
    /// <summary>Warns about a field unless it is absent or empty.</summary>
    /// <param name="applies">Receives the object that has the field. Null selects all.</param>
    public static TypeWarning About(string type, string field, string text, Func<ObjectCheck, bool>? applies = null) =>
        new(type, (owner, warnings) =>
        {
            var value = owner.Value[field];
            if (value is null or JsonObject { Count: 0 } or JsonArray { Count: 0 } || value.TextOrNull() == "") return;
            if (applies?.Invoke(owner) != false) warnings.Add($"{owner.PathOf(field)}: {text}");
        });

    /// <summary>Like <see cref="About"/>, for a field that is ignored.</summary>
    /// <param name="why">The reason, or what happens instead.</param>
    public static TypeWarning NoEffect(
        string type, string field, string why, Func<ObjectCheck, bool>? applies = null) =>
        About(type, field, $"has no effect: {why}", applies);
}

/// <summary>Applies a set of <see cref="TypeWarning"/>s to documents.</summary>
internal sealed class TypeWarnings(IEnumerable<TypeWarning> all)
{
    public FrozenDictionary<string, TypeWarning[]> ByType { get; } = all.GroupBy(warning => warning.Type)
        .ToFrozenDictionary(group => $"io.k8s.api.{group.Key}", group => group.ToArray(), StringComparer.Ordinal);

    public void Add(JsonObject document, ResourceDescriptor resource, ICollection<string> warnings) =>
        SchemaWalk.Visit(ObjectCheck.Of(document), SchemaCatalog.BuiltIn.Of(resource), (value, schema) =>
        {
            if (schema.Name is null || !ByType.TryGetValue(schema.Name, out var found)) return;
            foreach (var warning in found) warning.Add(value, warnings);
        });
}
