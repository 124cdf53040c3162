using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Roles;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;

namespace ControlPlane.ApiServer.Admission.PodSecurity;

/// <summary>Recognizes the bindings that let people run pods, which need a Pod Security level (ADR 268).</summary>
internal static class PodGrants
{
    public const string Label = SecurityPolicy.LabelPrefix + "enforce";

    private static readonly string[] Verbs = ["create", "update", "patch"];

    /// <summary>Pods, and the built-in kinds that have a pod template.</summary>
    public static ImmutableArray<ResourceDescriptor> Workloads { get; } =
        [Pod.Resource, .. KindTable.Served.All.Where(WorkloadTemplates.ExistIn)];

    /// <summary>Returns the users, groups and CI credentials of a binding.</summary>
    /// <remarks>Charts bind ServiceAccounts and system identities, whose pods an administrator has chosen.</remarks>
    public static IEnumerable<string> PeopleIn(JsonObject? binding) =>
        from subject in binding.Items("subjects")
        let name = subject.Text("name")
        where subject.Text("kind") is "User" or "Group"
        where !name.StartsWith("system:", StringComparison.Ordinal) || name == Caller.Authenticated
            || CiIdentity.Parse(name) is not null
        select name;

    /// <summary>Returns whether a role can create a pod, or write the template of one.</summary>
    public static bool RunsPods(ImmutableArray<PolicyRule> rules, string? @namespace) => Workloads.Any(kind =>
        Verbs.Any(verb => (kind != Pod.Resource || verb == "create")
            && rules.Allow(AccessRequest.For(verb, kind, @namespace))));
}
