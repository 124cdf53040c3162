using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Resources;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>Finds the Services that have a selector and no ready endpoints.</summary>
internal sealed class ServiceProblems(ClusterSnapshot cluster)
{
    // Each one is compared with all pods of its namespace.
    private const int ServicesMax = 100;

    private const int ValuesShownMax = 3;

    private readonly ILookup<(string?, string?), ClusterItem> _slices = cluster.Supporting
        .Where(item => item.View is EndpointSlice)
        .ToLookup(item => (item.Key.Namespace, ((EndpointSlice)item.View).ServiceName));

    private ILookup<string?, WorkItem> Workloads =>
        field ??= cluster.Workloads.ToLookup(workload => workload.Item.Key.Namespace);

    /// <summary>Returns since when a Service has had no ready endpoints.</summary>
    /// <returns>Null if it has some, does not select pods, or the viewer may not list its EndpointSlices.</returns>
    public DateTimeOffset? EmptySince(Service service)
    {
        var @namespace = service.Metadata.Namespace;
        var name = service.Metadata.Name;
        var slices = _slices[(@namespace, name)];
        if (!service.FollowsPods || slices.Any(slice => IsServing(service, (EndpointSlice)slice.View))
            || !cluster.May(new("list", EndpointSlice.Resource, @namespace)))
        {
            return null;
        }

        return slices.Select(slice => slice.ObservedAt > slice.Created ? slice.ObservedAt : slice.Created)
            .Append(service.Metadata.CreationTimestamp.UtcDateTime).Max();
    }

    /// <param name="ofWorkloads">The problems of workloads, which can explain those of their Services.</param>
    public IEnumerable<ClusterProblem> Find(IReadOnlyList<ClusterProblem> ofWorkloads)
    {
        var empty =
            from item in cluster.Supporting
            where item.View is Service && !item.Metadata.IsBeingDeleted
            let since = EmptySince((Service)item.View)
            where since is not null && cluster.May(new("list", Pod.Resource, item.Key.Namespace))
            orderby since descending, item.Key.Name
            select Diagnose(item.Key, (Service)item.View, since.Value, ofWorkloads);
        return empty.Take(ServicesMax).OfType<ClusterProblem>();
    }

    private static bool IsServing(Service service, EndpointSlice slice) =>
        (service.Spec.Ports.IsEmpty || !slice.Ports.IsEmpty)
        && slice.Endpoints.Any(endpoint => endpoint.Conditions?.Ready != false);

    private static bool Selects(Service service, WorkItem workload) => workload.PodItems.IsEmpty
        // Scaled to zero, or its pods cannot be created.
        ? service.Selects(workload.Item.Object.ToDocument().Object("spec", "template", "metadata", "labels")
            ?.ToDictionary(label => label.Key, label => label.Value?.ToString() ?? ""))
        : workload.PodItems.Any(pod => service.Selects(pod.Metadata.Labels));

    private ClusterProblem? Diagnose(
        ResourceKey key, Service service, DateTimeOffset since, IReadOnlyList<ClusterProblem> ofWorkloads)
    {
        var all = Workloads[key.Namespace].Where(workload => workload.Item.View is not CustomView).ToList();
        var selected = all.FindAll(workload =>
            workload.Item.Pod is { } pod ? service.Selects(pod.Metadata.Labels) : Selects(service, workload));
        var kubectl = $"kubectl -n {key.Namespace}";
        if (selected.Count == 0)
        {
            var selector = string.Join(',', service.Spec.Selector!.Select(label => $"{label.Key}={label.Value}"));
            return New($"Its selector {selector} matches no pod.{Alternatives(service, all)}",
                $"{kubectl} get pods --show-labels");
        }

        var keys = selected.Select(workload => workload.Item.Key).ToHashSet();
        if (ofWorkloads.FirstOrDefault(problem => keys.Contains(problem.About)) is { } cause)
        {
            var subject = $"{cause.About.Resource.Singular}/{cause.About.Name}";
            return New($"None of its pods is ready: {subject} {cause.What}.", cause.Command) with
            {
                CausedBy = cause.About,
                Since = cause.Since,
            };
        }

        // Otherwise its pods are starting, have finished or were scaled to zero.
        var ports = PodsOf(selected).Where(pod => pod.IsReady && service.Selects(pod.Metadata.Labels))
            .Select(pod => pod.Spec.Containers.SelectMany(container => container.Ports).Select(port => port.Name))
            .ToList();
        var missing = service.Spec.Ports.Select(port => port.TargetPort.ToString())
            .Where(target => target.Any(char.IsLetter) && !ports.Exists(names => names.Contains(target))).ToList();
        return ports.Count == 0 || missing.Count == 0 ? null : New(
            $"Its targetPort {missing[0]} is not the name of a port of its pods.",
            $"{kubectl} edit service {key.Name}");

        ClusterProblem New(string reason, string command) =>
            new(key, ProblemRank.ServiceDown, "has no endpoints", reason, null, command, since);
    }

    private static IEnumerable<Pod> PodsOf(List<WorkItem> workloads) => workloads
        .SelectMany(workload => workload.PodItems.Prepend(workload.Item)).Select(item => item.Pod).OfType<Pod>();

    // The usual cause is a typo in one value.
    private static string Alternatives(Service service, List<WorkItem> workloads)
    {
        foreach (var (key, wanted) in service.Spec.Selector!)
        {
            var values = PodsOf(workloads).Select(pod => pod.Metadata.Labels?.GetValueOrDefault(key)).OfType<string>()
                .ToHashSet();
            if (values.Count == 0 || values.Contains(wanted)) continue;
            var closest = values.OrderByDescending(value => value.AsSpan().CommonPrefixLength(wanted))
                .ThenBy(value => value, StringComparer.Ordinal).Take(ValuesShownMax);
            return $" Pods in its namespace have {string.Join(", ", closest.Select(value => $"{key}={value}"))}.";
        }

        return "";
    }
}
