using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Roles;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// Prevents privilege escalation: a user can only write a role, or bind one, whose permissions the user already holds.
/// The verbs <c>escalate</c> and <c>bind</c> lift this.
/// </summary>
internal sealed class RbacAdmission(ClusterAuthorizer authorizer) : AdmissionPlugin
{
    // Each permission is checked separately, and a small rule can multiply out to billions.
    private const int PermissionCountMax = 100_000;

    public override bool Handles(in AdmissionTarget target) =>
        target.WritesObject && target.Resource.Group == RbacResources.Group;

    public override void Validate(AdmissionRequest request)
    {
        if (request.Caller.IsIn(Caller.Masters) || ChangesOnlyOwnership(request)) return;
        if (request.Object.Object("roleRef") is { } role) CheckBinding(request, role.Text("kind"), role.Text("name"));
        else CheckRole(request);
    }

    // Labels count, because they select a role for aggregation.
    private static bool ChangesOnlyOwnership(AdmissionRequest request)
    {
        return request.OldObject is not null && Same("rules") && Same("aggregationRule") && Same("subjects")
            && Same("metadata", "labels") && Same("metadata", "annotations");

        bool Same(params ReadOnlySpan<string> path) =>
            JsonNode.DeepEquals(request.OldObject.At(path), request.Object.At(path));
    }

    private static string Describe(IGrouping<AccessRequest, string> verbs)
    {
        var target = verbs.Key;
        var what = !target.IsResource ? $"NonResourceURLs:{List([target.Path])}"
            : $"APIGroups:{List([target.Group])}, Resources:{List([target.ResourcePath])}"
                + (target.Name is null ? "" : $", ResourceNames:{List([target.Name])}");
        return $"{{{what}, Verbs:{List(verbs.Distinct())}}}";
    }

    private static string List(IEnumerable<string> values) =>
        $"[{string.Join(' ', values.Select(one => $"\"{one}\""))}]";

    private void CheckRole(AdmissionRequest request)
    {
        // As for the verb create, resourceNames cannot match a POST, whose path has no name.
        var escalate = AccessRequest.For("escalate", request.Resource, request.Namespace, request.PathName);
        if (authorizer.Allows(request.Caller, escalate)) return;
        RequireHeld(request, PolicyRules.Of(request.Object!), escalate);
        if ((request.Object.Object("aggregationRule") ?? request.OldObject.Object("aggregationRule")) is null) return;

        // A selector can collect any role.
        var held = authorizer.Policy.RulesFor(request.Caller, null);
        if (!BuiltInGrants.All.SelectMany(rule => held.Missing(rule)).Any()) return;
        throw ApiErrors.Forbidden(
            request.Resource, request.Name, "must have cluster-admin privileges to use the aggregationRule");
    }

    private void CheckBinding(AdmissionRequest request, string roleKind, string roleName)
    {
        var roles = RbacResources.OfKind(roleKind);
        var bind = new AccessRequest("bind", roles.Group, roles.Plural, null, request.Namespace, roleName, "");
        if (authorizer.Allows(request.Caller, bind)) return;
        var rules = authorizer.Policy.FindRole(roleKind, request.Namespace, roleName)
            ?? throw ApiErrors.NotFound(roles, roleName);
        RequireHeld(request, rules, bind);
    }

    /// <param name="exemption">The permission that would lift the check.</param>
    private void RequireHeld(AdmissionRequest request, ImmutableArray<PolicyRule> rules, in AccessRequest exemption)
    {
        var remedy = $"ask an administrator to write it, or for the verb \"{exemption.Verb}\" on {exemption.Resource}"
            + (exemption.Name is null ? "" : $" \"{exemption.Name}\"");
        if (rules.Sum(rule => rule.PermissionCount()) > PermissionCountMax)
        {
            throw ApiErrors.Forbidden(request.Resource, request.Name, "the rules combine to more than"
                + $" {PermissionCountMax} permissions, too many to check for escalation; {remedy}");
        }

        var caller = request.Caller;
        var held = authorizer.Policy.RulesFor(caller, request.Namespace);
        var missing = rules.SelectMany(rule => held.Missing(rule))
            .GroupBy(permission => permission with { Verb = "" }, permission => permission.Verb)
            .Select(Describe).Order(StringComparer.Ordinal).ToList();
        if (missing.Count == 0) return;
        throw ApiErrors.Forbidden(request.Resource, request.Name, $"user \"{caller.Name}\""
            + $" (groups={List(caller.Groups)}) is attempting to grant RBAC permissions not currently held:\n"
            + $"{Excerpt.Of(string.Join('\n', missing), 16_000)}\n{remedy}");
    }
}
