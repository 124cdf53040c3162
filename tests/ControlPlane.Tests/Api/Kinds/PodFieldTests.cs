using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Schemas;
using ControlPlane.Tests.Architecture;

namespace ControlPlane.Tests.Api.Kinds;

/// <summary>
/// Every pod field is either supported, with a test listed in <c>pod-fields.txt</c>, or produces a documented warning.
/// </summary>
public sealed class PodFieldTests
{
    private const string Tests = "tests/ControlPlane.Tests";

    private static readonly List<(string Test, string Field)> Supported = ReadTable();

    [Fact]
    public void Each_pod_field_is_supported_or_produces_a_documented_warning()
    {
        var manual = Repository.Read("docs/reference/pod-fields.md");
        var unseen = Supported.Select(row => row.Field).ToHashSet();
        List<string> failures = [];
        Walk(SchemaCatalog.BuiltIn.Get("io.k8s.api.core.v1.PodSpec"), "spec", spec => spec);
        Assert.True(failures.Count == 0, string.Join('\n', failures));
        Assert.Empty(unseen);

        void Walk(SchemaNode type, string path, Func<JsonObject, JsonObject> toSpec)
        {
            foreach (var field in type.OrderedFields)
            {
                var name = $"{type.Name!.Split('.')[^1].Replace("EphemeralContainer", "Container")}.{field.Name}";
                var at = $"{path}.{field.Name}";
                JsonObject SpecWith(JsonNode value) => toSpec(new() { [field.Name] = value });
                unseen.Remove(name);
                if (Supported.Exists(row => row.Field == name))
                {
                    // A claim template holds another kind's spec.
                    if (field.Name == "volumeClaimTemplate") continue;
                    if (field.Node.Type != SchemaType.Array) Walk(field.Node, at, SpecWith);
                    else Walk(field.Node.Element!.Node, $"{at}[0]", item => SpecWith(new JsonArray(item)));
                    continue;
                }

                List<string> warnings = [];
                PodSpecWarnings.Add(SpecWith(SampleOf(field)), "spec", warnings);
                if (!warnings.Exists(text => text.StartsWith($"{at}: "))) failures.Add($"{at} ({name}): no warning");
                else if (!manual.Contains($"{field.Name}`")) failures.Add($"{at}: not in the manual");
            }
        }
    }

    [Fact]
    public void The_test_that_is_named_for_a_field_exists_and_its_file_uses_the_field()
    {
        var files = Repository.Files(Tests, ".cs").ToLookup(Path.GetFileNameWithoutExtension);
        Assert.All(Supported, row => Assert.Contains(files[row.Test.Split('.')[0]].Select(Repository.Read), source =>
            source.Contains($" {row.Test.Split('.')[1]}(")
                && source.Contains(row.Field.Split('.')[1], StringComparison.OrdinalIgnoreCase)));
    }

    private static JsonNode SampleOf(SchemaField field) => field.Node.Type switch
    {
        SchemaType.Boolean => (JsonNode)(field.Name != "hostUsers"),
        SchemaType.String => "Sample",
        SchemaType.Array => new JsonArray(new JsonObject()),
        _ => new JsonObject { ["name"] = "sample" },
    };

    private static List<(string, string)> ReadTable()
    {
        var (rows, test) = (new List<(string, string)>(), "");
        foreach (var line in Repository.Read($"{Tests}/Api/Kinds/pod-fields.txt").Split('\n'))
        {
            if (line.StartsWith('#')) continue;
            if (line.Split(' ', StringSplitOptions.RemoveEmptyEntries) is not [var first, .. var rest]) continue;
            if (line.StartsWith(' ')) rows.AddRange(rest.Select(field => (test, $"{first.TrimEnd(':')}.{field}")));
            else test = first;
        }

        return rows;
    }
}
