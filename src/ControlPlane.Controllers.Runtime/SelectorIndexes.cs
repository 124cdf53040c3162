using System.Text.Json;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client.Informers;

namespace ControlPlane.Controllers.Runtime;

/// <summary>A world whose caches have the indexes of <see cref="InformerSet"/>.</summary>
internal interface IIndexedWorld
{
    IEnumerable<T> Indexed<T>(ObjectIndex index, string key) where T : class, IResource<T>;
}

/// <summary>Matches Services with the pods that have an IP address, without reading their whole namespace.</summary>
internal static class SelectorIndexes
{
    // Bounds the keys of a Service. Further labels of its selector are only checked on the result.
    private const int DepthMax = 6;

    // The search tries each label at each matching prefix, on the task that delivers the pods of all namespaces.
    private const int SearchedLabelsMax = 64;

    public static readonly ObjectIndex PodsByLabel = new("label", item =>
        ViewOf<Pod>(item) is { Status.PodIP: [_, ..], Metadata.Labels: { } labels }
            ? labels.Select(label => Append(item.Namespace, label)).ToHashSet() : []);

    /// <summary>
    /// A trie of sorted selectors: a key for each prefix, and one for the end. No single label would do, because any
    /// of them may be common to all Services.
    /// </summary>
    public static readonly ObjectIndex ServicesBySelector = new("selector", item =>
    {
        if (ViewOf<Service>(item) is not { FollowsPods: true, Spec.Selector: { } selector }) return [];
        var keys = new List<string>();
        var path = item.Namespace!;
        foreach (var label in Sorted(selector).Take(DepthMax)) keys.Add(path = Append(path, label));
        keys.Add(EndOf(path));
        return keys;
    });

    /// <summary>Returns the pods sorted by name. The cost follows the rarest label of the selector.</summary>
    public static IEnumerable<Pod> PodsOf(Service service, World world)
    {
        if (!service.FollowsPods) return [];
        var @namespace = service.Metadata.Namespace;
        var pods = world is not IIndexedWorld indexed ? world.All<Pod>(@namespace) : Shortest(
            [.. service.Spec.Selector!.Select(label => indexed.Indexed<Pod>(PodsByLabel, Append(@namespace, label)))]);
        return pods.Where(pod => pod.Status.PodIP is [_, ..] && service.Selects(pod.Metadata.Labels));
    }

    public static IEnumerable<Service> ServicesOf(Pod pod, World world)
    {
        if (pod is not { Status.PodIP: [_, ..], Metadata.Labels: { } labels }) return [];
        var services = new List<Service>();
        var indexed = labels.Count <= SearchedLabelsMax ? world as IIndexedWorld : null;
        if (indexed is not null) Collect(indexed, pod.Metadata.Namespace!, Sorted(labels), services);
        else services.AddRange(world.All<Service>(pod.Metadata.Namespace));
        return services.Where(service => service.Selects(labels));
    }

    private static void Collect(
        IIndexedWorld world, string path, ReadOnlySpan<KeyValuePair<string, string>> labels, List<Service> found)
    {
        for (var i = 0; i < labels.Length; i++)
        {
            var next = Append(path, labels[i]);
            if (!world.Indexed<Service>(ServicesBySelector, next).Any()) continue;
            found.AddRange(world.Indexed<Service>(ServicesBySelector, EndOf(next)));
            Collect(world, next, labels[(i + 1)..], found);
        }
    }

    // Within a factor of two, and without enumerating the longer ones to their end.
    private static IEnumerable<Pod> Shortest(List<IEnumerable<Pod>> buckets)
    {
        for (var limit = 8; buckets.Count > 1; limit *= 2)
        {
            if (buckets.Find(bucket => !bucket.Skip(limit).Any()) is { } shortest) return shortest;
        }

        return buckets[0];
    }

    private static KeyValuePair<string, string>[] Sorted(IReadOnlyDictionary<string, string> labels) =>
        [.. labels.OrderBy(label => label.Key, StringComparer.Ordinal)];

    private static string Append(string? path, KeyValuePair<string, string> label) =>
        $"{path},{label.Key}={label.Value}";

    private static string EndOf(string path) => $"{path},";

    // An index that throws would stall the cache. The handlers report the object.
    private static T? ViewOf<T>(ResourceObject item) where T : class, IResource<T>
    {
        try
        {
            return item.As<T>();
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
