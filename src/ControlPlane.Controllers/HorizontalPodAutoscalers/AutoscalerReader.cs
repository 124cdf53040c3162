using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Controllers.Scaling;

namespace ControlPlane.Controllers.HorizontalPodAutoscalers;

/// <summary>The target and the metrics of an autoscaler at one time.</summary>
/// <param name="Target">Null if it was not found.</param>
/// <param name="Problem">Why the target was not found.</param>
/// <param name="Samples">One for each metric of the spec, and null for those of resources.</param>
internal sealed record AutoscalerInputs(
    ScaledObject? Target, string Problem, PodMetricsSnapshot Resources, IReadOnlyList<AdapterSample?> Samples);

/// <summary>Fetches the target and the metrics of an autoscaler. A failure becomes part of the result.</summary>
internal sealed class AutoscalerReader(IResourceClient client, HorizontalPodAutoscaler autoscaler)
{
    private const string CustomGroup = "custom.metrics.k8s.io";
    private const string ExternalGroup = "external.metrics.k8s.io";

    private static readonly PodMetricsSnapshot Unread = PodMetricsSnapshot.None("not read");

    private readonly IExtensionClient? _extensions = client.Extensions;
    private readonly string _namespace = autoscaler.Metadata.Namespace!;

    public async Task<AutoscalerInputs> ReadAsync(World world, CancellationToken cancellationToken)
    {
        var spec = autoscaler.Spec;
        var (target, problem) = await FindTargetAsync(world, cancellationToken);
        // A target outside its bounds is scaled into them, even if an adapter hangs.
        if (target is null || target.Selector.Length == 0
            || target.Replicas > spec.MaxReplicas || target.Replicas < (spec.MinReplicas ?? 1))
        {
            return new(target, problem, Unread, []);
        }

        var samples = Task.WhenAll(spec.Metrics.Select(one => SampleAsync(one, target.Selector, cancellationToken)));
        var resources = spec.Metrics.Any(metric => (metric.Resource ?? metric.ContainerResource) is not null)
            ? await ReadResourcesAsync(target.Selector, cancellationToken)
            : Unread;
        return new(target, problem, resources, await samples);
    }

    private async Task<(ScaledObject? Target, string Problem)> FindTargetAsync(
        World world, CancellationToken cancellationToken)
    {
        var reference = autoscaler.Spec.ScaleTargetRef;
        var kind = ScaledObject.KindOf(reference);
        if (ResourceFacts.HasGroup(kind.Group)) return (ScaledObject.Find(world, autoscaler, out var problem), problem);
        try
        {
            var scale = await ExtensionScale.ReadAsync(
                _extensions, kind, _namespace, reference.Name, cancellationToken);
            return (ScaledObject.Of(scale), "");
        }
        catch (ApiException failure)
        {
            return (null, failure.Message);
        }
    }

    private async Task<PodMetricsSnapshot> ReadResourcesAsync(string selector, CancellationToken cancellationToken)
    {
        var resource = PodMetricsSnapshot.Resource;
        try
        {
            if (_extensions?.IsAggregated(resource.Group, resource.Version) == true)
            {
                var path = $"namespaces/{_namespace}/pods{Query(("labelSelector", selector))}";
                var served = await _extensions.GetAsync(resource.Group, resource.Version, path, cancellationToken);
                return PodMetricsSnapshot.From(served.Items("items"));
            }

            var list = await client.ListAsync(resource, new(_namespace, selector), cancellationToken);
            return PodMetricsSnapshot.From(list.Items.Select(item => item.ToDocument()));
        }
        catch (ApiException rejected)
        {
            return PodMetricsSnapshot.None(rejected.Status.Message);
        }
    }

    private async Task<AdapterSample?> SampleAsync(
        MetricSpec metric, string podSelector, CancellationToken cancellationToken)
    {
        if ((metric.Pods ?? metric.OfObject ?? metric.External) is not { } source) return null;
        if (_extensions is null) return AdapterSample.None("this client cannot reach metrics adapters");
        var api = metric.External is null ? "custom metrics API" : "external metrics API";
        var group = metric.External is null ? CustomGroup : ExternalGroup;
        var version = metric.External is null && _extensions.IsAggregated(group, "v1beta2") ? "v1beta2" : "v1beta1";
        try
        {
            var path = $"namespaces/{_namespace}/{PathOf(metric, source, podSelector)}";
            return AdapterSample.From(await _extensions.GetAsync(group, version, path, cancellationToken), api);
        }
        catch (ApiException failure)
        {
            return AdapterSample.None($"unable to fetch metrics from {api}: {failure.Message}");
        }
    }

    private string PathOf(MetricSpec metric, AdapterMetric source, string podSelector)
    {
        var name = Uri.EscapeDataString(source.Metric.Name);
        var series = ScaledObject.QueryOf(source.Metric.Selector);
        if (metric.External is not null) return name + Query(("labelSelector", series));
        if (source.DescribedObject is not { } described)
        {
            return $"pods/*/{name}{Query(("labelSelector", podSelector), ("metricLabelSelector", series))}";
        }

        var kind = ScaledObject.KindOf(described);
        var query = Query(("metricLabelSelector", series));
        // Whatever the name, only the autoscaler's own namespace can be read.
        if (kind is { Group: "", Kind: "Namespace" }) return $"metrics/{name}{query}";
        return _extensions!.Discover(kind.Group, kind.Kind) is [var resource, ..]
            ? $"{Uri.EscapeDataString(resource.QualifiedName)}/{Uri.EscapeDataString(described.Name)}/{name}{query}"
            : throw ExtensionScale.UnknownKind(kind);
    }

    private static string Query(params (string Name, string Value)[] parameters)
    {
        var given = parameters.Where(one => one.Value.Length > 0)
            .Select(one => $"{one.Name}={Uri.EscapeDataString(one.Value)}").ToList();
        return given.Count == 0 ? "" : $"?{string.Join('&', given)}";
    }
}
