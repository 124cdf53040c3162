using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.StorageClasses;

internal sealed class StorageClassRules : KindRules
{
    /// <summary>Finds the default class for a claim that does not specify one.</summary>
    public static readonly DefaultClass DefaultOne = new(StorageClass.Resource, StorageClass.DefaultAnnotation);

    public override void Default(JsonObject document)
    {
        document.DefaultText("reclaimPolicy", "Delete");
        document.DefaultText("volumeBindingMode", "Immediate");
    }

    internal override void Check(ObjectCheck document)
    {
        document.RequireSyntax("provisioner", name => ObjectNames.QualifiedNameProblem(name.ToLowerInvariant()));
        document.OneOf("reclaimPolicy", "Delete", "Retain");
        var terms = new HashSet<string>(StringComparer.Ordinal);
        foreach (var term in document.Items("allowedTopologies"))
        {
            if (term.Require("matchLabelExpressions") && !terms.Add(term.Value.ToJsonString())) term.Duplicate("");
            term.UniqueBy("matchLabelExpressions", "key");
            foreach (var requirement in term.Items("matchLabelExpressions"))
            {
                requirement.Syntax("key", ObjectNames.QualifiedNameProblem);
                requirement.Unique("values");
            }
        }
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        foreach (var field in (ReadOnlySpan<string>)["parameters", "provisioner", "reclaimPolicy", "volumeBindingMode"])
        {
            if (JsonNode.DeepEquals(updated.Value[field], existing[field])) continue;
            updated.Forbidden(field, $"updates to {field} are forbidden.");
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        document.Text("metadata", "name") + (DefaultOne.IsDefault(document) ? " (default)" : ""),
        document.Text("provisioner"),
        document.Text("reclaimPolicy"),
        document.Text("volumeBindingMode"),
        document.Flag("allowVolumeExpansion") ?? false,
        Cell.Age(document, now),
    ];
}
