using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Schemas;
using ControlPlane.Conformance.Differential;

namespace ControlPlane.Conformance.Machines;

/// <summary>One list or map of a seed in <c>growth.yaml</c>, which can be grown to any size.</summary>
/// <param name="Path">The fields that lead to it. A list on the way stands for its first element.</param>
internal sealed record Growth(JsonObject Seed, Growth.Step[] Path)
{
    // The server's limits, less the room for the rest of the object.
    public const int BytesMax = 1530 * 1024, ValuesMax = 99_800;

    // Just above the limit for a pod's spec.
    private const int PodValuesRejected = 20_100;

    public static JsonObject Plan { get; } =
        Seeds.Parse(File.ReadAllText($"{AppContext.BaseDirectory}/Machines/growth.yaml"));

    /// <summary>A size at which the object is about as large as any object can be.</summary>
    public int CountMax => Math.Min(BytesMax / ElementSize.Bytes, ValuesMax / ElementSize.Values);

    /// <summary>A size just above a known limit, from which a search needs fewer large requests. Or null.</summary>
    public int? RejectedCount => Seed.Text("kind") == "Pod"
        ? PodValuesRejected / ElementSize.Values
        : (int?)Plan.Number("rejected", $"{Seeds.LabelOf(Seed)} {Key}");

    public string Key => Path[^1].Key;

    public bool IsInPodSpec => Path.Any(step => step.Key.StartsWith("PodSpec.", StringComparison.Ordinal));

    /// <summary>What one more element adds to the object.</summary>
    public (int Bytes, int Values) ElementSize
    {
        get
        {
            var small = Build("a", 1).Size;
            var large = Build("a", 2).Size;

            // Most indexes have five digits.
            var template = TemplateOf(Path[^1]).ToJsonString();
            var digits = GrownObject.Fill(template, 10_000).Length - GrownObject.Fill(template, 2).Length;
            return (large.Bytes - small.Bytes + digits, large.Values - small.Values);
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
            all.AddRange(Of(seed, type => type is "ObjectMeta" or "PodSpec" && !shared.Add(type)));
            if (all[^1].Seed == seed) continue;
            var metadata = new Step("metadata", "metadata", SchemaCatalog.BuiltIn.Of(ServerPair.ResourceOf(seed)));
            all.Add(new(seed, [metadata, new("ObjectMeta.labels", "labels", metadata.Node)]));
        }

        return all;
    }

    /// <summary>Finds the lists and maps of a seed. Each field of a type counts once, except in metadata.</summary>
    public static List<Growth> Of(JsonObject seed, Func<string, bool> skipsType)
    {
        var found = new List<Growth>();
        var seen = new HashSet<string>();
        Visit(SchemaCatalog.BuiltIn.Of(ServerPair.ResourceOf(seed)), []);
        return found;

        void Visit(SchemaNode type, Step[] path)
        {
            var name = type.Name?.Split('.')[^1] ?? seed.Text("kind");
            if (skipsType(name)) return;
            foreach (var member in type.OrderedFields.Where(one => one.Name != "status"))
            {
                var step = new Step($"{name}.{member.Name}", member.Name, type);
                var reason = Plan.At("fixed", step.Key) ?? Plan.At("fixed", $"{Seeds.LabelOf(seed)} {step.Key}");
                if (reason is not null || (!seen.Add(step.Key) && name != "ObjectMeta")) continue;
                var isList = step.Node.Type == SchemaType.Array;
                if (isList || step.Node.Type == SchemaType.Map) found.Add(new(seed, [.. path, step]));
                Visit(isList ? step.Node.Element!.Node : step.Node, [.. path, step]);
            }
        }
    }

    /// <summary>Returns the next size to try. It skips ahead if the error states the size and its limit.</summary>
    public static int Shrink(int count, string rejection) =>
        Regex.Match(rejection, @"has (\d+) .* allows (\d+);").Groups is [_, var size, var limit]
            ? (int)(0.99 * count * int.Parse(limit.Value) / int.Parse(size.Value))
            : count - Math.Max(1, count / 8);

    /// <summary>Returns the seed with more elements.</summary>
    public GrownObject Build(string name, int count) => AddTo(new GrownObject(Seed, name), count);

    /// <summary>Adds the elements to an object that was made from the same seed.</summary>
    public GrownObject AddTo(GrownObject grown, int count)
    {
        List<JsonNode> owners = [grown.Document];
        foreach (var (step, next) in Path.Zip(Path.Skip(1)))
        {
            var isList = step.Node.Type == SchemaType.Array;
            var template = isList ? TemplateOf(step) : Template(step.Key, step.Node, false);
            var value = Plan.At("parents", next.Key)?.DeepClone()
                ?? JsonNode.Parse(GrownObject.Fill(template.ToJsonString(), 0))!;
            var child = owners[^1][step.Name] ??= isList ? new JsonArray() : value;
            if (child is JsonArray { Count: 0 } empty) empty.Add(value);
            owners.Add(isList ? child[0]! : child);
        }

        var last = Path[^1];
        grown.Grow(owners[^1], last.Name, last.Node.Type, TemplateOf(last), count);
        if (Plan.Object("references", last.Key) is { } target)
        {
            var (member, sample) = target.Single();
            var at = Array.FindLastIndex(Path, step => step.Owner.Fields.ContainsKey(member)
                && (step != last || member != last.Name));
            grown.Grow(owners[at], member, Path[at].Owner.Fields[member].Node.Type, sample!, count);
        }

        return grown;
    }

    public override string ToString() =>
        $"{Seeds.LabelOf(Seed)} {string.Join('.', Path.Select(step => step.Name))} ({Path[^1].Key})";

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

    /// <param name="Key">The name of the field with that of its type, such as <c>ServiceSpec.ports</c>.</param>
    internal sealed record Step(string Key, string Name, SchemaNode Owner)
    {
        public SchemaNode Node => Owner.Fields[Name].Node;
    }
}
