using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Roles;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>
/// The permissions that do not depend on stored roles, so that health checks and agents work before bootstrap has
/// finished and after any edit of the roles. This is the node authorizer; <see cref="NodeRestriction"/> then checks the
/// object.
/// </summary>
internal static class BuiltInGrants
{
    private static readonly ImmutableArray<PolicyRule> Everyone =
        [Paths("/cacerts /healthz /healthz/* /livez /livez/* /readyz /readyz/* /version /version/")];

    private static readonly ImmutableArray<PolicyRule> Joining =
        [.. Everyone, Paths("/api /api/* /apis /apis/* /openapi/*")];

    private static readonly ImmutableArray<PolicyRule> Agents =
    [
        Rule("update patch get", "", "pods/status"),
        // Agents route traffic to pods on other nodes and to Services (ADR 48).
        Rule("get list watch", "", "pods persistentvolumes nodes services"),
        Rule("get list watch", "discovery.k8s.io", "endpointslices"),
        // NetworkPolicies select peers by the labels of their namespaces.
        Rule("list watch", "networking.k8s.io", "networkpolicies"),
        Rule("list watch", "", "namespaces"),
        Rule("get", "", "configmaps secrets endpoints persistentvolumeclaims"),
        Rule("create update patch", "", "nodes nodes/status events"),
        Rule("create update patch", "events.k8s.io", "events"),
        Rule("patch", "", "persistentvolumes/status persistentvolumeclaims/status"),
        Rule("get list watch", "storage.k8s.io", "csidrivers"),
        Rule("get create patch", "storage.k8s.io", "csinodes"),
        Rule("get", "storage.k8s.io", "volumeattachments"),
        Rule("delete", "", "pods"),
        Rule("create", "", "serviceaccounts/token"),
        .. Joining,
    ];

    // Agents use Leases only as heartbeats.
    private static readonly ImmutableArray<PolicyRule> AgentsInLeaseNamespace =
        [Rule("get create update patch delete", "coordination.k8s.io", "leases"), .. Agents];

    private static readonly ImmutableArray<PolicyRule> AgentsInSystemNamespace =
        [.. Agents, Rule("list watch", "", "configmaps") with { ResourceNames = [ClusterFeature.Key.Name] }];

    /// <summary>The permissions of <c>system:masters</c>.</summary>
    public static ImmutableArray<PolicyRule> All { get; } =
        [Rule("*", "*", "*"), new() { Verbs = ["*"], NonResourceURLs = ["*"] }];

    /// <summary>Returns the rules for a caller who is not an administrator.</summary>
    public static ImmutableArray<PolicyRule> For(Caller caller, string? @namespace)
    {
        if (!caller.IsIn(Caller.Nodes)) return caller.IsIn(Caller.Joining) ? Joining : Everyone;
        return @namespace switch
        {
            "kube-node-lease" => AgentsInLeaseNamespace,
            "kube-system" => AgentsInSystemNamespace,
            _ => Agents,
        };
    }

    private static PolicyRule Rule(string verbs, string group, string resources) =>
        new() { Verbs = [.. verbs.Split(' ')], ApiGroups = [group], Resources = [.. resources.Split(' ')] };

    private static PolicyRule Paths(string paths) => new() { Verbs = ["get"], NonResourceURLs = [.. paths.Split(' ')] };
}
