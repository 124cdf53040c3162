using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.StatefulSets;

internal sealed class StatefulSetRules() : PodSetRules("StatefulSet")
{
    // Changing any other field would require different pods or pod names.
    private static readonly string[] MutableFields =
    [
        "replicas", "ordinals", "template", "updateStrategy", "revisionHistoryLimit",
        "persistentVolumeClaimRetentionPolicy", "minReadySeconds",
    ];

    public override void Default(JsonObject document)
    {
        base.Default(document);
        var spec = document.ObjectOrNew("spec");
        spec.DefaultText("podManagementPolicy", "OrderedReady");
        spec.Default("revisionHistoryLimit", 10);
        var strategy = spec.ObjectOrNew("updateStrategy");
        if (strategy.Text("type").Length == 0) strategy.ObjectOrNew("rollingUpdate");
        strategy.DefaultText("type", "RollingUpdate");
        if (strategy.Text("type") == "RollingUpdate") strategy.Object("rollingUpdate")?.Default("partition", 0);
        var retention = spec.ObjectOrNew("persistentVolumeClaimRetentionPolicy");
        retention.DefaultText("whenDeleted", "Retain");
        retention.DefaultText("whenScaled", "Retain");
        foreach (var claim in spec.Items("volumeClaimTemplates"))
        {
            claim["apiVersion"] = "v1";
            claim["kind"] = "PersistentVolumeClaim";
            claim.ObjectOrNew("spec").DefaultText("volumeMode", "Filesystem");
            claim.ObjectOrNew("status").DefaultText("phase", ClaimPhase.Pending);
        }
    }

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        document["status"] = new JsonObject { ["replicas"] = 0, ["availableReplicas"] = 0 };
    }

    internal override void Check(ObjectCheck document)
    {
        base.Check(document);
        var spec = document.ChildOrEmpty("spec");
        spec.Child("ordinals")?.NotNegative("start");
        if (spec.Text("serviceName").Length > 0) spec.Syntax("serviceName", ObjectNames.Dns1123LabelProblem);
        ValidateClaims(spec);
        ValidateStrategy(spec.ChildOrEmpty("updateStrategy"));
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        if (subresource is not null) return;
        var after = updated.Value.Object("spec") ?? [];
        var before = existing.Object("spec") ?? [];
        var isFixed = after.Select(field => field.Key).Union(before.Select(field => field.Key)).Except(MutableFields)
            .All(field => JsonNode.DeepEquals(after[field], before[field]));
        if (isFixed) return;
        updated.Forbidden("spec", "updates to statefulset spec for fields other than"
            + $" {string.Join(", ", MutableFields[..^1].Select(field => $"'{field}'"))} and '{MutableFields[^1]}' are"
            + " forbidden");
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        $"{document.Number("status", "readyReplicas") ?? 0}/{document.Number("spec", "replicas") ?? 0}",
        Cell.Age(document, now),
        .. Cell.OfTemplate(document)[..2],
    ];

    private static void ValidateClaims(ObjectCheck spec)
    {
        spec.Child("persistentVolumeClaimRetentionPolicy")?.OneOf("whenDeleted", "Retain", "Delete");
        spec.Child("persistentVolumeClaimRetentionPolicy")?.OneOf("whenScaled", "Retain", "Delete");
        foreach (var claim in spec.Items("volumeClaimTemplates"))
        {
            claim.ChildOrEmpty("metadata").RequireSyntax("name", ObjectNames.Dns1123LabelProblem);
        }
    }

    private static void ValidateStrategy(ObjectCheck strategy)
    {
        if (strategy.Child("rollingUpdate") is not { } limits) return;
        if (strategy.Text("type") == "OnDelete")
        {
            limits.Invalid("", limits.Value, "only allowed for updateStrategy 'RollingUpdate'");
            return;
        }

        limits.NotNegative("partition");
        if (!limits.Has("maxUnavailable")) return;
        if (limits.CountOrPercentage("maxUnavailable") is not 0) return;
        limits.Invalid("maxUnavailable", "cannot be 0");
    }
}
