using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>What an app's page shows of objects that are not in the snapshot. Compared by value.</summary>
/// <param name="Traffic">Null if no proxy reports it, or the viewer may not get the Service.</param>
/// <param name="Variables">The names, separated by spaces. Null if the viewer may not get the Secret.</param>
internal sealed record AppActivity(ServiceTraffic? Traffic, string? Variables)
{
    /// <param name="client">Reads everything.</param>
    /// <param name="now">Null for a page of the past, which has no traffic.</param>
    public static async Task<AppActivity> ReadAsync(
        AppRow app, IResourceClient client, IDashboardUser user, long revision, DateTimeOffset? now,
        CancellationToken stop)
    {
        ServiceTraffic? traffic = null;
        if (now is not null && await FindAsync(Service.Resource, app.Key.Name) is { } service)
        {
            var query = new ListQuery(BuiltInIngress.Namespace) { AtRevision = revision };
            traffic = ServiceTraffic.Of(service.Uid, await client.ListAsync<Lease>(query, stop), now.Value);
        }

        var config = app.Current.ConfigSecret is { } name ? await FindAsync(Secret.Resource, name) : null;
        var names = (config?.ToDocument().Object("data") ?? []).Select(pair => pair.Key).Order(StringComparer.Ordinal);
        return new(traffic, config is null ? null : string.Join(' ', names));

        // A list at a revision is served from this server's own store, even without a quorum.
        async Task<ResourceObject?> FindAsync(ResourceDescriptor kind, string name)
        {
            if (!user.May(new("get", kind, app.Key.Namespace, name))) return null;
            var query = new ListQuery(app.Key.Namespace, $"{AppKey.Label}={app.Key.Name}") { AtRevision = revision };
            return (await client.ListAsync(kind, query, stop)).Items.FirstOrDefault(one => one.Name == name);
        }
    }
}
