using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.FieldManagement;

/// <summary>
/// Checks that every part of an applied configuration has exactly one field path. The types of scalars are checked
/// later, in the merged object.
/// </summary>
internal sealed class ConfigurationCheck
{
    private const int ShownLengthMax = 200;

    // Suggesting a name compares it with every declared field.
    private const int SuggestedAmongMax = 200;

    private readonly List<string> _errors = [];
    private readonly List<string> _path = [];

    /// <exception cref="ApiException">400, with the path of each error.</exception>
    public static void Require(FieldType type, JsonObject configuration, GroupVersionKind kind)
    {
        var sent = GroupVersionKind.From(configuration.Text("apiVersion"), configuration.Text("kind"));
        if (sent != kind)
        {
            throw ApiErrors.BadRequest($"invalid object type: {Describe(sent)}; an apply to this path needs"
                + $" apiVersion \"{kind.ApiVersion}\" and kind \"{kind.Kind}\"");
        }

        if (configuration.At("metadata", ManagedEntry.ListName) is not null)
        {
            throw ApiErrors.BadRequest("metadata.managedFields must be nil");
        }

        var check = new ConfigurationCheck();
        check.Visit(type, configuration);
        if (check._errors.Count == 0) return;
        var metadata = configuration.Object("metadata");
        var name = Excerpt.Of($"{metadata.Text("namespace")}/{metadata.Text("name")}", ShownLengthMax);
        throw ApiErrors.BadRequest($"failed to create typed patch object ({name}; {Describe(kind)}): "
            + (check._errors is [var only] ? only : "errors:\n  " + string.Join("\n  ", check._errors)));
    }

    private static string Describe(GroupVersionKind kind) =>
        Excerpt.Of($"{kind.Group}/{kind.Version}, Kind={kind.Kind}", ShownLengthMax);

    private void Visit(FieldType type, JsonNode? value)
    {
        var shape = value switch
        {
            null => ValueShapes.Any,
            JsonObject => ValueShapes.Map,
            JsonArray => ValueShapes.List,
            _ => ValueShapes.Scalar,
        };
        if ((type.Shapes & shape) == 0)
        {
            Add($"expected {type.Shapes.ToString().ToLowerInvariant()}, got {shape.ToString().ToLowerInvariant()}");
        }
        else if (value is JsonArray list && type.Shapes == ValueShapes.List) VisitList(type, list);
        else if (value is JsonObject map && type != FieldTypes.Atomic) VisitMap(type, map);
    }

    private void VisitMap(FieldType type, JsonObject map)
    {
        foreach (var (name, value) in map)
        {
            if (_errors.Count >= DocumentReader.ErrorCountMax) return;
            var (key, inner) = type.Field(name);
            _path.Add(key);
            if (type.Element is not null || type.Members.ContainsKey(name)) Visit(inner, value);
            else
            {
                var nearest = type.Members.Count > SuggestedAmongMax ? null : Nearest.To(name, type.Members.Keys);
                Add("field not declared in schema" + (nearest is null ? "" : $" (did you mean \"{nearest}\"?)"));
            }

            _path.RemoveAt(_path.Count - 1);
        }
    }

    private void VisitList(FieldType type, JsonArray list)
    {
        var seen = new HashSet<string>(StringComparer.Ordinal);
        for (var i = 0; i < list.Count && _errors.Count < DocumentReader.ErrorCountMax; i++)
        {
            var item = list[i];
            var key = type.IsAtomic ? $"{i}" : PathElements.OfItem(type, item);
            if (!type.Keys.IsEmpty && (item is not JsonObject || key == "k:{}"))
            {
                Add($"element {i}: each item must be a map with the key fields {string.Join(", ", type.Keys)}");
            }
            else if (!seen.Add(key))
            {
                Add($"duplicate entries for key {Excerpt.Of(PathElements.Display(key), ShownLengthMax)}");
            }

            _path.Add(key);
            Visit(type.Element!, item);
            _path.RemoveAt(_path.Count - 1);
        }
    }

    private void Add(string problem) => _errors.Add(
        $"{string.Concat(_path.Select(key => Excerpt.Of(PathElements.Display(key), ShownLengthMax)))}: {problem}");
}
