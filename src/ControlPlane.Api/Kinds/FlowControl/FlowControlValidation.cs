using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.FlowControl;

/// <summary>Validation for the API Priority and Fairness types.</summary>
internal static class FlowControlValidation
{
    public const string Warning = "the API server's concurrency limits are fixed, so this object has no effect on"
        + " requests";

    public static readonly TypeRule[] All =
    [
        new("flowcontrol.v1.FlowSchemaSpec", spec => spec.Between("matchingPrecedence", 2, 10_000)),
        new("flowcontrol.v1.FlowDistinguisherMethod", method => method.OneOf("type", "ByNamespace", "ByUser")),
        new("flowcontrol.v1.PriorityLevelConfigurationReference",
            level => level.RequireSyntax("name", ObjectNames.Dns1123SubdomainProblem)),
        new("flowcontrol.v1.PolicyRulesWithSubjects", Rules),
        new("flowcontrol.v1.Subject", Subject),
        new("flowcontrol.v1.ServiceAccountSubject", ServiceAccount),
        new("flowcontrol.v1.ResourcePolicyRule", ResourceRule),
        new("flowcontrol.v1.NonResourcePolicyRule", NonResourceRule),
        new("flowcontrol.v1.PriorityLevelConfigurationSpec", Level),
        new("flowcontrol.v1.LimitedPriorityLevelConfiguration", Shares),
        new("flowcontrol.v1.ExemptPriorityLevelConfiguration", Shares),
        new("flowcontrol.v1.LimitResponse", LimitResponse),
        new("flowcontrol.v1.QueuingConfiguration", Queuing),
    ];

    private static void Rules(ObjectCheck rules)
    {
        if (rules.CountOf("resourceRules", "nonResourceRules") > 0) return;
        rules.Required("", "at least one of resourceRules and nonResourceRules has to be non-empty");
    }

    private static void Subject(ObjectCheck subject)
    {
        subject.OneOf("kind", "Group", "ServiceAccount", "User");
        Union(subject, "kind", ("Group", "group"), ("ServiceAccount", "serviceAccount"), ("User", "user"));
    }

    private static void ServiceAccount(ObjectCheck account)
    {
        account.Syntax("namespace", ObjectNames.Dns1123LabelProblem);
        if (account.Text("name") != "*") account.Syntax("name", ObjectNames.Dns1123SubdomainProblem);
    }

    private static void ResourceRule(ObjectCheck rule)
    {
        Wildcards(rule, "apiGroups", "resources", "namespaces");
        Verbs(rule);
        rule.Syntax("namespaces", name => name == "*" ? null : ObjectNames.Dns1123LabelProblem(name));
        if (rule.Has("namespaces") || rule.IsTrue("clusterScope")) return;
        rule.Required("namespaces", "resource rules that are not cluster scoped must supply at least one namespace");
    }

    private static void NonResourceRule(ObjectCheck rule)
    {
        Wildcards(rule, "nonResourceURLs");
        Verbs(rule);
        rule.Syntax("nonResourceURLs", url => url == "*" || url.StartsWith('/') ? null : "must start with slash");
    }

    private static void Verbs(ObjectCheck rule)
    {
        Wildcards(rule, "verbs");
        rule.OneOf("verbs", "*", "create", "delete", "deletecollection", "get", "list", "patch", "proxy", "update",
            "watch");
    }

    private static void Wildcards(ObjectCheck rule, params ReadOnlySpan<string> fields)
    {
        foreach (var field in fields)
        {
            if (rule.Count(field) < 2 || !rule.Value.Texts(field).Contains("*")) continue;
            rule.Invalid(field, "if '*' is present, must not specify other values");
        }
    }

    private static void Level(ObjectCheck spec)
    {
        spec.OneOf("type", "Exempt", "Limited");
        if (spec.Text("type") == "Exempt" != (spec.Parent!.Text("metadata", "name") == "exempt"))
        {
            spec.Invalid("type", "type must be 'Exempt' if and only if name is 'exempt'");
        }

        Union(spec, "type", ("Limited", "limited"));
        if (spec.Text("type") == "Limited" && spec.Has("exempt"))
        {
            spec.Forbidden("exempt", "must be nil if the type is Limited");
        }
    }

    private static void Shares(ObjectCheck level)
    {
        level.NotNegative("nominalConcurrencyShares", "borrowingLimitPercent");
        level.Between("lendablePercent", 0, 100);
    }

    private static void LimitResponse(ObjectCheck response)
    {
        response.OneOf("type", "Queue", "Reject");
        Union(response, "type", ("Queue", "queuing"));
    }

    private static void Queuing(ObjectCheck queuing)
    {
        queuing.Positive("queueLengthLimit");
        queuing.Between("queues", 1, 10_000_000);
        queuing.Between("handSize", 1, queuing.Number("queues") ?? 1);
    }

    // Each member must be present if and only if the discriminator selects it.
    private static void Union(
        ObjectCheck check, string discriminator, params ReadOnlySpan<(string Value, string Field)> members)
    {
        foreach (var (value, field) in members)
        {
            if (check.Text(discriminator) == value) check.Require(field);
            else if (check.Has(field)) check.Forbidden(field, $"may only be set when `{discriminator}` is {value}");
        }
    }
}
