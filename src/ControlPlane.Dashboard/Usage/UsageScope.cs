using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Client.Sizing;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Usage;

/// <summary>Determines the pods whose usage counts for an object, and the amounts to compare it with.</summary>
internal static class UsageScope
{
    // For pods in more namespaces, one request for all of them asks each agent less often.
    private const int QueriesMax = 4;

    /// <summary>Returns whether an object's page has usage charts.</summary>
    public static bool Applies(ResourceKey key, ClusterSnapshot cluster) =>
        key.Resource == Node.Resource || key.Resource == Queue.Resource || key.Resource == Namespace.Resource
        || Recommender.Kinds.Contains(key.Resource)
        || cluster.PodItemsOf(key).Any(pod => pod.NodeName is not null);

    /// <summary>Returns the scheduled, unfinished pods of a node, queue, namespace or workload.</summary>
    public static List<ClusterItem> PodsOf(ResourceKey key, ClusterSnapshot cluster)
    {
        if (key.Resource == Node.Resource) return [.. cluster.PodItemsOn(key.Name)];
        var namespaces = NamespacesOf(key, cluster);
        var pods = namespaces is null ? cluster.PodItemsOf(key)
            : cluster.ItemsOf(Pod.Resource).Where(pod => namespaces.Contains(pod.Object.Namespace!));
        return [.. pods.Where(pod => pod.NodeName is not null)];
    }

    /// <summary>Returns the namespaces of a queue, or a namespace itself. Null for other kinds.</summary>
    public static HashSet<string>? NamespacesOf(ResourceKey key, ClusterSnapshot cluster)
    {
        if (key.Resource == Namespace.Resource) return [key.Name];
        return key.Resource == Queue.Resource ? NamespacesOf(key.Name, cluster) : null;
    }

    /// <summary>Returns narrow queries that select at least these pods.</summary>
    public static IEnumerable<ListQuery> QueriesFor(List<ClusterItem> pods)
    {
        if (pods is [var only]) return [new(only.Key.Namespace, FieldSelector: $"metadata.name={only.Key.Name}")];
        var groups = pods.GroupBy(pod => pod.Object.Namespace).ToList();
        return groups.Count > QueriesMax ? [ListQuery.All] : groups.Select(group => new ListQuery(
            group.Key, string.Join(',', (group.First().Metadata.Labels ?? [])
                .Where(label => group.All(pod => pod.Metadata.Labels?.Contains(label) == true))
                .Select(label => $"{label.Key}={label.Value}"))));
    }

    /// <summary>Returns the requests, limits and capacity of an object. Omits those that are not set.</summary>
    /// <param name="pods">The result of <see cref="PodsOf"/>.</param>
    public static IEnumerable<(string Label, double Amount)> ReferencesOf(
        ResourceObject item, List<ClusterItem> pods, ComputeResource resource)
    {
        if (item.Resource == Node.Resource) pods = pods.FindAll(pod => !pod.IsRevocable);
        List<(string Label, ComputeAmounts Amounts)> all =
            [("requested", ComputeAmounts.Sum(pods.Select(pod => pod.Requests)))];
        if (item.Resource == Node.Resource)
        {
            all.Add(("allocatable", ComputeAmounts.Of(item.As<Node>().Status.Allocatable)));
        }
        else if (item.Resource == Queue.Resource)
        {
            all.Add(("guarantee", ComputeAmounts.Of(item.As<Queue>().Spec.Guarantee)));
            all.Add(("limit", ComputeAmounts.Of(item.As<Queue>().Spec.Limit)));
        }
        else if (pods.All(pod => HasLimit(pod.Pod!.Spec)))
        {
            all.Add(("limit",
                ComputeAmounts.Sum(pods.Select(pod => ComputeAmounts.Of(PodTotals.Limits(pod.Pod!.Spec))))));
        }

        return all.Select(one => (one.Label, Amount: resource.Of(one.Amounts))).Where(one => one.Amount > 0);

        // One container without a limit makes the total unlimited.
        bool HasLimit(PodSpec spec) => spec.Resources?.Limits?.ContainsKey(resource.Name) == true
            || spec.Containers.All(container => container.Resources?.Limits?.ContainsKey(resource.Name) == true);
    }

    // A queue's share includes that of its descendants.
    private static HashSet<string> NamespacesOf(string queue, ClusterSnapshot cluster)
    {
        var tree = QueueRow.TreeOf(cluster).SkipWhile(row => row.Name != queue).ToList();
        var queues = tree.Skip(1).TakeWhile(row => row.Depth > tree[0].Depth).Select(row => row.Name).Append(queue)
            .ToHashSet();
        return [.. cluster.Namespaces.Where(name => queues.Contains(cluster.QueueOf(name)))];
    }
}
