using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Images;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>
/// The access policy of the routes that Kubernetes does not have. Roles do not apply to them: charts grant <c>get</c>
/// on <c>nonResourceURLs: ["*"]</c> freely, and that must not include a snapshot of all Secrets.
/// </summary>
internal static class ServerRoutes
{
    public const string Root = "/controlplane/v1/";
    public const string AgentRelay = Root + "agent-relay";
    public const string DashboardLinks = Root + "dashboard-links";
    public const string PluginReviews = Root + "plugin-reviews";
    public const string Problems = Root + "problems";

    private static readonly Policy Administrators = new($"administrators (the group {Caller.Masters})", _ => false);

    // These routes issue node certificates and carry other users' sessions, so the right to impersonate is not enough.
    private static readonly Policy Agents =
        new("agents", caller => caller.IsIn(Caller.Nodes) && !caller.IsImpersonatedByUser);

    private static readonly Policy Servers = new("the cluster's servers", caller => caller.IsPeer);

    private static readonly Policy Joining = new("agents and holders of a join token",
        caller => (caller.IsIn(Caller.Joining) || caller.IsIn(Caller.Nodes)) && !caller.IsImpersonatedByUser);

    private static readonly Policy JoiningServers = new("holders of a server token",
        caller => caller.ServerTokenId is not null && !caller.IsImpersonatedByUser);

    // The endpoint limits a plug-in to its own reviews.
    private static readonly Policy Plugins =
        new("hosted plug-ins and administrators", caller => PluginUser.PluginOf(caller) is not null);

    // Each stream of the hub is authorized separately.
    private static readonly Policy Authenticated =
        new("authenticated users", caller => caller.IsIn(Caller.Authenticated));

    // The dashboard does not apply NodeRestriction, and a session would outlive a join token.
    private static readonly Policy Users = new(
        "users, not for agents or join tokens", caller => Authenticated.Admits(caller) && !Joining.Admits(caller));

    // Unlike a dashboard link, problems can be read while impersonating an agent, which would bypass NodeRestriction.
    private static readonly Policy Readers =
        new(Users.Audience, caller => Users.Admits(caller) && !caller.IsIn(Caller.Nodes));

    /// <summary>Whether a path belongs to the image registry, which authorizes each repository itself.</summary>
    public static bool IsRegistry(ReadOnlySpan<char> path) => path is "/v2" || path.StartsWith("/v2/");

    /// <summary>Returns the policy of a non-resource request, or null if roles decide.</summary>
    public static Policy? Find(in AccessRequest request)
    {
        if (request.Path.StartsWith("/hubs/", StringComparison.Ordinal)) return Authenticated;
        if (IsRegistry(request.Path)) return Authenticated;
        // ASP.NET Core compares paths case-insensitively.
        if (!request.Path.StartsWith("/controlplane/", StringComparison.OrdinalIgnoreCase)) return null;
        return request.Path switch
        {
            INodeAuthority.JoinPath => Joining,
            IServerAuthority.JoinPath => JoiningServers,
            AgentStream.Path or AgentStream.LiveAgentsPath or PodSession.Path => Agents,
            IKeyAdministration.Root + IKeyAdministration.AgentAction => Agents,
            UnusedImages.Path => Agents,
            AgentRelay => Servers,
            DashboardLinks => Users,
            // The endpoint requires permissions in the namespace.
            CiIdentity.TokensPath => Users,
            // The response has only what the user may list.
            Problems => Readers,
            PluginReviews => Plugins,
            // It only calculates with its input.
            SlotRange.Route => Users,
            // Only names and addresses, which monitoring needs.
            Root + "members" when request.Verb == "get" => null,
            _ => Administrators,
        };
    }

    /// <param name="Audience">Describes who may use the route.</param>
    /// <param name="Admits">Not called for administrators, who may use every route.</param>
    public sealed record Policy(string Audience, Func<Caller, bool> Admits);
}
