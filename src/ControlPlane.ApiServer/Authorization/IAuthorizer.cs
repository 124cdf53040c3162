using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>Authorizes requests from REST, the hub and the dashboard.</summary>
public interface IAuthorizer
{
    /// <summary>Returns whether the request is allowed. Called for every request, so it must be fast.</summary>
    bool Allows(Caller caller, in AccessRequest request);

    /// <summary>Returns the rules that apply to a caller, for <c>kubectl auth can-i --list</c>.</summary>
    IReadOnlyList<AccessRule> RulesFor(Caller caller, string @namespace);
}

/// <summary>A set of permissions. <c>*</c> matches everything.</summary>
/// <param name="Paths">Non-resource URLs. If set, groups and resources are empty.</param>
public sealed record AccessRule(
    IReadOnlyList<string> Verbs,
    IReadOnlyList<string> Groups,
    IReadOnlyList<string> Resources,
    IReadOnlyList<string> Paths);
