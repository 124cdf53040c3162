using System.Text.Json.Nodes;
using ControlPlane.Api.FieldManagement;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Applying;

/// <summary>Shows how a write changes an object, without what the server maintains and without secret values.</summary>
internal static class ObjectDiff
{
    private static readonly string[] ServerFields =
        ["resourceVersion", "uid", "creationTimestamp", "generation", "managedFields"];

    /// <summary>Returns the lines, or none if nothing changes. Modifies the documents.</summary>
    /// <param name="before">Null for a new object.</param>
    public static string[] Between(JsonObject? before, JsonObject after)
    {
        if (after.Text("apiVersion") == "v1" && after.Text("kind") == "Secret")
        {
            Mask(before.Object("data"), after.Object("data"));
            Mask(before.Object("stringData"), after.Object("stringData"));
        }

        var wanted = YamlOf(after);
        if (before is null) return [.. wanted.Split('\n').Select(line => $"+ {line}")];
        return LineDiff.Between(YamlOf(before), wanted).Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    private static void Mask(JsonObject? before, JsonObject? after)
    {
        foreach (var key in (before ?? []).Concat(after ?? []).Select(entry => entry.Key).Distinct().ToList())
        {
            var isSame = JsonNode.DeepEquals(before?[key], after?[key]);
            if (before?.ContainsKey(key) == true) before[key] = isSame ? "(hidden)" : "(old value)";
            if (after?.ContainsKey(key) == true) after[key] = isSame ? "(hidden)" : "(new value)";
        }
    }

    private static string YamlOf(JsonObject document)
    {
        document.Remove("status");
        var metadata = document.Metadata();
        metadata.RemoveAll((name, _) => ServerFields.Contains(name));

        // The annotation repeats the manifest, including a Secret's values.
        metadata.Object("annotations")?.Remove(LastApplied.Annotation);
        if (metadata.Count("annotations") == 0) metadata.Remove("annotations");
        return YamlDocuments.Write(document, sortKeys: true).TrimEnd('\n');
    }
}
