using System.Collections.Frozen;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>
/// Authorizes by group. Administrators can do everything, agents have a fixed set of permissions, anyone can check
/// health, and authenticated users can review their own access.
/// </summary>
public sealed class GroupAuthorizer : IAuthorizer
{
    // Agent permissions, as "verb group/resource[/subresource]". NodeRestriction then checks the object.
    private static readonly FrozenSet<string> NodeGrants = Grants(
        ("get list watch", "/pods /persistentvolumes"),
        ("get", "/nodes /configmaps /secrets /endpoints /persistentvolumeclaims"),
        ("patch", "/persistentvolumes/status"),
        // Agents route traffic to pods on other nodes and to Services (ADR 50).
        ("list watch", "/nodes"),
        ("get list watch", "/services discovery.k8s.io/endpointslices"),
        ("create update patch", "/nodes /nodes/status /events events.k8s.io/events"),
        ("update patch get", "/pods/status"),
        ("delete", "/pods"));

    // Agents use Leases only as heartbeats.
    private static readonly FrozenSet<string> LeaseVerbs = FrozenSet.Create(
        "get", "create", "update", "patch", "delete");
    private const string LeaseNamespace = "kube-node-lease";

    private static readonly FrozenSet<string> OpenPaths = FrozenSet.Create(
        "/healthz", "/livez", "/readyz", "/version", "/cacerts");

    private static readonly FrozenSet<string> ReviewsOfOneself = FrozenSet.Create(
        "authentication.k8s.io/selfsubjectreviews",
        "authorization.k8s.io/selfsubjectaccessreviews",
        "authorization.k8s.io/selfsubjectrulesreviews");

    public bool Allows(Caller caller, in AccessRequest request)
    {
        if (caller.IsIn(Caller.Masters)) return true;
        if (!request.IsResource) return IsPathFor(caller, request);
        var what = $"{request.Group}/{request.Resource}";
        if (request.Subresource is not null) what += "/" + request.Subresource;
        if (!caller.IsAnonymous && request.Verb == "create" && ReviewsOfOneself.Contains(what)) return true;
        if (!caller.IsIn(Caller.Nodes)) return false;
        return NodeGrants.Contains($"{request.Verb} {what}")
            || (what == "coordination.k8s.io/leases" && request.Namespace == LeaseNamespace
                && LeaseVerbs.Contains(request.Verb));
    }

    public IReadOnlyList<AccessRule> RulesFor(Caller caller, string @namespace)
    {
        if (caller.IsIn(Caller.Masters)) return [new(["*"], ["*"], ["*"], []), new(["*"], [], [], ["*"])];
        var rules = new List<AccessRule>
        {
            new(["get"], [], [], [.. OpenPaths.Order()]),
            new(["create"], ["authentication.k8s.io"], ["selfsubjectreviews"], []),
            new(["create"], ["authorization.k8s.io"], ["selfsubjectaccessreviews", "selfsubjectrulesreviews"], []),
        };
        if (!caller.IsIn(Caller.Nodes)) return rules;
        foreach (var grant in NodeGrants.Order())
        {
            var space = grant.IndexOf(' ');
            var slash = grant.IndexOf('/');
            rules.Add(new([grant[..space]], [grant[(space + 1)..slash]], [grant[(slash + 1)..]], []));
        }

        if (@namespace == LeaseNamespace)
        {
            rules.Add(new([.. LeaseVerbs.Order()], ["coordination.k8s.io"], ["leases"], []));
        }

        return rules;
    }

    private static bool IsPathFor(Caller caller, in AccessRequest request)
    {
        // Hub clients negotiate with POST. Each watch is authorized separately.
        if (request.Path.StartsWith("/hubs/", StringComparison.Ordinal)) return !caller.IsAnonymous;
        if (request.Path == INodeAuthority.JoinPath) return caller.IsIn(Caller.Joining) || caller.IsIn(Caller.Nodes);
        if (request.Verb is not ("get" or "head")) return false;
        var slash = request.Path.IndexOf('/', 1);
        if (OpenPaths.Contains(slash < 0 ? request.Path : request.Path[..slash])) return true;
        // Discovery and OpenAPI reveal no objects, and every authenticated client needs them. Only agents may open
        // agent streams.
        if (request.Path.StartsWith("/controlplane/", StringComparison.Ordinal))
        {
            return caller.IsIn(Caller.Nodes) && request.Path is AgentStream.Path or PodSession.Path;
        }

        return !caller.IsAnonymous
            && (request.Path is "/" or "/api" or "/apis" || request.Path.StartsWith("/api/", StringComparison.Ordinal)
            || request.Path.StartsWith("/apis/", StringComparison.Ordinal)
                || request.Path.StartsWith("/openapi/", StringComparison.Ordinal));
    }

    private static FrozenSet<string> Grants(params ReadOnlySpan<(string Verbs, string Resources)> table)
    {
        var grants = new HashSet<string>(StringComparer.Ordinal);
        foreach (var (verbs, resources) in table)
        {
            foreach (var verb in verbs.Split(' '))
            {
                foreach (var resource in resources.Split(' ')) grants.Add($"{verb} {resource}");
            }
        }

        return grants.ToFrozenSet();
    }
}
