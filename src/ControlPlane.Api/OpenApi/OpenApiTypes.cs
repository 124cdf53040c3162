using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.OpenApi;

/// <summary>Collects the types that a set of operations references, converted for one OpenAPI version.</summary>
/// <param name="resources">The resources of the operations.</param>
internal sealed class OpenApiTypes(bool isV3, IReadOnlyList<ResourceDescriptor> resources)
{
    private readonly List<GroupVersionKind> _groupVersions =
        [.. resources.Select(resource => resource.Kind with { Kind = "" }).Distinct()];

    private readonly Dictionary<string, ResourceDescriptor> _custom =
        resources.Where(resource => resource.Custom is not null).ToDictionary(CustomTypes.NameOf);

    private readonly Dictionary<string, ResourceDescriptor> _byListName =
        resources.DistinctBy(CustomTypes.NameOf).ToDictionary(resource => CustomTypes.NameOf(resource) + "List");

    // Custom types are built lazily while writing, because a JSON tree takes tens of times the serialized size.
    private readonly SortedDictionary<string, Func<JsonObject>> _types = new(StringComparer.Ordinal);

    /// <summary>The types, sorted by name. The caller should not retain them.</summary>
    public IEnumerable<(string Name, JsonObject Type)> All => _types.Select(type => (type.Key, type.Value()));

    /// <summary>Returns a reference to a type, and adds the type and everything that it references.</summary>
    /// <param name="name">A type name, optionally followed by <c>List</c>.</param>
    public JsonObject ReferTo(string name)
    {
        // Add a placeholder first, because types can be recursive.
        if (_types.TryAdd(name, static () => []))
        {
            if (_custom.TryGetValue(name, out var resource))
            {
                var metadata = ReferTo(OpenApiOperations.Meta + "ObjectMeta");
                if (isV3) metadata = new() { ["allOf"] = new JsonArray(metadata) };
                _types[name] = () => CustomTypes.TypeOf(resource, metadata, isV3);
            }
            else
            {
                var type = SchemaCatalog.BuiltIn.Contains(name) ? (JsonObject)Rewrite(BuiltInType(name)) : List(name);
                _types[name] = () => type;
            }
        }

        return new() { ["$ref"] = (isV3 ? "#/components/schemas/" : "#/definitions/") + name };
    }

    private JsonObject BuiltInType(string name)
    {
        // Swagger 2.0 has no oneOf.
        if (!isV3 && name.EndsWith(".Quantity", StringComparison.Ordinal)) return new() { ["type"] = "string" };
        if (!isV3 && name.EndsWith(".IntOrString", StringComparison.Ordinal))
        {
            return new() { ["type"] = "string", ["format"] = "int-or-string" };
        }

        var type = (JsonObject)JsonNode.Parse(SchemaCatalog.BuiltIn.JsonOf(name).Span)!;
        // Go omits an empty map, and clients expect the document to survive a round trip through Go.
        if (type["properties"] is JsonObject { Count: 0 }) type.Remove("properties");
        FieldDescriptions.AddTo(type, name);
        DescribeList(type, name);
        // Types shared by all groups have a placeholder in the embedded schemas, but clients need every group version
        // listed.
        if (type["x-kubernetes-group-version-kind"] is JsonValue)
        {
            var kind = name[(name.LastIndexOf('.') + 1)..];
            type["x-kubernetes-group-version-kind"] =
                new JsonArray([.. _groupVersions.Select(groupVersion => Kind(groupVersion with { Kind = kind }))]);
        }

        return type;
    }

    private JsonObject List(string name)
    {
        var element = name[..^"List".Length];
        var kind = _custom.TryGetValue(element, out var custom)
            ? custom.Kind
            : SchemaCatalog.BuiltIn.Kinds.First(candidate => candidate.Value == element).Key;
        var list = new JsonObject
        {
            ["type"] = "object",
            ["required"] = new JsonArray("items"),
            ["properties"] = new JsonObject
            {
                ["apiVersion"] = new JsonObject { ["type"] = "string" },
                ["items"] = new JsonObject { ["type"] = "array", ["items"] = ReferTo(element) },
                ["kind"] = new JsonObject { ["type"] = "string" },
                ["metadata"] = ReferTo(OpenApiOperations.Meta + "ListMeta"),
            },
            ["x-kubernetes-group-version-kind"] = new JsonArray(Kind(kind with { Kind = kind.Kind + "List" })),
        };
        DescribeList(list, name);
        return list;
    }

    private void DescribeList(JsonObject type, string name)
    {
        if (!name.EndsWith("List", StringComparison.Ordinal) || type.Object("properties", "items") is not { } items)
        {
            return;
        }

        if (!_byListName.TryGetValue(name, out var resource)) return;
        type["description"] = $"{resource.Kind.Kind}List holds a list of {resource.Plural}.";
        items["description"] = $"List of {resource.Plural}.";
        foreach (var field in (ReadOnlySpan<string>)["apiVersion", "kind"])
        {
            type.Object("properties", field)?.Default("description", FieldDescriptions.OfEveryKind(field)!);
        }
    }

    public static JsonObject Kind(GroupVersionKind kind) =>
        new() { ["group"] = kind.Group, ["kind"] = kind.Kind, ["version"] = kind.Version };

    private JsonNode Rewrite(JsonNode node)
    {
        switch (node)
        {
            case JsonObject members when members["$ref"] is JsonValue reference
                && reference.TryGetValue<string>(out var name):
                members.Remove("$ref");
                foreach (var (key, value) in ReferTo(name))
                {
                    // OpenAPI 3.0 ignores the siblings of a $ref.
                    if (members.Count == 0 || !isV3) members.Insert(0, key, value!.DeepClone());
                    else members.Insert(0, "allOf", new JsonArray(new JsonObject { [key] = value!.DeepClone() }));
                }

                return members;
            case JsonObject members:
                foreach (var (_, value) in members.ToList())
                {
                    if (value is not null) Rewrite(value);
                }

                return members;
            case JsonArray items:
                foreach (var item in items)
                {
                    if (item is not null) Rewrite(item);
                }

                return items;
            default:
                return node;
        }
    }
}
