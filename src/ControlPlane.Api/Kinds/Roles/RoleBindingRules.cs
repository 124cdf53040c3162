using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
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

    public override void ValidateUpdate(
        JsonObject updated, JsonObject existing, string? subresource, FieldErrors errors)
    {
        if (JsonNode.DeepEquals(updated["roleRef"], existing["roleRef"])) return;
        errors.Invalid("roleRef", Fields.Show(updated["roleRef"]), "cannot change roleRef");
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

    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        var binding = ObjectCheck.Of(document, errors);
        var role = binding.ChildOrEmpty("roleRef");
        RequireOneOf(role, "apiGroup", RoleRules.Group);
        if (isNamespaced) RequireOneOf(role, "kind", "Role", "ClusterRole");
        else RequireOneOf(role, "kind", "ClusterRole");
        role.RequireSyntax("name", ObjectNames.PathSegmentProblem);
        foreach (var subject in binding.Items("subjects")) Check(subject);
    }

    // Kubernetes reports an absent value as unsupported too.
    private static void RequireOneOf(ObjectCheck parent, string field, params ReadOnlySpan<string> supported)
    {
        if (supported.Contains(parent.Text(field))) return;
        parent.Errors.NotSupported(parent.PathOf(field), parent.Text(field), supported);
    }

    private void Check(ObjectCheck subject)
    {
        var hasName = subject.Require("name");
        RequireOneOf(subject, "kind", "ServiceAccount", "User", "Group");
        if (subject.Text("kind") is "User" or "Group") RequireOneOf(subject, "apiGroup", RoleRules.Group);
        if (subject.Text("kind") != "ServiceAccount") return;
        if (hasName) subject.Syntax("name", ObjectNames.Dns1123SubdomainProblem);
        RequireOneOf(subject, "apiGroup", "");
        if (!isNamespaced) subject.Require("namespace");
    }
}
