using System.Text.RegularExpressions;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>Builds the error for a denied request: Kubernetes' message, then the commands that grant it.</summary>
public static partial class Denials
{
    /// <exception cref="ApiException">403 if the request is denied, or 401 if the caller is also anonymous.</exception>
    public static void Require(this IAuthorizer authorizer, Caller caller, in AccessRequest request)
    {
        if (!authorizer.Allows(caller, request)) throw Of(caller, request);
    }

    /// <summary>Requires <see cref="DelegatedRights"/>. The error names all that are missing.</summary>
    /// <exception cref="ApiException">As for <see cref="Require"/>.</exception>
    internal static void RequireAll(this IAuthorizer authorizer, Caller caller, IEnumerable<AccessRequest> requests)
    {
        var missing = requests.Where(request => !authorizer.Allows(caller, request)).ToList();
        if (missing is not [var first, ..]) return;
        var pluginRemedy = PluginUser.RemedyForDelegated(caller, missing);
        if (missing.Count == 1) throw Of(caller, first, pluginRemedy ?? RemedyFor(caller, first));
        var rights = missing.GroupBy(TargetOf, request => request.Verb)
            .Select(verbs => $"{verbs.Key} ({string.Join(", ", verbs)})");
        var remedy = pluginRemedy ?? "; an administrator can grant them with a Role, or bind the ClusterRole edit";
        throw Of(caller, first, $"; in all, this write lacks the rights on {string.Join(", ", rights)}{remedy}");
    }

    /// <summary>Returns the error for a request that was denied.</summary>
    public static ApiException Of(Caller caller, in AccessRequest request) =>
        Of(caller, request, RemedyFor(caller, request));

    private static ApiException Of(Caller caller, in AccessRequest request, string remedy)
    {
        if (caller.IsAnonymous) return ApiErrors.Unauthorized();
        var who = $"User \"{caller.Name}\" cannot {request.Verb}";
        if (!request.IsResource) return ApiErrors.ForbiddenPath($"{who} path \"{request.Path}\"{remedy}");
        var subject = request.Name is null ? QualifiedName(request) : $"{QualifiedName(request)} \"{request.Name}\"";
        var scope = request.Namespace is null ? "at the cluster scope" : $"in the namespace \"{request.Namespace}\"";
        var target = $"resource \"{request.ResourcePath}\" in API group \"{request.Group}\"";
        var message = $"{subject} is forbidden: {who} {target} {scope}{remedy}";
        return ApiErrors.Denied(message, request.Group, request.Resource, request.Name);
    }

    private static string RemedyFor(Caller caller, in AccessRequest request)
    {
        if (!request.IsResource && ServerRoutes.Find(request) is { } route)
        {
            return $"; it is for {route.Audience}{(caller.IsImpersonatedByUser ? ", and --as does not open it" : "")}";
        }

        // Nobody should widen an agent's permissions, and kubectl rejects the other two verbs.
        if (caller.IsIn(Caller.Nodes) || request.Verb is "" or "use") return "";
        if (PluginUser.RemedyFor(caller, request) is { } interest) return interest;

        var kind = request.Namespace is null ? "clusterrole" : "role";
        var scope = request.Namespace is null ? "" : $" -n {Quote(request.Namespace)}";
        var target = request.IsResource ? $"{request.ResourcePath}-{request.Name}" : request.Path;
        var name = NotInName().Replace($"{caller.Name}-{request.Verb}-{target}", "-").Trim('-');
        var what = !request.IsResource ? $"--non-resource-url={Quote(request.Path)}"
            : $"--resource={Quote(TargetOf(request))}"
                + (request.Name is null ? "" : $" --resource-name={Quote(request.Name)}");
        var subject = ServiceAccountUser.Parse(caller.Name) is var (@namespace, account)
            ? $"--serviceaccount={@namespace}:{account}"
            : $"--user={Quote(caller.Name)}";
        return $"; an administrator can grant it with: kubectl create {kind} {name}{scope} --verb={Quote(request.Verb)}"
            + $" {what} && kubectl create {kind}binding {name}{scope} --{kind}={name} {subject}";
    }

    private static string TargetOf(AccessRequest request) =>
        request.Subresource is { } part ? $"{QualifiedName(request)}/{part}" : QualifiedName(request);

    private static string QualifiedName(in AccessRequest request) =>
        request.Group.Length == 0 ? request.Resource : $"{request.Resource}.{request.Group}";

    // The denied user chooses these strings, and an administrator pastes them into a shell.
    private static string Quote(string value) =>
        ShellWord().IsMatch(value) ? value : $"'{value.Replace("'", "'\\''", StringComparison.Ordinal)}'";

    [GeneratedRegex("[^A-Za-z0-9.]+")]
    private static partial Regex NotInName();

    [GeneratedRegex(@"\A[A-Za-z0-9_.:/@-]+\z")]
    private static partial Regex ShellWord();
}
