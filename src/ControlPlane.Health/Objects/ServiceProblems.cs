using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the Services that have a selector and no ready endpoints.</summary>
internal sealed class ServiceProblems(ClusterSnapshot cluster)
{
    // Selectors can match many pods each. So a namespace's Services are compared with each of its pods at most this
    // often, and beyond that only those that cost no more than this number of comparisons are examined.
    private const int ComparisonsPerObject = 50;

    // Each hint reads all pods of the namespace.
    private const int HintsPerNamespaceMax = 20;

    private const int ValuesShownMax = 3;

    private readonly ILookup<(string?, string?), ClusterItem> _slices = cluster.Supporting
        .Where(item => item.View is EndpointSlice)
        .ToLookup(item => (item.Key.Namespace, ((EndpointSlice)item.View).ServiceName));

    private readonly Dictionary<string, SelectorIndex> _indexes = [];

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

    /// <summary>Returns whether a Service selects only workloads that are scaled to zero or have finished.</summary>
    public bool IsStopped(Service service) =>
        IndexOf(service.Metadata.Namespace!).SelectedBy(service) is [_, ..] selected
        && selected.Select(pod => pod.Workload).All(one => one.IsFinished || one.Progress.Wanted == 0);

    /// <param name="service">Must have a selector.</param>
    public IEnumerable<WorkItem> WorkloadsOf(Service service) =>
        IndexOf(service.Metadata.Namespace!).SelectedBy(service).Select(pod => pod.Workload);

    /// <param name="ofWorkloads">The problems of workloads, which can explain those of their Services.</param>
    public IEnumerable<ClusterProblem> Find(IReadOnlyList<ClusterProblem> ofWorkloads)
    {
        var causes = ofWorkloads.Where(one => one.Rank != ProblemRank.Warning).ToLookup(problem => problem.About);
        var empty =
            from item in cluster.Supporting
            where item.View is Service && !item.Metadata.IsBeingDeleted
            let since = EmptySince((Service)item.View)
            where since is not null && cluster.May(new("list", Pod.Resource, item.Key.Namespace))
            orderby since descending, item.Key.Name
            group new EmptyService(item.Key, (Service)item.View, since.Value) by item.Key.Namespace;
        return empty.SelectMany(services => FindInNamespace(IndexOf(services.Key!), services, causes));
    }

    private SelectorIndex IndexOf(string @namespace)
    {
        if (_indexes.TryGetValue(@namespace, out var index)) return index;
        return _indexes[@namespace] = SelectorIndex.OfPods(Workloads[@namespace]);
    }

    private IEnumerable<ClusterProblem> FindInNamespace(
        SelectorIndex index, IEnumerable<EmptyService> services, ILookup<ResourceKey, ClusterProblem> causes)
    {
        var comparisonsLeft = (long)ComparisonsPerObject * index.All.Count;
        var hintsLeft = HintsPerNamespaceMax;
        foreach (var empty in services)
        {
            var cost = index.CostOf(empty.Service);
            if (cost > Math.Max(comparisonsLeft, ComparisonsPerObject)) continue;
            comparisonsLeft -= cost;
            var selected = index.SelectedBy(empty.Service);
            if (selected.Count == 0)
            {
                if (PrecedesItsWorkload(empty.Service)) continue;
                var selector = string.Join(',', empty.Service.Spec.Selector!.Select(one => $"{one.Key}={one.Value}"));
                var hint = hintsLeft-- > 0 ? Alternatives(empty.Service, index) : "";
                yield return empty.ToProblem(
                    $"Its selector {selector} matches no pod.{hint}", $"{empty.Kubectl} get pods --show-labels");
            }
            else if (Diagnose(empty, selected, causes) is { } problem)
            {
                yield return problem;
            }
        }
    }

    // An app's first release and a new database create their Service first. If they then fail, they say so themselves.
    private bool PrecedesItsWorkload(Service service)
    {
        var metadata = service.Metadata;
        if (metadata.Annotations?.Keys.Any(key => key is AppAnnotations.Operation or Revisions.ReleasePending) == true)
        {
            return true;
        }

        return cluster.DatabaseServers[(metadata.Namespace, metadata.Name)]
            .Any(server => server.Status.Phase is null or DatabasePhase.Creating);
    }

    private static bool IsServing(Service service, EndpointSlice slice) =>
        (service.Spec.Ports.IsEmpty || !slice.Ports.IsEmpty)
        && slice.Endpoints.Any(endpoint => endpoint.Conditions?.Ready != false);

    private static ClusterProblem? Diagnose(
        EmptyService empty, List<LabeledPod> selected, ILookup<ResourceKey, ClusterProblem> causes)
    {
        if (selected.SelectMany(pod => causes[pod.Workload.Item.Key]).FirstOrDefault() is { } cause)
        {
            var subject = $"{cause.About.Resource.Singular}/{cause.About.Name}";
            return empty.ToProblem($"None of its pods is ready: {subject} {cause.What}.", cause.Command) with
            {
                CausedBy = cause.About,
                Since = cause.Since,
            };
        }

        // Otherwise its pods are starting, have finished or were scaled to zero.
        var ready = selected.Select(one => one.Pod).OfType<Pod>().Where(pod => pod.IsReady).ToList();
        if (ready.Count == 0) return null;
        var names = ready.SelectMany(pod => pod.Spec.Containers).SelectMany(container => container.Ports)
            .Select(port => port.Name).ToHashSet();
        var missing = empty.Service.Spec.Ports.Select(port => port.TargetPort.ToString())
            .FirstOrDefault(target => target.Any(char.IsLetter) && !names.Contains(target));
        return missing is null ? null : empty.ToProblem(
            $"Its targetPort {missing} is not the name of a port of its pods.",
            $"{empty.Kubectl} edit service {empty.Key.Name}");
    }

    // The usual cause is a typo in one value.
    private static string Alternatives(Service service, SelectorIndex index)
    {
        var selector = service.Spec.Selector!;
        var valuesByKey = index.All.Where(one => one.Pod is not null).SelectMany(pod => pod.Labels)
            .Where(label => selector.ContainsKey(label.Key)).ToLookup(label => label.Key, label => label.Value);
        foreach (var (key, wanted) in selector)
        {
            var values = valuesByKey[key].ToHashSet();
            if (values.Count == 0 || values.Contains(wanted)) continue;
            var closest = values.OrderByDescending(value => value.AsSpan().CommonPrefixLength(wanted))
                .ThenBy(value => value, StringComparer.Ordinal).Take(ValuesShownMax);
            return $" Pods in its namespace have {string.Join(", ", closest.Select(value => $"{key}={value}"))}.";
        }

        return "";
    }

    private sealed record EmptyService(ResourceKey Key, Service Service, DateTimeOffset Since)
    {
        public string Kubectl => $"kubectl -n {Key.Namespace}";

        public ClusterProblem ToProblem(string reason, string command) =>
            new(Key, ProblemRank.ServiceDown, "has no endpoints", reason, null, command, Since);
    }
}
