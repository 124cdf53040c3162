using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.ControllerRevisions;

internal sealed class ControllerRevisionRules : KindRules
{
    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        if (!document.Has("data")) errors.Required("data", "data is mandatory");
        Checks.NotNegative(document, "revision", "", errors);
    }

    public override void ValidateUpdate(
        JsonObject updated, JsonObject existing, string? subresource, FieldErrors errors)
    {
        if (JsonNode.DeepEquals(updated["data"], existing["data"])) return;
        errors.Invalid("data", "the changed data", "field is immutable");
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var owner = document.Items("metadata", "ownerReferences")
            .FirstOrDefault(owner => owner.Flag("controller") == true);
        var group = owner.Text("apiVersion")?.Split('/') is [var name, _] ? $".{name}" : "";
        var controller = owner is null
            ? Cell.None : $"{owner.Text("kind")?.ToLowerInvariant()}{group}/{owner.Text("name")}";
        return [Cell.Name(document), controller, document.Number("revision") ?? 0, Cell.Age(document, now)];
    }
}
