using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.ControllerRevisions;

internal sealed class ControllerRevisionRules : KindRules
{
    internal override void Check(ObjectCheck document)
    {
        if (!document.Has("data")) document.Required("data", "data is mandatory");
        document.NotNegative("revision");
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        if (JsonNode.DeepEquals(updated.Value["data"], existing["data"])) return;
        updated.InvalidAs("data", "the changed data", "field is immutable");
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
