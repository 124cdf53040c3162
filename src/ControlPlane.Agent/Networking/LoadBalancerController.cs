using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Client.Events;
using ControlPlane.Client.Informers;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking;

/// <summary>
/// Exposes LoadBalancer Services on this node's address, and lists them on the Node so that the leader can publish it.
/// </summary>
internal sealed class LoadBalancerController(
    IResourceClient client, HostNetworking network, TimeProvider time, ILogger logger)
{
    private const string ExcludeLabel = "node.kubernetes.io/exclude-from-external-load-balancers";

    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(5);

    private readonly EventRecorder _events = new(client, time, logger, network.NodeName);
    private readonly ResourceKey _node = new(Node.Resource, null, network.NodeName);
    private Dictionary<ObjectName, string> _errors = [];

    /// <summary>Runs until canceled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var recording = Task.CompletedTask;
        await using var group = new InformerGroup(client, time);
        await using var ports = new LoadBalancerPorts(network.IsForwarded, time);
        try
        {
            // Until the first LoadBalancer exists, this is the only watch.
            var services = group.Watch(CompactQuery.LoadBalancers);
            if (!network.HasCachedLoadBalancers) await group.WaitAsync(null, cancellationToken);
            recording = _events.RunAsync(cancellationToken);
            var (switches, nodes) = (group.Watch(ClusterFeature.Key), group.Watch(_node));
            var slices = group.Watch(CompactQuery.EndpointSlices, isRelevant: change =>
                services.Cache.InNamespace(change.Latest.Namespace!).Any());
            await group.WhenSynced(cancellationToken);
            while (true)
            {
                await group.WaitAsync(RetryInterval, cancellationToken);
                try
                {
                    if (nodes.Views<Node>() is not [var node]) continue;
                    var isEnabled = switches.Views<ConfigMap>().Exists(ClusterFeature.LoadBalancer.IsEnabledIn)
                        && node.Metadata.Labels?.ContainsKey(ExcludeLabel) != true;
                    var exposed = await ExposeAsync(ports, isEnabled ? services.Views<Service>() : [], slices);
                    await PublishAsync(node, exposed, cancellationToken);
                }
                catch (Exception error) when (!cancellationToken.IsCancellationRequested)
                {
                    logger.LogWarning("cannot update the load balancers: {Reason}; retrying", error.Message);
                }
            }
        }
        catch (Exception) when (cancellationToken.IsCancellationRequested)
        {
            // Shutting down. The DNAT rules stay in place.
        }

        await recording;
    }

    private static ObjectName NameOf(Service service) => new(service.Metadata.Namespace, service.Metadata.Name);

    private async Task<List<ObjectName>> ExposeAsync(LoadBalancerPorts ports, List<Service> services, Informer slices)
    {
        var byService = slices.Views<EndpointSlice>()
            .ToLookup(slice => new ObjectName(slice.Metadata.Namespace, slice.ServiceName ?? ""));
        var wanted = (
            from service in services
            where service.UsesDefaultLoadBalancer
            orderby service.Metadata.CreationTimestamp
            select (Service: service, Rules: ServiceDnatRules.ForLoadBalancer(
                service, [.. byService[NameOf(service)]], network.NodeName, network.NodeAddress))).ToList();
        var errors = await ports.SetAsync([.. wanted.Select(one => (NameOf(one.Service), one.Rules))]);
        foreach (var (service, _) in wanted)
        {
            var name = NameOf(service);
            if (!errors.TryGetValue(name, out var error) || _errors.GetValueOrDefault(name) == error) continue;
            _events.Record("load-balancer", Plan.EventOnCreate(service, "Warning", "PortUnavailable",
                $"node {network.NodeName}: {error}; choose another port in spec.ports"));
        }

        _errors = errors;
        network.SetLoadBalancers([.. ports.Rules]);
        return [.. wanted.Where(one => one.Service.Spec.ExternalTrafficPolicy != "Local"
                || one.Rules.Exists(rule => !rule.Targets.IsEmpty))
            .Select(one => NameOf(one.Service)).Except(errors.Keys)];
    }

    private async Task PublishAsync(Node node, List<ObjectName> exposed, CancellationToken cancellationToken)
    {
        var value = exposed.Count == 0 ? null : string.Join(',', exposed);
        if (value == node.Metadata.Annotations?.GetValueOrDefault(ExposedStatus.NodeAnnotation)) return;
        var annotations = new JsonObject { [ExposedStatus.NodeAnnotation] = value };
        var patch = new JsonObject { ["metadata"] = new JsonObject { ["annotations"] = annotations } };
        await client.PatchAsync(_node, null, PatchKind.Merge, Encoding.UTF8.GetBytes(patch.ToJsonString()),
            WriteQuery.Default, cancellationToken);
    }
}
