using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;
using ControlPlane.Api.Views;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Api.Kinds;

/// <summary>Adding a kind takes only one row. The toy kind below follows the steps in CONTRIBUTING.md.</summary>
public sealed class KindTableTests
{
    private static readonly KindRow Toy =
        new("v1/componentstatuses", typeof(ToyKind), new ToyRules());

    [Fact]
    public void The_manual_lists_each_kind_that_lacks_a_verb()
    {
        string[] verbs = ["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"];
        var exceptions = Repository.Read("docs/reference/compatibility.md").Split("These are the exceptions")[1];
        var listed = exceptions.Split("\n## ")[0].Split([' ', ',']);
        var lacking = KindTable.Served.All.Where(resource => verbs.Except(resource.Verbs).Any());
        Assert.Empty(lacking.Select(resource => resource.Kind.Kind).Except(listed));
    }

    [Fact]
    public void A_new_kind_needs_a_view_its_rules_and_a_row()
    {
        CheckRow(Toy);
        var registry = new ResourceRegistry(KindTable.Rows.Append(Toy).Select(row => row.Resource));
        Assert.True(registry.TryFindByUserInput("componentstatus", out var resource));
        Assert.Equal("/api/v1/componentstatuses/b", resource.Path(null, "b"));

        var document = (JsonObject)JsonNode.Parse("""{"metadata":{"name":"toy"},"spec":{"wheels":-1}}""")!;
        Toy.Rules.Default(document);
        var errors = new FieldErrors();
        Toy.Rules.CheckWithTypes(ObjectCheck.Of(document, errors));
        Assert.Equal("spec.wheels", Assert.Single(errors.All).Field);
        Assert.Equal("red", document.Deserialize(ToyKind.TypeInfo)!.Spec.Colour);
        Assert.Equal("toy", Toy.Rules.Cells(document, default)[0].Text);
    }

    [Fact]
    public void Every_row_is_consistent()
    {
        foreach (var row in KindTable.Rows) CheckRow(row);
    }

    [Fact]
    public void Every_pod_template_in_a_schema_is_named_by_the_rules_of_its_kind()
    {
        Assert.All(KindTable.Rows.Where(row => row.Resource.Kind.Kind != "Pod"), row => Assert.Equal(
            row.Rules.PodTemplatePath is { } path ? [$".{path}.spec"] : [],
            PodSpecsIn(SchemaCatalog.BuiltIn.Of(row.Resource), "", []).ToList()));

        static IEnumerable<string> PodSpecsIn(SchemaNode type, string path, string?[] ancestors) =>
            type.Name == "io.k8s.api.core.v1.PodSpec" ? [path]
            : type.Element is { } element ? PodSpecsIn(element.Node, $"{path}[]", ancestors)
            : type.Name is not null && ancestors.Contains(type.Name) ? []
            : type.OrderedFields.SelectMany(
                field => PodSpecsIn(field.Node, $"{path}.{field.Name}", [.. ancestors, type.Name]));
    }

    // Checks that the view matches the row's kind and that there is one cell per column.
    private static void CheckRow(KindRow row)
    {
        if (row.View is { } view)
        {
            Assert.Equal(row.Resource, view.GetProperty(nameof(ToyKind.Resource))!.GetValue(null));
        }

        if (!row.Resource.Verbs.Contains("list")) return;
        var document = new JsonObject { ["metadata"] = new JsonObject { ["name"] = "x" } };
        Assert.Equal(TableColumns.For(row.Resource).Length, row.Rules.Cells(document, default).Length);
    }
}

internal sealed record ToyKind : IResource<ToyKind>
{
    public static ResourceDescriptor Resource { get; } =
        ResourceFacts.Of("", "v1", "componentstatuses");

    public static JsonTypeInfo<ToyKind> TypeInfo { get; } = KindJson.TypeInfo<ToyKind>(new ToyJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public ToySpec Spec { get; init => field = value ?? new(); } = new();
}

internal sealed record ToySpec(string? Colour = null, int Wheels = 0);

[JsonSerializable(typeof(ToyKind))]
internal sealed partial class ToyJson : JsonSerializerContext;

internal sealed class ToyRules : KindRules
{
    public override void Default(JsonObject document) => document.ObjectOrNew("spec").DefaultText("colour", "red");

    internal override void Check(ObjectCheck document) => document.ChildOrEmpty("spec").NotNegative("wheels");

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), "Healthy", "ok", ""];
}
