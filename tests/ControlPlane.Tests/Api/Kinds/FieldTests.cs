using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Api.Kinds;

/// <summary>
/// Every field and enum value of every served kind is either listed in <c>FieldLists</c> or documented as
/// a requirement or as a hint, with the warning of that type. <c>FieldLists/kinds.txt</c> describes the format.
/// </summary>
public sealed class FieldTests
{
    private const string Tests = "tests/ControlPlane.Tests";
    private const string ServerOnly = "[server only]", Informational = "[informational]", Unwritten = "[not written]";

    private static readonly List<Row> Rows = [.. ReadLists()];

    // The fields that hand an object to a built-in component. A third-party one may honor more.
    private static readonly Dictionary<string, (string Field, string Value)> BuiltIn = new()
    {
        ["CSIPersistentVolumeSource"] = ("driver", StorageClass.Local),
        ["IngressClassSpec"] = ("controller", BuiltInIngress.Controller),
        ["IngressSpec"] = ("ingressClassName", BuiltInIngress.ClassName),
        ["StorageClass"] = ("provisioner", StorageClass.Local),
    };

    private readonly string _manual = Repository.Read("docs/reference/fields.md");
    private readonly Dictionary<(string, string), Row> _listed = Rows.ToDictionary(row => (row.Type, row.Field));
    private readonly HashSet<Row> _unseen = [.. Rows];
    private readonly SortedSet<string> _failures = [];

    private string RequirementsSection => _manual.Split("### ").Single(part => part.StartsWith("Requirements"));

    [Fact]
    public void Each_field_of_each_kind_is_listed_or_produces_a_documented_warning()
    {
        foreach (var resource in KindTable.Served.All)
        {
            var rules = KindTable.RulesOf(resource);
            if (Find("kinds", resource.Kind.Kind) is not null) continue;
            if (rules is StoredKindRules && WarningsOf([]).Count > 0) continue;
            Walk(SchemaCatalog.BuiltIn.Of(resource), "", WarningsOf);

            List<string> WarningsOf(JsonObject document)
            {
                List<string> warnings = [];
                rules.Warn(document, warnings);
                return warnings;
            }
        }

        _failures.UnionWith(_unseen.Select(row => $"{row}: listed, but no kind has it"));
        Assert.True(_failures.Count == 0, string.Join('\n', _failures));
    }

    [Fact]
    public void The_test_or_code_that_is_named_for_a_field_exists_and_uses_the_field()
    {
        var tests = Repository.Files(Tests, ".cs").ToLookup(Path.GetFileNameWithoutExtension);
        var sources = Repository.Files("src", ".cs").ToList();
        foreach (var rows in Rows.GroupBy(row => row.Heading).Where(rows => rows.Key != ServerOnly))
        {
            var text = rows.Key.StartsWith('[') ? _manual : string.Concat(rows.Key.Split(' ').Select(Read));
            var pattern = rows.Key.StartsWith('[') ? "[`.]{0}`" : "(?i){0}";
            _failures.UnionWith(rows.Where(row => !Regex.IsMatch(text, pattern.Replace("{0}", row.Field)))
                .Select(row => $"{row}: not found for {rows.Key}"));
        }

        Assert.True(_failures.Count == 0, string.Join('\n', _failures));

        string Read(string name)
        {
            var text = string.Concat(name.Split('.') is [var type, var method]
                ? tests[type].Select(Repository.Read).Where(source => source.Contains($" {method}("))
                : sources.Where(path => path.StartsWith($"src/ControlPlane.{name}")).Select(Repository.Read));
            if (text.Length == 0) _failures.Add($"{name} does not exist");
            return text;
        }
    }

    [Fact]
    public void Each_warning_is_attached_to_a_type_of_the_schema() =>
        Assert.All(TypeWarningTable.All.ByType.Keys, type => Assert.True(SchemaCatalog.BuiltIn.Contains(type)));

    private void Walk(SchemaNode type, string path, Func<JsonObject, List<string>> warningsOf)
    {
        var name = type.Name?.Split('.')[^1].Replace("EphemeralContainer", "Container") ?? path;
        var isKind = type.Fields.ContainsKey("metadata") && type.Fields.ContainsKey("kind");
        foreach (var field in type.OrderedFields)
        {
            if (field.Name == "metadata" || (isKind && field.Name is "apiVersion" or "kind")) continue;
            var at = path + field.Name;
            var row = Find(name, field.Name);
            var item = field.Node.Element ?? field;
            if (row is { Heading: Informational or Unwritten }) continue;
            if (row is null && !(isKind && field.Name is "spec" or "status"))
            {
                RequireWarning(SampleOf(item), field.Name);
                continue;
            }

            if (!at.Contains("status.") && row?.Values is not ["*"])
            {
                foreach (var value in item.EnumValues.Except(["", .. row?.Values ?? []])) RequireWarning(value, value);
            }

            // All conditions have the same fields, and a container's status repeats the resources of its spec.
            if (field is { Name: "conditions", Node.Type: SchemaType.Array }) continue;
            if (row is { Type: "ContainerStatus", Field: "resources" }) continue;
            Walk(item.Node, field.Node.Type == SchemaType.Array ? $"{at}[0]." : $"{at}.", WarningsWith);

            List<string> WarningsWith(JsonNode value)
            {
                JsonObject owner = BuiltIn.TryGetValue(name, out var own) ? new() { [own.Field] = own.Value } : [];
                owner[field.Name] = field.Node.Type switch
                {
                    SchemaType.Array => new JsonArray(value),
                    SchemaType.Map => new JsonObject { ["key"] = value },
                    _ => value,
                };
                return warningsOf(owner);
            }

            void RequireWarning(JsonNode value, string word)
            {
                var subject = $"{name}.{field.Name} = {value.ToJsonString()}";
                if (WarningsWith(value).Find(text => text.StartsWith($"{at}: ")) is not { } warning)
                {
                    _failures.Add($"{subject}: neither listed, nor a PodRequirement, nor a hint with a warning");
                    return;
                }

                var isRequirement = warning.Contains(PodRequirement.Consequence);
                var section = isRequirement ? RequirementsSection : _manual.Replace(RequirementsSection, "");
                if (section.Contains($"{word}`")) return;
                _failures.Add($"{subject}: not in the manual as a {(isRequirement ? "requirement" : "hint")}");
            }
        }
    }

    private Row? Find(string type, string field)
    {
        if (_listed.TryGetValue((type, field), out var row)) _unseen.Remove(row);
        return row;
    }

    private static JsonNode SampleOf(SchemaField field) => field.Node.Type switch
    {
        SchemaType.Boolean => (JsonNode)(field.Name != "hostUsers"),
        SchemaType.Object => new JsonObject { ["name"] = "sample" },
        SchemaType.Int32 or SchemaType.Int64 => 7,
        _ => "7",
    };

    private static IEnumerable<Row> ReadLists()
    {
        var heading = "";
        var files = Repository.Files($"{Tests}/Api/Kinds/FieldLists", ".txt").Select(Repository.Read);
        foreach (var line in files.SelectMany(text => text.Split('\n')).Where(line => line is [not '#', ..]))
        {
            if (!line.StartsWith(' '))
            {
                heading = line;
                continue;
            }

            var words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
            foreach (var parts in words[1..].Select(word => word.Split('=', '|')))
            {
                yield return new(heading, words[0].TrimEnd(':'), parts[0], parts[1..]);
            }
        }
    }

    private sealed record Row(string Heading, string Type, string Field, string[] Values)
    {
        public override string ToString() => $"{Type}.{Field}";
    }
}
