using System.Text.Json.Nodes;
using System.Threading.Channels;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Resources;
using ControlPlane.Client.Informers;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networks;

/// <summary>Keeps the machine's rules, names and routes as the API has services and nodes. It begins with the first pod
/// that has a network: an agent that runs none leaves the machine as it is.</summary>
internal sealed class NetworkWatch(
    IResourceClient client, MachineNetwork network, TimeProvider time, Random chance, ILogger logger)
{
    // A rollout changes the pods behind a service one after the other.
    private static readonly TimeSpan GatherTime = TimeSpan.FromMilliseconds(50);

    // Pods are cut off this long after a firewall was turned on. A look is a few questions to the kernel.
    private static readonly TimeSpan FirewallInterval = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan RangesTimeout = TimeSpan.FromSeconds(5);

    // The podCIDRs outside the cluster's ranges, as of the last time those were read.
    private HashSet<string?> _foreignRanges = [];

    /// <summary>Reads the cluster's address ranges. Call before the first pod of the API starts.</summary>
    /// <returns>False: no server responded, and the last known ranges stay.</returns>
    public async Task<bool> ReadRangesAsync(CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(RangesTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            var map = await client.GetAsync(
                new(ConfigMap.Resource, ClusterRanges.ConfigMapNamespace, ClusterRanges.ConfigMapName), either.Token);
            network.SetCluster(ClusterRanges.Read(map.ToDocument()["data"] as JsonObject));
            return true;
        }
        catch (ApiException absent) when (absent.Status.Code is 404 or 403)
        {
            // The cluster has the default ranges. A server of an earlier release denies the request.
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

    /// <summary>Runs until the token is cancelled.</summary>
    public Task RunAsync(CancellationToken cancellationToken)
    {
        var services = Inform(Service.Resource, ListQuery.All);
        var slices = Inform(EndpointSlice.Resource, ListQuery.All);
        var nodes = Inform(Node.Resource, new(LabelSelector: $"{Node.SimulatedLabel}!=true"));
        Task SetServicesAsync()
        {
            network.SetServices(All<Service>(services), All<EndpointSlice>(slices),
            (service, error) => logger.LogError(error, "service {Namespace}/{Name} gets no forwarding rules",
                service.Metadata.Namespace, service.Metadata.Name));
            return Task.CompletedTask;
        }

        return Task.WhenAll(
            KeepFirewallOpenAsync(cancellationToken),
            FollowAsync([services, slices], SetServicesAsync, "services", cancellationToken),
            FollowAsync([nodes], () => SetNodesAsync(All<Node>(nodes), cancellationToken), "pods of other nodes",
                cancellationToken));
    }

    // A range that was added to the cluster matters only once a node has a part of it.
    private async Task SetNodesAsync(List<Node> nodes, CancellationToken cancellationToken)
    {
        var foreign = nodes.Select(node => node.Spec.PodCIDR)
            .Where(text => text is not null && !network.Cluster.IsNodeRange(text)).ToHashSet();
        while (!foreign.IsSubsetOf(_foreignRanges) && !await ReadRangesAsync(cancellationToken))
        {
            await Task.Delay(RangesTimeout, time, cancellationToken);
        }

        _foreignRanges = foreign;
        network.SetNodes(nodes);
    }

    private static List<T> All<T>(Informer informer) where T : class, IResource<T> =>
        [.. informer.Cache.All().Select(item => item.As<T>())];

    private Informer Inform(ResourceDescriptor resource, ListQuery query) =>
        new(client, resource, query, indexes: [], time: time, chance: chance);

    private async Task FollowAsync(
        Informer[] informers, Func<Task> apply, string goal, CancellationToken cancellationToken)
    {
        // One signal is enough: a look takes in everything.
        var changes = Channel.CreateBounded<bool>(
            new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
        foreach (var informer in informers) informer.OnChange(_ => changes.Writer.TryWrite(true));
        var watching = Task.CompletedTask;
        try
        {
            await network.WhenUsed.WaitAsync(cancellationToken);
            watching = Task.WhenAll(informers.Select(informer => informer.RunAsync(cancellationToken)));
            foreach (var informer in informers) await informer.WhenSynced(cancellationToken);
            do
            {
                changes.Reader.TryRead(out _);
                await ApplyAsync(apply, goal);
                await Task.Delay(GatherTime, time, cancellationToken);
            }
            while (await changes.Reader.WaitToReadAsync(cancellationToken));
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The agent stops. Rules and routes stay, for pods that run on.
        }

        await watching;
    }

    private async Task KeepFirewallOpenAsync(CancellationToken cancellationToken)
    {
        try
        {
            await network.WhenUsed.WaitAsync(cancellationToken);
            using var timer = new PeriodicTimer(FirewallInterval, time);
            do
            {
                network.LookAtFirewall();
            }
            while (await timer.WaitForNextTickAsync(cancellationToken));
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The agent stops.
        }
    }

    private async Task ApplyAsync(Func<Task> apply, string goal)
    {
        try
        {
            await apply();
        }
        catch (NetlinkException refusal)
        {
            logger.LogWarning("{Goal} cannot be reached from this machine: {Reason}", goal, refusal.Message);
        }
        catch (Exception error)
        {
            logger.LogError(error, "failed to update the rules for {Goal}; retrying at the next change", goal);
        }
    }
}
