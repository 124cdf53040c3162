using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Tests.Controllers.Robustness;

internal enum FieldState
{
    Absent,
    Empty,
    Present,
}

/// <summary>
/// Derives objects from a valid one by changing one schema field. It has no validation rules of its own and uses the
/// server's field errors to repair the object.
/// </summary>
internal sealed partial class VariantGenerator(SchemaNode root, Random random)
{
    private const int DepthMax = 12;

    private static readonly string[] Texts =
        ["web", "/data", "10.1.2.3", "example.com/a", "10.1.0.0/16", "1", "metadata.name", "limits.cpu", "Always"];

    /// <summary>Returns the path of every schema field, parents first.</summary>
    public List<SchemaField[]> Paths()
    {
        var paths = new List<SchemaField[]>();
        Visit(root, [], [root]);
        return paths;

        void Visit(SchemaNode node, SchemaField[] prefix, SchemaNode[] parents)
        {
            foreach (var field in node.OrderedFields)
            {
                if (prefix.Length == 0 && field.Name is "apiVersion" or "kind") continue;
                paths.Add([.. prefix, field]);
                var inner = ItemOf(field.Node);
                if (inner.Type != SchemaType.Object || parents.Contains(inner) || prefix.Length == DepthMax) continue;
                Visit(inner, [.. prefix, field], [.. parents, inner]);
            }
        }
    }

    /// <summary>Sets a field to the given state, creating its parents.</summary>
    /// <returns>The object that holds the field.</returns>
    public JsonObject Set(JsonObject document, SchemaField[] path, FieldState state)
    {
        var parent = document;
        foreach (var field in path[..^1])
        {
            if (FirstObject(parent[field.Name], field.Node) is null) parent[field.Name] = Sample(field);
            parent = FirstObject(parent[field.Name], field.Node)!;
        }

        var last = path[^1];
        if (state == FieldState.Absent) parent.Remove(last.Name);
        else if (state == FieldState.Empty) parent[last.Name] = Empty(last.Node);
        else if (parent[last.Name] is null) parent[last.Name] = Sample(last);
        return parent;
    }

    /// <summary>Changes the field that an error names, in an attempt to make the object valid.</summary>
    /// <param name="isFixed">Returns whether an object's member must stay absent or empty.</param>
    /// <returns>False if there is nothing to try.</returns>
    public bool Repair(JsonObject document, FieldError error, Func<JsonObject, string, bool> isFixed)
    {
        if (Locate(document, error.Field) is not var (parent, field)) return false;
        if (isFixed(parent, field.Name)) return false;
        var supported = Supported().Match(error.Message).Groups[1].Captures.Select(value => value.Value).ToArray();
        if (supported.Length > 0 && ItemOf(field.Node).Type == SchemaType.String)
        {
            JsonNode value = Pick(supported);
            parent[field.Name] = field.Node.Type == SchemaType.Array ? new JsonArray(value) : value;
        }
        else if (FirstObject(parent[field.Name], field.Node) is { } inner
            && ItemOf(field.Node) is { Type: SchemaType.Object, OrderedFields.Length: > 0 } schema)
        {
            // An error on a whole object indicates a union with too many members or none.
            var members = inner.Select(member => member.Key).Where(name => !isFixed(inner, name)).ToArray();
            var added = Pick(schema.OrderedFields.ToArray());
            if (members.Length > 0 && random.Next(3) == 0) inner.Remove(Pick(members));
            else if (!isFixed(inner, added.Name)) inner[added.Name] ??= Sample(added);
        }
        else if (error.Reason == "FieldValueForbidden" && parent.ContainsKey(field.Name))
        {
            parent.Remove(field.Name);
        }
        else
        {
            parent[field.Name] = Sample(field, isRetry: true);
        }

        return true;
    }

