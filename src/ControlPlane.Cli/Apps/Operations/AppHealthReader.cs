using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Apps.Releases;
using ControlPlane.Health.Objects;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>Applies the dashboard's health rules to those objects of one app that the user may list.</summary>
internal static class AppHealthReader
{
    private static readonly string[] LabeledKinds =
    [
        "pods", "deployments", "replicasets", "statefulsets", "jobs", "cronjobs", "services", "ingresses",
        "persistentvolumeclaims", "databaseservers",
    ];

    /// <param name="traffic">That of the app's Service, or null.</param>
    public static async Task<ClusterSnapshot> ReadAsync(AppStore store, ServiceTraffic? traffic, CancellationToken stop)
    {
        var kinds = WatchedKind.Among(KindTable.Served).ToList();
        var lists = await Task.WhenAll(kinds.Select(kind => ListAsync(store, kind, stop)));
        var listed = kinds.Where((_, index) => lists[index] is not null).Select(kind => kind.Resource).ToHashSet();
        var items = lists.SelectMany(list => list ?? []).ToList();

        var byService = new Dictionary<string, ServiceTraffic>();
        var service = items.Find(item => item.Key == store.KeyOf(Service.Resource));
        if (service is not null && traffic is not null) byService[service.Object.Uid] = traffic;
        return new ClusterSnapshot(items, TimeProvider.System.GetUtcNow(), webhooks: null,
            permission => listed.Contains(permission.Resource), serverProblems: null, ConfigKeys.Unknown, byService);
    }

    private static async Task<List<ClusterItem>?> ListAsync(AppStore store, WatchedKind kind, CancellationToken stop)
    {
        if (QueryFor(kind.Resource, store) is not { } query) return null;
        try
        {
            var list = await store.Client.ListAsync(kind.Resource, query, stop).OrNullIfNotFound();
            return list?.Items.Select(kind.Read).ToList();
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            return null;
        }
    }

    private static ListQuery? QueryFor(ResourceDescriptor kind, AppStore store)
    {
        if (LabeledKinds.Contains(kind.Plural)) return new(store.Namespace, $"{AppLabels.App}={store.Name}");
        if (kind == Node.Resource || kind == StorageClass.Resource) return ListQuery.All;
        var isNeeded = kind == Event.Resource || kind == EndpointSlice.Resource || kind == VolumeBackup.Resource;
        return isNeeded ? new ListQuery(store.Namespace) : null;
    }
}
