using System.Threading.Channels;
using ControlPlane.Api.Clients;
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

    /// <summary>Runs until the token is cancelled.</summary>
    public Task RunAsync(CancellationToken cancellationToken)
    {
        var services = Inform(Service.Resource, ListQuery.All);
        var slices = Inform(EndpointSlice.Resource, ListQuery.All);
        var nodes = Inform(Node.Resource, new(LabelSelector: $"{Node.SimulatedLabel}!=true"));
        void SetServices() => network.SetServices(All<Service>(services), All<EndpointSlice>(slices));
        return Task.WhenAll(
            KeepFirewallOpenAsync(cancellationToken),
            FollowAsync([services, slices], SetServices, "services", cancellationToken),
            FollowAsync([nodes], () => network.SetNodes(All<Node>(nodes)), "pods of other nodes", cancellationToken));
    }

    private static List<T> All<T>(Informer informer) where T : class, IResource<T> =>
        [.. informer.Cache.All().Select(item => item.As<T>())];

    private Informer Inform(ResourceDescriptor resource, ListQuery query) =>
        new(client, resource, query, indexes: [], time: time, chance: chance);

    private async Task FollowAsync(Informer[] informers, Action apply, string goal, CancellationToken cancellationToken)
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
                Apply(apply, goal);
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

    private void Apply(Action apply, string goal)
    {
        try
        {
            apply();
        }
        catch (NetlinkException refusal)
        {
            logger.LogWarning("{Goal} cannot be reached from this machine: {Reason}", goal, refusal.Message);
        }
    }
}
