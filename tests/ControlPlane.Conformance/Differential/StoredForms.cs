using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace ControlPlane.Conformance.Differential;

/// <summary>Compares how the two servers stored the same object, including empty values.</summary>
internal static partial class StoredForms
{
    /// <summary>Returns the first differing field with both values, or null if the objects are equal.</summary>
    public static string? FirstDifference(JsonObject real, JsonObject ours)
    {
        var expected = Leaves(real, "").ToDictionary();
        var actual = Leaves(ours, "").ToDictionary();
        // A known difference in managedFields must not hide one in the object.
        var path = expected.Keys.Union(actual.Keys).OrderBy(key => key.StartsWith(".metadata.managedFields"))
            .FirstOrDefault(key => expected.GetValueOrDefault(key) != actual.GetValueOrDefault(key));
        return path is null
            ? null
            : $"{path} is {expected.GetValueOrDefault(path, "absent")} there and"
                + $" {actual.GetValueOrDefault(path, "absent")} here";
    }

    // Clients without types tell null and an empty list from an absent field.
    private static IEnumerable<KeyValuePair<string, string>> Leaves(JsonNode? node, string path) => node switch
    {
        null => [new(path, "null")],
        _ when Generated().IsMatch(path) => [new(path, "generated")],
        JsonObject members => members.SelectMany(one => Leaves(one.Value, $"{path}.{one.Key}"))
            .DefaultIfEmpty(new(path, "{}")),
        JsonArray items => items.SelectMany((item, index) => Leaves(item, $"{path}.{index}"))
            .DefaultIfEmpty(new(path, "[]")),
        _ => [new(path, TokenVolumeSuffix().Replace(node.ToJsonString(), "generated"))],
    };

    [GeneratedRegex("(?<=^\"kube-api-access-)[a-z0-9]{5}")]
    private static partial Regex TokenVolumeSuffix();

    [GeneratedRegex(@"^\.metadata\.(uid|creationTimestamp|resourceVersion|managedFields\.\d+\.time)$"
        + @"|(?<!f:\w*)(clusterIP|clusterIPs\.0|[nN]odePort|controller-uid|TransitionTime)$")]
    private static partial Regex Generated();
}