    // Follows "spec.containers[0].ports[1].name" as far as the document and the schema allow.
    private (JsonObject Parent, SchemaField Field)? Locate(JsonObject document, string path)
    {
        (JsonObject, SchemaField)? found = null;
        var parent = document;
        var schema = root;
        foreach (Match step in Step().Matches(path))
        {
            if (!schema.Fields.TryGetValue(step.Groups[1].Value, out var field)) break;
            found = (parent, field);
            var next = parent[field.Name] is JsonArray items && int.TryParse(step.Groups[2].Value, out var index)
                ? items.ElementAtOrDefault(index) as JsonObject
                : FirstObject(parent[field.Name], field.Node);
            if (next is null) break;
            parent = next;
            schema = ItemOf(field.Node);
        }

        return found;
    }

    private static SchemaNode ItemOf(SchemaNode node) => node.Element is { } element ? ItemOf(element.Node) : node;

    private static JsonObject? FirstObject(JsonNode? value, SchemaNode node) => (node.Type, value) switch
    {
        (SchemaType.Array, JsonArray { Count: > 0 } items) => FirstObject(items[0], node.Element!.Node),
        (SchemaType.Map, JsonObject { Count: > 0 } entries) => FirstObject(entries.GetAt(0).Value, node.Element!.Node),
        (SchemaType.Object, JsonObject members) => members,
        _ => null,
    };

    private static JsonNode? Empty(SchemaNode node) => node.Type switch
    {
        SchemaType.Object or SchemaType.Map or SchemaType.FreeObject or SchemaType.Any => new JsonObject(),
        SchemaType.Array => new JsonArray(),
        SchemaType.Boolean => false,
        SchemaType.Int32 or SchemaType.Int64 or SchemaType.Double or SchemaType.IntOrString => 0,
        SchemaType.Quantity => "0",
        SchemaType.Time or SchemaType.MicroTime => null,
        _ => "",
    };

    private JsonNode Sample(SchemaField field, bool isRetry = false) => Sample(field.Name, field.Node, isRetry);

    private JsonNode Sample(string name, SchemaNode node, bool isRetry) => node.Type switch
    {
        SchemaType.Object => new JsonObject(node.OrderedFields.Where(field => field.IsRequired)
            .Select(field => KeyValuePair.Create(field.Name, (JsonNode?)Sample(field)))),
        SchemaType.Array => new JsonArray(Sample(name, node.Element!.Node, isRetry)),
        SchemaType.Map => new JsonObject
        {
            [node.Element!.Node.Type == SchemaType.Quantity ? Pick(["cpu", "memory", "storage"]) : "app"] =
                Sample("", node.Element.Node, isRetry),
        },
        SchemaType.FreeObject or SchemaType.Any => new JsonObject { ["a"] = 1 },
        SchemaType.Boolean => true,
        SchemaType.Int32 or SchemaType.Int64 or SchemaType.IntOrString => isRetry ? Pick([1, 2, 80, 600, 30080]) : 1,
        SchemaType.Double => 1.5,
        SchemaType.Quantity => "1",
        SchemaType.Bytes => "YQ==",
        SchemaType.Time => "2026-01-01T00:00:00Z",
        SchemaType.MicroTime => "2026-01-01T00:00:00.000000Z",
        _ => name switch
        {
            "operator" => Pick(["Exists", "Exists", "In", "NotIn", "DoesNotExist"]),
            "key" when !isRetry => "app",
            "topologyKey" => "kubernetes.io/hostname",
            "apiVersion" => "v1",
            "status" => Pick(["True", "False"]),
            _ => isRetry ? Pick(Texts) : "web",
        },
    };

    private T Pick<T>(T[] choices) => choices[random.Next(choices.Length)];

    [GeneratedRegex("""supported values: (?:"([^"]*)"(?:, )?)+""")]
    private static partial Regex Supported();

    [GeneratedRegex(@"(\w+)(?:\[([^\]]*)\])?")]
    private static partial Regex Step();
}
