using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.Roles;

/// <summary>The rules of RoleBinding and ClusterRoleBinding.</summary>
internal sealed class RoleBindingRules(bool isNamespaced) : KindRules
{
    public override bool IsCreatedByPut => true;

    public override void Default(JsonObject document)
    {
        document.ObjectOrNew("roleRef").DefaultText("apiGroup", RoleRules.Group);
        foreach (var subject in document.Items("subjects"))
        {
            if (subject.Text("kind") is "User" or "Group") subject.DefaultText("apiGroup", RoleRules.Group);
        }
    }

    internal override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        if (JsonNode.DeepEquals(updated.Value["roleRef"], existing["roleRef"])) return;
        updated.Invalid("roleRef", updated.Value["roleRef"], "cannot change roleRef");
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        return
        [
            Cell.Name(document),
            $"{document.Text("roleRef", "kind")}/{document.Text("roleRef", "name")}",
            Cell.Age(document, now),
            Names("User"),
            Names("Group"),
            Names("ServiceAccount"),
        ];

        string Names(string kind) => string.Join(", ", document.Items("subjects")
            .Where(subject => subject.Text("kind") == kind)
            .Select(one => (kind == "ServiceAccount" ? $"{one.Text("namespace")}/" : "") + one.Text("name")));
    }

    internal override void Check(ObjectCheck document)
    {
        var role = document.ChildOrEmpty("roleRef");
        role.RequireOneOf("apiGroup", RoleRules.Group);
        if (isNamespaced) role.RequireOneOf("kind", "Role", "ClusterRole");
        else role.RequireOneOf("kind", "ClusterRole");
        role.RequireSyntax("name", ObjectNames.PathSegmentProblem);
        foreach (var subject in document.Items("subjects")) CheckSubject(subject);
    }

    private void CheckSubject(ObjectCheck subject)
    {
        var hasName = subject.Require("name");
        subject.RequireOneOf("kind", "ServiceAccount", "User", "Group");
        if (subject.Text("kind") is "User" or "Group") subject.RequireOneOf("apiGroup", RoleRules.Group);
        if (subject.Text("kind") != "ServiceAccount") return;
        if (hasName) subject.Syntax("name", ObjectNames.Dns1123SubdomainProblem);
        subject.RequireOneOf("apiGroup", "");
        if (!isNamespaced) subject.Require("namespace");
    }
}
