using System.Text.Json.Nodes;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Policies;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Agent.Networking.Tunnel;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client.Events;
using ControlPlane.Client.Informers;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking;

/// <summary>
/// Keeps the host's nftables rules, DNS records and routes in sync with Services and nodes. It starts when the first
/// pod uses cluster networking, so an agent without such pods leaves the host untouched.
/// </summary>
internal sealed class NetworkController(
    IResourceClient client, HostNetworking network, TaskSupervisor tasks, TimeProvider time, Random random,
    ILogger logger) : IAgentComponent
{
    // Debounces updates, since a rollout changes a Service's endpoints one by one.
    private static readonly TimeSpan DebounceInterval = TimeSpan.FromMilliseconds(50);

    // Rules are missing for up to this long after a firewall is reloaded. A check costs some netlink queries.
    private static readonly TimeSpan RepairInterval = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan RangesTimeout = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(5);

    private readonly EventRecorder _events = new(client, time, logger, network.NodeName);
    private readonly Dictionary<string, string> _repairErrors = [];
    private volatile Node? _node;

    // The pod CIDRs that were outside the cluster's ranges when those were last read.
    private HashSet<string?> _foreignRanges = [];

    public void Start()
    {
        tasks.Run("firewall-sync", RepairLoopAsync);
        tasks.Run("tunnel-senders", async stopping =>
        {
            await network.WhenRouted.WaitAsync(stopping);
            using var timer = new PeriodicTimer(RepairInterval, time);
            while (await timer.WaitForNextTickAsync(stopping)) await network.Senders.CheckAsync(stopping);
        });
    }

    public void OnNodeChanged(Node node) => _node = node;

    /// <summary>Reads the address ranges, which new pods need, and then starts the sync loops.</summary>
    public async Task ServeAsync(CancellationToken stopping)
    {
        await ReadRangesAsync(stopping);
        StartLoops();
    }

    /// <returns>False if the request failed, in which case the last known ranges stay in effect.</returns>
    private async Task<bool> ReadRangesAsync(CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(RangesTimeout, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            var map = await client.GetAsync(
                new(ConfigMap.Resource, ClusterRanges.ConfigMapNamespace, ClusterRanges.ConfigMapName), linked.Token);
            network.SetCluster(ClusterRanges.Read(map.ToDocument()["data"] as JsonObject));
            return true;
        }
        catch (ApiException absent) when (absent.IsNotFound)
        {
            // The cluster uses the default ranges.
            return true;
        }
        catch (Exception failure) when (failure is ApiException or HttpRequestException or IOException
            or FormatException or OperationCanceledException)
        {
            if (!cancellationToken.IsCancellationRequested)
            {
                logger.LogWarning("cannot read the cluster's address ranges: {Reason}", failure.Message);
            }

            return false;
        }
    }

    // When the loops stop, rules and routes stay for the pods that keep running.
    private void StartLoops()
    {
        NetworkWarnings WarningsOf(string component) => new(_events, component, network.NodeName);
        tasks.Run("network-events", _events.RunAsync);
        tasks.Run("peer-monitor", async stopping =>
        {
            await network.WhenUsed.WaitAsync(stopping);
            await network.NewPeerMonitor().RunAsync(stopping);
        });
        tasks.Run("load-balancers",
            new LoadBalancerController(client, network, WarningsOf("load-balancer"), time, logger).RunAsync);
        tasks.Run("network-policies", new PolicyWatcher(
            client, network.Policies, WarningsOf("network-policy"), time, logger).RunAsync);
        tasks.Run("service-rules", stopping => SyncLoopAsync(
            network.WhenUsed, group => WatchServices(group, WarningsOf("service-proxy")), "services", stopping));
        tasks.Run("node-routes", stopping => SyncLoopAsync(network.WhenRouted, group =>
        {
            var nodes = group.Watch(CompactQuery.Nodes);
            var settings = group.WatchSettings();
            return ([nodes, settings], () => SetNodesAsync(nodes.Views<Node>(), settings.Settings(), stopping));
        }, "pods on other nodes", stopping));
    }

    private (Informer[], Func<Task>) WatchServices(InformerGroup group, NetworkWarnings warnings)
    {
        var services = group.Watch(CompactQuery.Services);
        var slices = group.Watch(CompactQuery.EndpointSlices);
        var configMap = group.WatchSettings();
        return ([services, slices, configMap], Apply);

        Task Apply()
        {
            var settings = configMap.Settings();
            network.Budgets.Apply(settings);

            // Without the built-in load balancer, another one sends its traffic to the node ports.
            var confinesNodePorts = settings.IsEnabled(ClusterFeature.LoadBalancer);
            warnings.Report(network.SetServices(services.Views<Service>(), slices.Views<EndpointSlice>(),
                confinesNodePorts,
                (service, error) => logger.LogError(error, "service {Namespace}/{Name} gets no DNAT rules",
                    service.Metadata.Namespace, service.Metadata.Name)));
            return Task.CompletedTask;
        }
    }

    // A range added to the cluster matters only once a node's pod CIDR is allocated from it.
    private async Task SetNodesAsync(List<Node> nodes, ClusterSettings settings, CancellationToken cancellationToken)
    {
        var foreign = nodes.Select(node => node.Spec.PodCIDR)
            .Where(text => text is not null && !network.Cluster.IsNodeRange(text)).ToHashSet();
        while (!foreign.IsSubsetOf(_foreignRanges) && !await ReadRangesAsync(cancellationToken))
        {
            await Task.Delay(RangesTimeout, time, cancellationToken);
        }

        _foreignRanges = foreign;

        // Deleting the ConfigMap does not end the encryption.
        network.SetNodes(nodes, settings.Exists ? settings.EncryptsPodTraffic : null);
        var own = nodes.Find(node => node.Metadata.Name == network.NodeName);
        if (own is null || WireGuardLink.KeyOf(own) == network.PublicKey) return;
        var annotations = new JsonObject { [PodEncryption.KeyAnnotation] = network.PublicKey };
        var patch = new JsonObject { ["metadata"] = new JsonObject { ["annotations"] = annotations } };
        await client.MergePatchAsync(new(Node.Resource, null, network.NodeName), patch, cancellationToken);
    }

    /// <param name="watch">
    /// Starts the informers. Returns those that must sync first, and the function that applies their state.
    /// </param>
    private async Task SyncLoopAsync(Task needed, Func<InformerGroup, (Informer[], Func<Task>)> watch, string subject,
        CancellationToken cancellationToken)
    {
        await using var group = new InformerGroup(client, time, random);
        await needed.WaitAsync(cancellationToken);
        var (required, apply) = watch(group);
        foreach (var informer in required) await informer.WhenSynced(cancellationToken);
        group.Signal();
        for (var isApplied = true; ;)
        {
            await group.WaitAsync(isApplied ? null : RetryInterval, cancellationToken);
            isApplied = await TryApplyAsync(apply, subject);
            await Task.Delay(DebounceInterval, time, cancellationToken);
        }
    }

    private async Task RepairLoopAsync(CancellationToken cancellationToken)
    {
        await network.WhenRouted.WaitAsync(cancellationToken);
        network.SyncFirewall();
        using var timer = new PeriodicTimer(RepairInterval, time);
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            foreach (var (subject, repair) in network.Repairs) Repair(subject, repair);
            network.SyncFirewall();
        }
    }

    private void Repair(string subject, Func<bool> repair)
    {
        try
        {
            if (!repair()) return;
            _repairErrors.Remove(subject);
            var message = $"restored {subject} after another tool's change, such as a reload of the firewall";
            logger.LogWarning("{Message}", message);
            if (_node is not { } node) return;
            _events.Record("pod-network", Plan.EventOnCreate(node, "Warning", "NetworkRestored", message));
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            if (_repairErrors.GetValueOrDefault(subject) == failure.Message) return;
            _repairErrors[subject] = failure.Message;
            logger.LogWarning("cannot restore {Subject}: {Reason}; retrying", subject, failure.Message);
        }
    }

    /// <returns>False if a retry can help.</returns>
    private async Task<bool> TryApplyAsync(Func<Task> apply, string subject)
    {
        try
        {
            await apply();
            return true;
        }
        catch (IOException rejection)
        {
            logger.LogWarning("{Goal} cannot be reached from this node: {Reason}", subject, rejection.Message);
            return rejection is NetlinkException { IsPermanent: true };
        }
        catch (Exception error) when (!tasks.Stopping.IsCancellationRequested)
        {
            logger.LogError(error, "failed to update the rules for {Goal}; retrying", subject);
            return false;
        }
    }
}
