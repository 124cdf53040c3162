using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;

namespace ControlPlane.Applying;

/// <summary>Finds the objects whose deletion can lose data, which applying a manifest does not bring back.</summary>
internal sealed class DataHolders(IResourceClient client, ServedResources resources)
{
    private static readonly string[] Kinds =
    [
        "namespaces", "persistentvolumeclaims", "persistentvolumes", "customresourcedefinitions.apiextensions.k8s.io",
        "databaseservers.controlplane.dev",
    ];

    // For each namespace, or "" for the cluster: the UIDs of all direct and indirect owners of its data.
    private readonly Dictionary<string, HashSet<string>> _owners = [];

    /// <summary>Returns why deleting an object can lose data, or null if it cannot.</summary>
    public async Task<string?> RiskOfAsync(ResourceObject item, CancellationToken stop)
    {
        if (Kinds.Contains(item.Resource.QualifiedName)) return "it can hold data";
        const string TakesClaims = "its claims would be deleted with it";
        var retention = item.ToDocument().Text("spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted");
        if (retention == "Delete") return TakesClaims;
        try
        {
            return (await OwnersInAsync(item.Namespace, stop)).Contains(item.Uid) ? TakesClaims : null;
        }
        catch (ApiException denial) when (denial.Status.Code == 403)
        {
            return $"it may own a claim, which cannot be checked ({denial.Status.Message})";
        }
    }

    private async Task<HashSet<string>> OwnersInAsync(string? @namespace, CancellationToken stop)
    {
        if (_owners.TryGetValue(@namespace ?? "", out var known)) return known;
        var pending = new Queue<ResourceObject>();
        foreach (var kind in (ResourceDescriptor[])[PersistentVolumeClaim.Resource, DatabaseServer.Resource])
        {
            var list = await client.ListAsync(kind, new(@namespace), stop);
            foreach (var item in list.Items) pending.Enqueue(item);
        }

        var owners = new HashSet<string>();
        while (pending.TryDequeue(out var item))
        {
            foreach (var owner in item.ToDocument().Items("metadata", "ownerReferences"))
            {
                // The claim of an ephemeral volume is meant to end with its pod.
                if (owner.Text("kind") == "Pod" || !owners.Add(owner.Text("uid"))) continue;
                if (await FindAsync(owner, item.Namespace, stop) is { } found) pending.Enqueue(found);
            }
        }

        _owners[@namespace ?? ""] = owners;
        return owners;
    }

    private async Task<ResourceObject?> FindAsync(JsonObject owner, string? @namespace, CancellationToken stop)
    {
        var kind = GroupVersionKind.From(owner.Text("apiVersion"), owner.Text("kind"));
        var served = await resources(stop);
        var resource = served.FirstOrDefault(one => one.Group == kind.Group && one.Kind.Kind == kind.Kind);
        if (resource is null) return null;
        var key = new ResourceKey(resource, resource.IsNamespaced ? @namespace : null, owner.Text("name"));
        return await client.FindAsync(key, stop);
    }
}
