using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.ResourceQuotas;

/// <summary>The API server maintains a quota's status, in the same revision as each write that changes usage.</summary>
internal sealed class ResourceQuotaRules() : KindRules(hasStatus: true)
{
    private static readonly string[] Scopes =
    [
        "Terminating", "NotTerminating", "BestEffort", "NotBestEffort", "PriorityClass", "CrossNamespacePodAffinity",
    ];

    internal override void Check(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        foreach (var (name, value) in spec.Value.Object("hard") ?? [])
        {
            if (!QuotaUsage.IsKnown(name)) spec.Invalid(("hard", name), name, "must be a standard resource for quotas");
            if (value is null || !Quantity.TryParse(value.ToString(), out var amount)) continue;
            if (amount.IsNegative) spec.Invalid(("hard", name), "must be greater than or equal to 0");
            else if (QuotaUsage.IsCount(name) && amount != Quantity.FromValue(amount.Value))
            {
                spec.Invalid(("hard", name), "must be an integer");
            }
        }

        ValidateScopes(spec);
    }

    internal override void CheckStatus(ObjectCheck document)
    {
        var status = document.ChildOrEmpty("status");
        status.NotNegativeAmounts("hard");
        status.NotNegativeAmounts("used");
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource) =>
        updated.ChildOrEmpty("spec").Immutable(existing["spec"], "scopes");

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        Amounts(document, areLimits: false),
        Amounts(document, areLimits: true),
        Cell.Age(document, now),
    ];

    private static void ValidateScopes(ObjectCheck spec)
    {
        spec.OneOf("scopes", Scopes);
        var scopes = spec.Value.Texts("scopes").ToHashSet(StringComparer.Ordinal);
        foreach (var expression in spec.ChildOrEmpty("scopeSelector").Items("matchExpressions"))
        {
            expression.RequireOneOf("scopeName", Scopes);
            scopes.Add(expression.Text("scopeName"));
            var isAboutValues = expression.Text("operator") is "In" or "NotIn";
            if (isAboutValues && expression.Count("values") == 0)
            {
                expression.Required("values",
                    "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector");
            }

            if (!isAboutValues && expression.Count("values") > 0)
            {
                expression.Invalid("values",
                    "must be no value when `operator` is 'Exists' or 'DoesNotExist' for scope selector");
            }

            if (isAboutValues && expression.Text("scopeName") != "PriorityClass")
            {
                expression.Invalid("operator", "must be 'Exists' when scope is any of the fixed ones");
            }
        }

        if (scopes.IsSupersetOf(["BestEffort", "NotBestEffort"])
            || scopes.IsSupersetOf(["Terminating", "NotTerminating"]))
        {
            spec.Invalid("scopes", "conflicting scopes");
        }

        if (scopes.Count == 0) return;
        foreach (var (name, _) in spec.Value.Object("hard") ?? [])
        {
            if (!QuotaUsage.IsOfPods(name)) spec.Invalid("scopes", $"unsupported scope applied to resource {name}");
        }
    }

    private static string Amounts(JsonObject document, bool areLimits)
    {
        var hard = document.Object("status", "hard") ?? [];
        return string.Join(", ", hard
            .Where(amount => amount.Key.StartsWith("limits", StringComparison.Ordinal) == areLimits)
            .OrderBy(amount => amount.Key, StringComparer.Ordinal)
            .Select(amount => $"{amount.Key}: {document.At("status", "used", amount.Key) ?? "0"}/{amount.Value}"));
    }
}
