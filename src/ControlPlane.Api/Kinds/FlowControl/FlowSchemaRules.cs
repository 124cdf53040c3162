using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.FlowControl;

internal sealed class FlowSchemaRules()
    : StoredKindRules(FlowControlValidation.Warning, hasStatus: true, hasGeneration: true)
{
    public override bool IsDeletionAnsweredWithObject => false;

    public override void Default(JsonObject document)
    {
        var spec = document.ObjectOrNew("spec");
        if (spec.Number("matchingPrecedence") is null or 0) spec["matchingPrecedence"] = 1000;
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        document.Text("spec", "priorityLevelConfiguration", "name"),
        document.Number("spec", "matchingPrecedence") ?? 0,
        Cell.OrNone(document.Text("spec", "distinguisherMethod", "type")),
        Cell.Age(document, now),
        document.Items("status", "conditions").FirstOrDefault(condition => condition.Text("type") == "Dangling")
            .TextOrNull("status") ?? "?",
    ];
}
