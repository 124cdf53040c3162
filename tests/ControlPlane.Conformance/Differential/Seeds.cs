using System.Text.Json.Nodes;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Conformance.Differential;

/// <summary>Valid objects to derive test cases from.</summary>
internal static class Seeds
{
    private static readonly string[] Files =
    [
        "examples/stored-kinds.yaml", "examples/runtimeclass.yaml", "examples/servicecidr.yaml",
        "Differential/seeds.yaml",
    ];

    /// <summary>Returns fresh copies of all seeds.</summary>
    public static IEnumerable<JsonObject> All() => Files
        .SelectMany(file => YamlDocuments.Read(File.ReadAllText(Path.Combine(AppContext.BaseDirectory, file)), file))
        .Select(document => document.Root.AsObject());

    public static JsonObject Parse(string yaml) => YamlDocuments.Read(yaml, "test")[0].Root.AsObject();

    public static string LabelOf(JsonObject seed) => $"{seed.Text("kind")}/{seed.Text("metadata", "name")}";
}
