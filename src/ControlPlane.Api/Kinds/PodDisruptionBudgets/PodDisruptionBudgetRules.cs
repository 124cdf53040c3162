using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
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

    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        var spec = document.Object("spec") ?? [];
        if (spec.Has("minAvailable") && spec.Has("maxUnavailable"))
        {
            errors.Invalid("spec", Fields.Show(spec), "minAvailable and maxUnavailable cannot be both set");
        }

        foreach (var field in (ReadOnlySpan<string>)["minAvailable", "maxUnavailable"])
        {
            if (Checks.CountOrPercentage(spec, field, "spec", errors) > 100
                && spec.Text(field) is { Length: > 0 } percentage)
            {
                errors.Invalid($"spec.{field}", $"\"{percentage}\"", "must not be greater than 100%");
            }
        }
    }

    public override void ValidateStatus(JsonObject document, FieldErrors errors) => ObjectCheck.Of(document, errors)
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
