using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.ReplicationControllers;

internal sealed class ReplicationControllerRules() : PodSetRules("ReplicationController")
{
    public override ImmutableArray<string> SelectableFields => ["status.replicas"];

    public override bool LeavesDependents => true;

    // The selector and labels default to the template's labels.
    public override void Default(JsonObject document)
    {
        base.Default(document);
        var spec = document.ObjectOrNew("spec");
        if (spec.Object("template", "metadata", "labels") is not { Count: > 0 } labels) return;
        if (spec.Count("selector") == 0) spec["selector"] = labels.DeepClone();
        if (document.Count("metadata", "labels") == 0) document.Metadata()["labels"] = labels.DeepClone();
    }

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        document["status"] = new JsonObject { ["replicas"] = 0 };
    }

    // Unlike in newer kinds, the selector is mutable.
    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        document.Number("spec", "replicas") ?? 0,
        document.Number("status", "replicas") ?? 0,
        document.Number("status", "readyReplicas") ?? 0,
        Cell.Age(document, now),
        .. Cell.OfTemplate(document),
    ];

    protected override void ValidateSelector(ObjectCheck spec)
    {
        if (spec.Count("selector") == 0)
        {
            spec.Required("selector");
            return;
        }

        var labels = spec.Value.Object("template", "metadata", "labels") ?? [];
        if (spec.Value.Object("selector")!.All(wanted => JsonNode.DeepEquals(labels[wanted.Key], wanted.Value))) return;
        spec.ChildOrEmpty("template", "metadata").Invalid("labels", labels, Mismatch);
    }
}
