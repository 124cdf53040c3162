using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.AdmissionRegistration;

/// <summary>Defaults and validates the fields with which webhooks and policies select requests.</summary>
internal static class MatchValidation
{
    public static readonly TypeRule[] All =
    [
        new("admissionregistration.v1.RuleWithOperations", Rule),
        new("admissionregistration.v1.NamedRuleWithOperations", Rule),
        new("admissionregistration.v1.MatchCondition", Condition),
    ];

    /// <param name="match">A webhook or a <c>MatchResources</c>.</param>
    public static void Default(JsonObject? match)
    {
        if (match is null) return;
        match.Default("matchPolicy", "Equivalent");
        match.Default("namespaceSelector", new JsonObject());
        match.Default("objectSelector", new JsonObject());
        foreach (var field in (ReadOnlySpan<string>)["rules", "resourceRules", "excludeResourceRules"])
        {
            foreach (var rule in match.Items(field)) rule.Default("scope", "*");
        }
    }

    /// <summary>Checks the list of <c>matchConditions</c> as a whole.</summary>
    public static void Conditions(ObjectCheck owner)
    {
        owner.AtMost("matchConditions", 64);
        owner.UniqueBy("matchConditions", "name");
    }

    private static void Condition(ObjectCheck condition)
    {
        if (condition.Text("expression").Trim().Length == 0) condition.Required("expression");
        condition.RequireSyntax("name", ObjectNames.QualifiedNameProblem);
    }

    private static void Rule(ObjectCheck rule)
    {
        rule.Unique("resourceNames");
        rule.Syntax("resourceNames", ObjectNames.PathSegmentProblem);
        rule.Require("operations", "apiGroups", "apiVersions", "resources");
        WildcardAlone(rule, "operations", "*", "operations");
        WildcardAlone(rule, "apiGroups", "*", "API groups");
        WildcardAlone(rule, "apiVersions", "*", "API versions");
        WildcardAlone(rule, "resources", "*/*", "resources");
        rule.OneOf("operations", "*", "CONNECT", "CREATE", "DELETE", "UPDATE");
        rule.OneOf("scope", "*", "Cluster", "Namespaced");
        foreach (var field in (ReadOnlySpan<string>)["apiVersions", "resources"])
        {
            foreach (var (index, text) in rule.Value.Texts(field).Index())
            {
                if (text.Length == 0) rule.Required((field, index));
            }
        }

        Resources(rule);
    }

    private static void WildcardAlone(ObjectCheck rule, string field, string wildcard, string others)
    {
        if (rule.Count(field) < 2 || !rule.Value.Texts(field).Contains(wildcard)) return;
        rule.Invalid(field, $"if '{wildcard}' is present, must not specify other {others}");
    }

    // As in Kubernetes, only a wildcard that precedes an entry makes it redundant.
    private static void Resources(ObjectCheck rule)
    {
        var earlier = new HashSet<string>(StringComparer.Ordinal);
        var lastPlain = "*";
        foreach (var (index, resource) in rule.Value.Texts("resources").Index())
        {
            if (resource.Split('/', 2) is [var name, var subresource])
            {
                foreach (var wildcard in (ReadOnlySpan<string>)[$"{name}/*", $"*/{subresource}"])
                {
                    if (!earlier.Contains(wildcard)) continue;
                    rule.Invalid(("resources", index), $"if '{wildcard}' is present, must not specify {resource}");
                }
            }
            else if (resource.Length > 0) lastPlain = resource;
            earlier.Add(resource);
        }

        if (lastPlain == "*" || !earlier.Contains("*")) return;
        rule.Invalid("resources", "if '*' is present, must not specify other resources without subresources");
    }
}
