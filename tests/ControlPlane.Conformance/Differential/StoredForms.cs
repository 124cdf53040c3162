using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace ControlPlane.Conformance.Differential;

/// <summary>Compares what the two servers made of the same object, empty values included.</summary>
internal static partial class StoredForms
{
    /// <summary>The first field that differs, with both values. Null: the objects are equal.</summary>
    public static string? FirstDifference(JsonObject real, JsonObject ours)
    {
        var (expected, actual) = (Leaves(real, "").ToDictionary(), Leaves(ours, "").ToDictionary());
        var path = expected.Keys.Union(actual.Keys)
            .FirstOrDefault(key => expected.GetValueOrDefault(key) != actual.GetValueOrDefault(key));
        return path is null
            ? null
            : $"{path} is {expected.GetValueOrDefault(path, "absent")} there and"
                + $" {actual.GetValueOrDefault(path, "absent")} here";
    }

    // To a client, null, an empty list and absence are the same.
    private static IEnumerable<KeyValuePair<string, string>> Leaves(JsonNode? node, string path) => node switch
    {
        null => [],
        _ when path == ".metadata.managedFields" => [],
        _ when Generated().IsMatch(path) => [new(path, "generated")],
        JsonObject members => members.SelectMany(one => Leaves(one.Value, $"{path}.{one.Key}"))
            .DefaultIfEmpty(new(path, "{}")),
        JsonArray items => items.SelectMany((item, index) => Leaves(item, $"{path}.{index}")),
        _ => [new(path, node.ToJsonString())],
    };

    [GeneratedRegex(@"^\.metadata\.(uid|creationTimestamp)$|(clusterIP|clusterIPs\.0|[nN]odePort|controller-uid"
        + "|TransitionTime)$")]
    private static partial Regex Generated();
}
