using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// Reads the cluster's address ranges from the store, so that all servers allocate from the same ranges.
/// </summary>
internal static class StoredRanges
{
    public static ResourceKey Key { get; } =
        new(ConfigMap.Resource, ClusterRanges.ConfigMapNamespace, ClusterRanges.ConfigMapName);

    public static ClusterRanges Of(StoreView view) => view.Find(Key.Resource, Key.Namespace, Key.Name) is { } record
        ? ClusterRanges.Read(StoredObjects.ToDocument(record).Object("data")) : ClusterRanges.Default;

    /// <summary>
    /// Returns the Service ranges: the primary one, then the IPv4 ranges of all ServiceCIDRs that are not being
    /// deleted.
    /// </summary>
    public static List<Ipv4Range> OfServices(StoreView view)
    {
        var start = ObjectKeys.Prefix(ClusterRanges.ServiceCidrs, null);
        List<Ipv4Range> ranges = [Of(view).Services];
        foreach (var record in view.Range(start, ObjectKeys.EndOf(start)))
        {
            var document = StoredObjects.ToDocument(record);
            if (document.Text("metadata", "deletionTimestamp").Length > 0) continue;
            ranges.AddRange(document.Texts("spec", "cidrs").Select(Ipv4Range.TryParse).OfType<Ipv4Range>());
        }

        return [.. ranges.Distinct()];
    }
}
