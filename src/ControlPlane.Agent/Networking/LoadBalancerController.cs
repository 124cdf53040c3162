using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.Services;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client.Informers;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking;

/// <summary>
/// Exposes LoadBalancer Services on this node's address, and lists them on the Node so that the leader can publish it.
/// Also serves their health checks, whichever load balancer they use.
/// </summary>
internal sealed class LoadBalancerController(
    IResourceClient client, HostNetworking network, NetworkWarnings warnings, TimeProvider time, ILogger logger)
{
    private const string ExcludeLabel = "node.kubernetes.io/exclude-from-external-load-balancers";

    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(5);

    private readonly ResourceKey _node = new(Node.Resource, null, network.NodeName);

    private IPAddress Address =>
        network.PublishesOnLoopback ? PublishedAddresses.LoopbackBalancer : network.NodeAddress;

    /// <summary>Runs until canceled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await using var group = new InformerGroup(client, time);
        await using var ports = new LoadBalancerPorts(network.IsForwarded, network.Cache, time, logger);
        await using var health = new HealthCheckPorts(Address, network.NodeName, time, logger);
        try
        {
            // Until the first LoadBalancer exists, this is the only watch.
            var services = group.Watch(CompactQuery.LoadBalancers);
            if (!network.HasCachedLoadBalancers) await group.WaitAsync(null, cancellationToken);
            var switches = group.WatchSettings();
            var nodes = group.Watch(_node);
            var slices = group.Watch(CompactQuery.EndpointSlices, isRelevant: change =>
                services.Cache.InNamespace(change.Latest.Namespace!).Any());
            await group.WhenSynced(cancellationToken);
            while (true)
            {
                await group.WaitAsync(RetryInterval, cancellationToken);
                try
                {
                    if (nodes.Views<Node>() is not [var node]) continue;
                    network.Budgets.Apply(switches.Settings());
                    var isEnabled = switches.Settings().IsEnabled(ClusterFeature.LoadBalancer)
                        && node.Metadata.Labels?.ContainsKey(ExcludeLabel) != true;
                    var all = services.Views<Service>();
                    var endpoints = slices.Views<EndpointSlice>();
                    var problems = await health.SetAsync(all, endpoints);
                    var exposed = await ExposeAsync(ports, isEnabled ? all : [], endpoints, problems);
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
    }

    private static ObjectName NameOf(Service service) => new(service.Metadata.Namespace, service.Metadata.Name);

    private async Task<List<ObjectName>> ExposeAsync(LoadBalancerPorts ports, List<Service> services,
        List<EndpointSlice> slices, List<NetworkWarning<Service>> problems)
    {
        var byService = slices.ToLookup(slice => new ObjectName(slice.Metadata.Namespace, slice.ServiceName ?? ""));
        var all = services.Where(service => service is { UsesDefaultLoadBalancer: true, IsProxied: true })
            .OrderBy(service => service.Metadata.CreationTimestamp)
            .Select(one => new ServiceDnatRules(one, byService[NameOf(one)], network.NodeName, network.NodeAddress));
        var wanted = WithinBudgets([.. all], network.Budgets, ports, problems);
        if (network.PublishesOnLoopback)
        {
            wanted = wanted.ConvertAll(one => (one.Service, PublishedAddresses.OnLoopback(one.Rules).ToList()));
        }

        var errors = await ports.SetAsync([.. wanted.Select(one => (NameOf(one.Service), one.Rules))]);
        foreach (var (service, _) in wanted)
        {
            if (!errors.TryGetValue(NameOf(service), out var error)) continue;
            problems.Add(new(service, $"{error}; choose another port in spec.ports", "PortUnavailable"));
        }

        warnings.Report(problems);
        network.SetLoadBalancers([.. ports.Rules]);
        return [.. wanted.Where(one => one.Service.Spec.ExternalTrafficPolicy != "Local"
                || one.Rules.Exists(rule => !rule.Targets.IsEmpty))
            .Select(one => NameOf(one.Service)).Except(errors.Keys)];
    }

    // A port counts even without pods behind it, because no other Service can have it.
    internal static List<(Service Service, List<DnatRule> Rules)> WithinBudgets(List<ServiceDnatRules> all,
        NodeBudgets budgets, LoadBalancerPorts ports, List<NetworkWarning<Service>> problems)
    {
        var withPorts = new List<ServiceDnatRules>();
        var claims = all.ConvertAll(one => BudgetClaim.Of(one.Service.Metadata, one.Service.Spec.Ports.Length));
        foreach (var (one, grant) in all.Zip(budgets.LoadBalancerPorts.Allocate(claims)))
        {
            one.LimitPorts((int)grant.Amount, (protocol, port) => ports.IsOwner(NameOf(one.Service), protocol, port));
            if (grant.Amount > 0) withPorts.Add(one);
            if (grant.Shortage is null) continue;
            var effect = grant.Amount == 0 ? "it is not exposed" : $"only {grant.Amount} are open";
            problems.Add(new(one.Service, $"the Service {grant.Shortage}, so {effect}; remove ports"));
        }

        var wanted = new List<(Service, List<DnatRule>)>();
        claims = withPorts.ConvertAll(one => one.Claim);
        foreach (var (one, grant) in withPorts.Zip(budgets.LoadBalancerRules.Allocate(claims)))
        {
            if (grant.Shortage is not null) problems.Add(new(one.Service, ServiceDnatRules.Describe(grant)));
            if (one.Build(grant.Amount) is [_, ..] rules) wanted.Add((one.Service, rules));
        }

        return wanted;
    }

    private async Task PublishAsync(Node node, List<ObjectName> exposed, CancellationToken cancellationToken)
    {
        var value = exposed.Count == 0 ? null : string.Join(',', exposed);
        var address = value is not null && network.PublishesOnLoopback ? $"{Address}" : null;
        var published = node.Metadata.Annotations;
        if (value == published?.GetValueOrDefault(ExposedStatus.NodeAnnotation)
            && address == published?.GetValueOrDefault(ExposedStatus.AddressAnnotation)) return;
        var annotations = new JsonObject
        {
            [ExposedStatus.NodeAnnotation] = value,
            [ExposedStatus.AddressAnnotation] = address,
        };
        var patch = new JsonObject { ["metadata"] = new JsonObject { ["annotations"] = annotations } };
        await client.MergePatchAsync(_node, patch, cancellationToken);
    }
}
