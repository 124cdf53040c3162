using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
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

    [Obsolete("The server's admission plug-ins select their own kinds.")]
    public override bool CountsItsNamespace => true;

    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        foreach (var (name, value) in document.Object("spec", "hard") ?? [])
        {
            var path = $"spec.hard[{name}]";
            if (!QuotaUsage.IsKnown(name))
            {
                errors.Invalid(path, $"\"{name}\"", "must be a standard resource for quotas");
            }

            if (value is null || !Quantity.TryParse(value.ToString(), out var amount)) continue;
            if (amount.IsNegative) errors.Invalid(path, Fields.Show(value), "must be greater than or equal to 0");
            else if (QuotaUsage.IsCount(name) && amount != Quantity.FromValue(amount.Value))
            {
                errors.Invalid(path, Fields.Show(value), "must be an integer");
            }
        }

        ValidateScopes(document, errors);
    }

    public override void ValidateStatus(JsonObject document, FieldErrors errors)
    {
        var status = ObjectCheck.Of(document, errors).ChildOrEmpty("status");
        status.NotNegativeAmounts("hard");
        status.NotNegativeAmounts("used");
    }

    public override void ValidateUpdate(
        JsonObject updated, JsonObject existing, string? subresource, FieldErrors errors)
    {
        if (JsonNode.DeepEquals(updated.At("spec", "scopes"), existing.At("spec", "scopes"))) return;
        errors.Invalid("spec.scopes", Fields.Show(updated.At("spec", "scopes")), "field is immutable");
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
    [
        Cell.Name(document),
        Amounts(document, areLimits: false),
        Amounts(document, areLimits: true),
        Cell.Age(document, now),
    ];

    private static void ValidateScopes(JsonObject document, FieldErrors errors)
    {
        var scopes = new HashSet<string>(StringComparer.Ordinal);
        var index = 0;
        foreach (var scope in document.At("spec", "scopes") as JsonArray ?? [])
        {
            AddScope(scope?.ToString() ?? "", $"spec.scopes[{index++}]", scopes, errors);
        }

        index = 0;
        foreach (var expression in document.Items("spec", "scopeSelector", "matchExpressions"))
        {
            var path = $"spec.scopeSelector.matchExpressions[{index++}]";
            AddScope(expression.Text("scopeName"), $"{path}.scopeName", scopes, errors);
            var isAboutValues = expression.Text("operator") is "In" or "NotIn";
            if (isAboutValues && expression.Count("values") == 0)
            {
                errors.Required(
                    $"{path}.values",
                    "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector");
            }

            if (!isAboutValues && expression.Count("values") > 0)
            {
                errors.Invalid($"{path}.values", Fields.Show(expression["values"]),
                    "must be no value when `operator` is 'Exists' or 'DoesNotExist' for scope selector");
            }

            if (isAboutValues && expression.Text("scopeName") != "PriorityClass")
            {
                errors.Invalid(
                    $"{path}.operator", Fields.Show(expression["operator"]),
                    "must be 'Exists' when scope is any of the fixed ones");
            }
        }

        if (scopes.IsSupersetOf(["BestEffort", "NotBestEffort"])
            || scopes.IsSupersetOf(["Terminating", "NotTerminating"]))
        {
            errors.Invalid("spec.scopes", Fields.Show(document.At("spec", "scopes")), "conflicting scopes");
        }

        if (scopes.Count == 0) return;
        foreach (var (name, _) in document.Object("spec", "hard") ?? [])
        {
            if (!QuotaUsage.IsOfPods(name))
            {
                errors.Invalid(
                    "spec.scopes", Fields.Show(document.At("spec", "scopes")),
                    $"unsupported scope applied to resource {name}");
            }
        }
    }

    private static void AddScope(string scope, string path, HashSet<string> scopes, FieldErrors errors)
    {
        if (!Scopes.Contains(scope)) errors.NotSupported(path, scope, Scopes);
        scopes.Add(scope);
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
