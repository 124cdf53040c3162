using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.DaemonSets;

internal sealed class DaemonSetRules() : PodSetRules("DaemonSet", hasReplicas: false)
{
    // Counts template changes. Clients written for early versions of the kind still read it.
    private const string TemplateGeneration = "deprecated.daemonset.template.generation";

    public override void Default(JsonObject document)
    {
        base.Default(document);
        var spec = document.ObjectOrNew("spec");
        spec.Default("revisionHistoryLimit", 10);
        var strategy = spec.ObjectOrNew("updateStrategy");
        strategy.DefaultText("type", "RollingUpdate");
        if (strategy.Text("type") != "RollingUpdate") return;
        var limits = strategy.ObjectOrNew("rollingUpdate");
        limits.Default("maxUnavailable", 1);
        limits.Default("maxSurge", 0);
    }

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        document["status"] = new JsonObject
        {
            ["currentNumberScheduled"] = 0,
            ["numberMisscheduled"] = 0,
            ["desiredNumberScheduled"] = 0,
            ["numberReady"] = 0,
        };
        document.ObjectOrNew("metadata").ObjectOrNew("annotations")[TemplateGeneration] = "1";
    }

    public override void PrepareForUpdate(
        JsonObject updated, JsonObject existing, string? subresource, in WriteContext context)
    {
        base.PrepareForUpdate(updated, existing, subresource, context);
        var before = long.TryParse(existing.Text("metadata", "annotations", TemplateGeneration),
            NumberStyles.None, CultureInfo.InvariantCulture, out var count) ? count : 0;
        var isSame = JsonNode.DeepEquals(updated.At("spec", "template"), existing.At("spec", "template"));
        var now = isSame ? before : Math.Min(before, long.MaxValue - 1) + 1;
        updated.ObjectOrNew("metadata")
            .ObjectOrNew("annotations")[TemplateGeneration] = now.ToString(CultureInfo.InvariantCulture);
    }

    internal override void Check(ObjectCheck document)
    {
        base.Check(document);
        var spec = document.ChildOrEmpty("spec");
        spec.NotNegative("revisionHistoryLimit");
        var strategy = spec.ChildOrEmpty("updateStrategy");
        if (strategy.Child("rollingUpdate") is not { } limits) return;
        var unavailable = limits.CountOrPercentage("maxUnavailable");
        var surge = limits.CountOrPercentage("maxSurge");
        foreach (var (field, value) in (ReadOnlySpan<(string, long?)>)
            [("maxUnavailable", unavailable), ("maxSurge", surge)])
        {
            if (!(value > 100) || limits.Text(field).Length == 0) continue;
            limits.Invalid(field, "must not be greater than 100%");
        }

        if (unavailable == 0 && surge == 0) limits.Required("maxUnavailable", "cannot be 0 when `maxSurge` is 0");
        if (unavailable > 0 && surge > 0)
        {
            limits.Invalid("maxSurge", "may not be set when `maxUnavailable` is non-zero");
        }
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var status = document.At("status");
        return
        [
            Cell.Name(document),
            status.Number("desiredNumberScheduled") ?? 0,
            status.Number("currentNumberScheduled") ?? 0,
            status.Number("numberReady") ?? 0,
            status.Number("updatedNumberScheduled") ?? 0,
            status.Number("numberAvailable") ?? 0,
            Cell.Labels(document.At("spec", "template", "spec", "nodeSelector")),
            Cell.Age(document, now),
            .. Cell.OfTemplate(document),
        ];
    }
}
