using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Roles;

/// <summary>The rules of Role and ClusterRole.</summary>
internal sealed class RoleRules(bool isNamespaced) : KindRules
{
    public const string Group = "rbac.authorization.k8s.io";

    public override bool IsCreatedByPut => true;

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now) =>
        [Cell.Name(document), document.Text("metadata", "creationTimestamp")];

    internal override void Check(ObjectCheck document)
    {
        foreach (var rule in document.Items("rules")) CheckRule(rule);
        if (document.Child("aggregationRule") is { } aggregation && aggregation.Count("clusterRoleSelectors") == 0)
        {
            aggregation.Required(
                "clusterRoleSelectors", "at least one clusterRoleSelector required if aggregationRule is non-nil");
        }
    }

    private void CheckRule(ObjectCheck rule)
    {
        if (rule.Count("verbs") == 0) rule.Required("verbs", "verbs must contain at least one value");
        if (rule.Count("nonResourceURLs") > 0)
        {
            if (isNamespaced) rule.Invalid("nonResourceURLs", "namespaced rules cannot apply to non-resource URLs");
            if (rule.Count("apiGroups") + rule.Count("resources") + rule.Count("resourceNames") > 0)
            {
                rule.Invalid("nonResourceURLs", "rules cannot apply to both regular resources and non-resource URLs");
            }

            return;
        }

        if (rule.Count("apiGroups") == 0)
        {
            rule.Required("apiGroups", "resource rules must supply at least one api group");
        }

        if (rule.Count("resources") == 0)
        {
            rule.Required("resources", "resource rules must supply at least one resource");
        }
    }
}
