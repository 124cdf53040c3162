using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Deployments;

internal sealed class DeploymentRules() : PodSetRules("Deployment")
{
    private const int ProgressDeadlineDefaultSeconds = 600;

    internal override ImmutableArray<string> MetadataFixedOnStatus => ["labels", "ownerReferences"];

    public override void Default(JsonObject document)
    {
        base.Default(document);
        var spec = document.ObjectOrNew("spec");
        spec.Default("revisionHistoryLimit", 10);
        spec.Default("progressDeadlineSeconds", ProgressDeadlineDefaultSeconds);
        var strategy = spec.ObjectOrNew("strategy");
        strategy.DefaultText("type", "RollingUpdate");
        if (strategy.Text("type") != "RollingUpdate") return;
        var limits = strategy.ObjectOrNew("rollingUpdate");
        limits.Default("maxUnavailable", "25%");
        limits.Default("maxSurge", "25%");
    }

    internal override void Check(ObjectCheck document)
    {
        base.Check(document);
        var spec = document.ChildOrEmpty("spec");
        spec.NotNegative("revisionHistoryLimit", "progressDeadlineSeconds");
        if (spec.Number("progressDeadlineSeconds") is { } deadline && deadline <= (spec.Number("minReadySeconds") ?? 0))
        {
            spec.Invalid("progressDeadlineSeconds", "must be greater than minReadySeconds");
        }

        ValidateStrategy(spec.ChildOrEmpty("strategy"));
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        return
        [
            Cell.Name(document),
            $"{document.Number("status", "readyReplicas") ?? 0}/{document.Number("spec", "replicas") ?? 0}",
            $"{document.Number("status", "updatedReplicas") ?? 0}",
            $"{document.Number("status", "availableReplicas") ?? 0}",
            Cell.Age(document, now),
            .. Cell.OfTemplate(document),
        ];
    }

    private static void ValidateStrategy(ObjectCheck strategy)
    {
        var limits = strategy.Child("rollingUpdate");
        if (strategy.Text("type") == "Recreate" && limits is not null)
        {
            limits.Forbidden("", "may not be specified when strategy `type` is 'Recreate'");
            return;
        }

        if (limits is null) return;
        var unavailable = limits.CountOrPercentage("maxUnavailable");
        var surge = limits.CountOrPercentage("maxSurge");
        if (unavailable == 0 && surge == 0) limits.Invalid("maxUnavailable", "may not be 0 when `maxSurge` is 0");
        if (unavailable > 100 && limits.Text("maxUnavailable").Length > 0)
        {
            limits.Invalid("maxUnavailable", "must not be greater than 100%");
        }
    }
}
