using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.PodDisruptionBudgets;

internal sealed class PodDisruptionBudgetRules() : KindRules(hasStatus: true, hasGeneration: true)
{
    private const string NotSet = "N/A";

    public override void PrepareForCreate(JsonObject document, in WriteContext context)
    {
        base.PrepareForCreate(document, context);
        document["status"] = new JsonObject
        {
            ["disruptionsAllowed"] = 0,
            ["currentHealthy"] = 0,
            ["desiredHealthy"] = 0,
            ["expectedPods"] = 0,
        };
    }

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        if (spec.Has("minAvailable") && spec.Has("maxUnavailable"))
        {
            spec.Invalid("", spec.Value, "minAvailable and maxUnavailable cannot be both set");
        }

        foreach (var field in (ReadOnlySpan<string>)["minAvailable", "maxUnavailable"])
        {
            if (spec.CountOrPercentage(field) > 100 && spec.Text(field).Length > 0)
            {
                spec.Invalid(field, "must not be greater than 100%");
            }
        }
    }

    internal override void CheckStatus(ObjectCheck document) => document
        .Child("status")?.NotNegative("disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods");

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        document.At("spec", "minAvailable")?.ToString() ?? NotSet,
        document.At("spec", "maxUnavailable")?.ToString() ?? NotSet,
        document.Number("status", "disruptionsAllowed") ?? 0,
        Cell.Age(document, now),
    ];
}
