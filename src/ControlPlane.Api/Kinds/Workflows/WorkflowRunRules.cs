using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Workflows;

// The name must fit in a label value.
internal sealed class WorkflowRunRules() : StepRules(nameLengthMax: 63)
{
    public override void Default(JsonObject document)
    {
        base.Default(document);
        document.ObjectOrNew("spec").Default("attempt", 1);
    }

    internal override void DeriveConditions(JsonObject document, JsonObject? existing)
    {
        // After a retry, the status is of the previous attempt.
        var isCurrent = document.Number("status", "attempt") == (document.Number("spec", "attempt") ?? 1);
        ReadyConditions.SetFromPhase(document, isCurrent ? document.TextOrNull("status", "phase") : null);
    }

    internal override void CheckCreate(ObjectCheck document) => document.ChildOrEmpty("spec").Positive("attempt");

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        var spec = updated.ChildOrEmpty("spec");
        spec.Immutable(existing["spec"], "scheduledTime", "parameters");
        if (spec.Number("stoppedAttempt") != existing.Number("spec", "stoppedAttempt")
            && spec.Number("stoppedAttempt") != spec.Number("attempt"))
        {
            spec.Invalid("stoppedAttempt", "can only be set to spec.attempt; to resume a stopped run, retry it");
        }

        if (!JsonNode.DeepEquals(spec.Value["steps"], existing.At("spec", "steps")))
        {
            spec.Forbidden("steps", "field is immutable; change the Workflow and start a new run");
        }

        if (spec.Number("attempt") != existing.Number("spec", "attempt")
            && (existing.Text("status", "phase") != WorkflowPhase.Failed
                || spec.Number("attempt") != existing.Number("status", "attempt") + 1))
        {
            spec.Invalid("attempt", "can only be incremented by 1, once the run has failed");
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var succeeded = document.Items("status", "steps").Count(step => step.Text("phase") == WorkflowPhase.Succeeded);
        return
        [
            Cell.Name(document),
            document.TextOrNull("status", "phase") ?? WorkflowPhase.Pending,
            $"{succeeded}/{document.Count("spec", "steps")}",
            Cell.Age(document, document.TryGetTime(out var end, "status", "completionTime") ? end : now),
            Cell.Age(document, now),
            document.Text("status", "message"),
        ];
    }
}
