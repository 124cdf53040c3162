using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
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

    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        if (!document.TryGetText(out var provisioner, "provisioner")) errors.Required("provisioner");
        else if (ObjectNames.QualifiedNameProblem(provisioner.ToLowerInvariant()) is { } problem)
        {
            errors.Invalid("provisioner", $"\"{provisioner}\"", problem);
        }

        Checks.OneOf(document, "reclaimPolicy", "", errors, "Delete", "Retain");
        var terms = new HashSet<string>(StringComparer.Ordinal);
        foreach (var term in ObjectCheck.Of(document, errors).Items("allowedTopologies"))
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

    public override void ValidateUpdate(
        JsonObject updated, JsonObject existing, string? subresource, FieldErrors errors)
    {
        foreach (var field in (ReadOnlySpan<string>)["parameters", "provisioner", "reclaimPolicy", "volumeBindingMode"])
        {
            if (JsonNode.DeepEquals(updated[field], existing[field])) continue;
            errors.Forbidden(field, $"updates to {field} are forbidden.");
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
