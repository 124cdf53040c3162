using System.Collections.Immutable;
using System.Net.WebSockets;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Health.Objects;
using ControlPlane.Replica;

namespace ControlPlane.Server.Hosting;

/// <summary>Lets the dashboard use this server as one user.</summary>
internal sealed class DashboardUser(ApiServerHost api, Caller caller) : IDashboardUser
{
    public string Name => caller.Name;

    public bool IsAdministrator => caller.IsIn(Caller.Masters);

    public IResourceClient Client => api.Client.For(caller);

    public INodeDrain Drain => new NodeDrain(api.Client.For(caller));

    public IAppAccess Apps => new DashboardApps(this, api.LogHistory) { Images = api.Images };

    public IManifestApplier Manifests => new DashboardApplier(api, caller);

    public bool May(ViewerPermission permission) => api.Authorizer.Allows(caller, RequestFor(permission));

    public ApiException DenialOf(ViewerPermission permission) => Denials.Of(caller, RequestFor(permission));

    public Task RunTerminalAsync(ResourceKey pod, string container, ImmutableArray<string> command, WebSocket browser,
        CancellationToken cancellationToken) =>
        api.RunTerminalAsync(caller, pod, container, command, browser, cancellationToken);

    public async ValueTask<bool> IsRevokedAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await api.Revocations.IsRevokedAsync(caller, cancellationToken);
        }
        catch (StoreUnavailableException unavailable)
        {
            throw ApiErrors.ServiceUnavailable(unavailable.Message, unavailable);
        }
    }

    public IDisposable? WatchRevocation(Action onRevoked) => api.Revocations.Watch(caller, onRevoked);

    private static AccessRequest RequestFor(ViewerPermission permission) => AccessRequest.For(
        permission.Verb, permission.Resource, permission.Namespace, permission.Name, permission.Subresource);
}
