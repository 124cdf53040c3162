using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Schemas;
using ControlPlane.Conformance.Differential;

namespace ControlPlane.Conformance.Machines;

/// <summary>One list or map of a seed in <c>growth.yaml</c>, which can be grown to any size.</summary>
/// <param name="Path">The fields that lead to it. A list on the way stands for its first element.</param>
internal sealed record Growth(JsonObject Seed, Growth.Step[] Path)
{
    // The server's limits, less the room for the rest of the object.
    private const int BytesMax = 1530 * 1024, ValuesMax = 99_800;

    private static readonly JsonObject Plan =
        Seeds.Parse(File.ReadAllText($"{AppContext.BaseDirectory}/Machines/growth.yaml"));

    /// <summary>A size at which the object is about as large as any object can be.</summary>
    public int CountMax
    {
        get
        {
            var small = Build("a", 1);
            var large = Build("a", 2);

            // Most indexes have five digits.
            var digits = Element(Path[^1], 10_000).ToJsonString().Length - Element(Path[^1], 2).ToJsonString().Length;
            var bytes = large.ToJsonString().Length - small.ToJsonString().Length + digits;
            return Math.Min(BytesMax / bytes, ValuesMax / (ValueCountOf(large) - ValueCountOf(small)));
        }
    }

    /// <summary>
    /// Finds the lists and maps of each seed in its schema. A type's field is grown once for each seed, and that of
    /// object metadata or a pod's spec only in the first seed that has it. A seed without any grows its labels.
    /// </summary>
    public static List<Growth> All()
    {
        var all = new List<Growth>();
        var shared = new HashSet<string>();
        foreach (var seed in Plan.Items("seeds"))
        {
            var seen = new HashSet<string>();
            var schema = SchemaCatalog.BuiltIn.Of(ServerPair.ResourceOf(seed));
            Visit(schema, []);
            if (all[^1].Seed == seed) continue;
            var metadata = new Step("metadata", "metadata", schema);
            all.Add(new(seed, [metadata, new("ObjectMeta.labels", "labels", metadata.Node)]));

            void Visit(SchemaNode type, Step[] path)
            {
                var name = type.Name?.Split('.')[^1] ?? seed.Text("kind");
                if (name is "ObjectMeta" or "PodSpec" && !shared.Add(name)) return;
                foreach (var member in type.OrderedFields.Where(one => one.Name != "status"))
                {
                    var step = new Step($"{name}.{member.Name}", member.Name, type);
                    var reason = Plan.At("fixed", step.Key) ?? Plan.At("fixed", $"{Seeds.LabelOf(seed)} {step.Key}");
                    if (reason is not null || !seen.Add(step.Key)) continue;
                    var isList = step.Node.Type == SchemaType.Array;
                    if (isList || step.Node.Type == SchemaType.Map) all.Add(new(seed, [.. path, step]));
                    Visit(isList ? step.Node.Element!.Node : step.Node, [.. path, step]);
                }
            }
        }

        return all;
    }

    /// <summary>Returns the seed with more elements.</summary>
    public JsonObject Build(string name, int count)
    {
        var document = JsonNode.Parse(Seed.ToJsonString().Replace("$name", name))!.AsObject();
        document.Metadata()["name"] = name;
        List<JsonNode> owners = [document];
        foreach (var (step, next) in Path.Zip(Path.Skip(1)))
        {
            var isList = step.Node.Type == SchemaType.Array;
            var value = Plan.At("parents", next.Key)?.DeepClone()
                ?? (isList ? Element(step, 0) : Fill(Template(step.Key, step.Node, false).ToJsonString(), 0));
            var child = owners[^1][step.Name] ??= isList ? new JsonArray(value) : value;
            owners.Add(isList ? child[0]! : child);
        }

        var last = Path[^1];
        Grow(owners[^1], last.Name, last.Node, TemplateOf(last), count);
        if (Plan.Object("references", last.Key) is { } target)
        {
            var (member, sample) = target.Single();
            var at = Array.FindLastIndex(Path, step => step.Owner.Fields.ContainsKey(member)
                && (step != last || member != last.Name));
            Grow(owners[at], member, Path[at].Owner.Fields[member].Node, sample!, count);
        }

        // A workload's selector must match its template.
        if (document.Object("spec", "template", "metadata", "labels") is { } labels)
        {
            var selector = document.Object("spec", "selector") ?? [];
            Copy(document.Text("apiVersion") == "v1" ? selector : selector.Object("matchLabels") ?? [], labels);
        }

        return document;
    }

    public override string ToString() =>
        $"{Seeds.LabelOf(Seed)} {string.Join('.', Path.Select(step => step.Name))} ({Path[^1].Key})";

    private static void Grow(JsonNode owner, string name, SchemaNode node, JsonNode sample, int count)
    {
        var grown = owner[name] ??= node.Type == SchemaType.Array ? new JsonArray() : new JsonObject();
        var template = sample.ToJsonString();
        foreach (var element in Enumerable.Range(1, count).Select(number => Fill(template, number)))
        {
            if (grown is JsonArray list) list.Add(element);
            else Copy(element.AsObject(), grown.AsObject());
        }
    }

    private static JsonNode Element(Step step, int number) => Fill(TemplateOf(step).ToJsonString(), number);

    private static JsonNode TemplateOf(Step step) =>
        Template(step.Key, step.Node.Element!.Node, isEntry: step.Node.Type == SchemaType.Map);

    // A sample of the field or of its type, or else a value with only the required fields.
    private static JsonNode Template(string key, SchemaNode node, bool isEntry)
    {
        if (Plan.At("samples", key) is { } own) return own.DeepClone();
        var type = node.Name?.Split('.')[^1] ?? "";
        var value = Plan.At("samples", type)?.DeepClone() ?? node.Type switch
        {
            SchemaType.Object => new JsonObject(node.RequiredFields.Select(member => KeyValuePair.Create(member.Name,
                (JsonNode?)(member.EnumValues is [var first, ..] ? first
                    : member.Node.Type == SchemaType.Array
                        ? new JsonArray(Template($"{type}.{member.Name}", member.Node.Element!.Node, false))
                        : Template($"{type}.{member.Name}", member.Node, false))))),
            SchemaType.Int32 or SchemaType.Int64 or SchemaType.IntOrString => "$n",
            SchemaType.Quantity => "1",
            SchemaType.Bytes => "eA==",
            _ => (JsonNode)"x$i",
        };
        return isEntry ? new JsonObject { [node.Type == SchemaType.Quantity ? "a.test/x$i" : "x$i"] = value } : value;
    }

    private static JsonNode Fill(string template, int number) => JsonNode.Parse(template
        .Replace("\"$n\"", $"{number + 10_000}")
        .Replace("$ip", $"100.{64 + (number >> 16)}.{(number >> 8) & 255}.{number & 255}")
        .Replace("$i", $"{number}"))!;

    private static void Copy(JsonObject from, JsonObject to)
    {
        foreach (var (key, value) in from) to[key] = value?.DeepClone();
    }

    private static int ValueCountOf(JsonNode? value) => 1 + value switch
    {
        JsonObject members => members.Sum(member => ValueCountOf(member.Value)),
        JsonArray items => items.Sum(ValueCountOf),
        _ => 0,
    };

    /// <param name="Key">The name of the field with that of its type, such as <c>ServiceSpec.ports</c>.</param>
    internal sealed record Step(string Key, string Name, SchemaNode Owner)
    {
        public SchemaNode Node => Owner.Fields[Name].Node;
    }
}
