using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Conformance.Machines;

/// <summary>
/// A seed of <c>growth.yaml</c> with additional elements. They are inserted as JSON text, because building 100,000
/// nodes would cost about as much as the server spends on them.
/// </summary>
internal sealed class GrownObject(JsonObject seed, string name)
{
    private readonly List<(JsonNode Target, string Template, int Count)> _additions = [];

    public JsonObject Seed => seed;

    /// <summary>The object without the additional elements.</summary>
    public JsonObject Document { get; } = JsonNode.Parse(seed.ToJsonString().Replace("$name", name))!.AsObject();

    /// <summary>The length of the strings that are <c>$s</c> in the seed.</summary>
    public int StringLength { get; init; }

    public (int Bytes, int Values) Size
    {
        get
        {
            var json = Encode();
            return (json.Length, ValueCountOf(JsonNode.Parse(json)));
        }
    }

    public static string Fill(string template, int number)
    {
        var text = template.Replace("$ip", "$a").Replace("$i", $"{number}");
        if (!text.Contains('$')) return text;
        return text.Replace("\"$n\"", $"{number + 10_000}")
            .Replace("$a", $"100.{64 + (number >> 16)}.{(number >> 8) & 255}.{number & 255}");
    }

    /// <summary>Appends elements to a list or map. If it has been grown before, the larger count wins.</summary>
    public void Grow(JsonNode owner, string field, SchemaType type, JsonNode sample, int count)
    {
        var target = owner[field] ??= type == SchemaType.Array ? new JsonArray() : new JsonObject();
        var template = sample.ToJsonString();
        var index = _additions.FindIndex(addition => addition.Target == target);
        if (index < 0) _additions.Add((target, type == SchemaType.Array ? template : template[1..^1], count));
        else _additions[index] = _additions[index] with { Count = Math.Max(count, _additions[index].Count) };
    }

    /// <summary>Returns the JSON. Call it only once, after all growth.</summary>
    public byte[] Encode()
    {
        Document.Metadata()["name"] = seed.Text("kind") == "DatabaseServer" ? $"{name}-postgres" : name;
        foreach (var (index, addition) in _additions.Index())
        {
            if (addition.Target is JsonArray list) list.Add((JsonNode)$"@{index}");
            else addition.Target[$"@{index}"] = 0;
        }

        // A workload's selector must match its template.
        if (Document.Object("spec", "template", "metadata", "labels") is { } labels
            && Document.Object("spec", "selector") is { } selector)
        {
            var matched = Document.Text("apiVersion") == "v1" ? selector : selector.Object("matchLabels") ?? [];
            if (matched.Any(IsMarker)) labels.Remove(labels.FirstOrDefault(IsMarker).Key ?? "");
            foreach (var (key, value) in matched) labels[key] = value?.DeepClone();
        }

        var json = Regex.Replace(Document.ToJsonString(), "\"@([0-9]+)\"(:0)?", marker =>
        {
            var (_, template, count) = _additions[int.Parse(marker.Groups[1].Value)];
            return string.Join(',', Enumerable.Range(1, count).Select(number => Fill(template, number)));
        });
        return Encoding.UTF8.GetBytes(json.Replace("$s\"", $"{new string('s', StringLength)}\""));
    }

    private static bool IsMarker(KeyValuePair<string, JsonNode?> entry) => entry.Key[0] == '@';

    private static int ValueCountOf(JsonNode? value) => 1 + value switch
    {
        JsonObject members => members.Sum(member => ValueCountOf(member.Value)),
        JsonArray items => items.Sum(ValueCountOf),
        _ => 0,
    };
}
