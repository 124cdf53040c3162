using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>An administrator who cordons one node at a time, usually drains it, and later uncordons it.</summary>
internal sealed class NodeDrainer(
    IResourceClient api, TenantClient client, Func<ResourceKey, Task> evict, SimulatedTime time, SeededRandom random)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(5);

    public Task WorkAsync(TimeSpan end, IReadOnlyList<SimulatedHost> hosts) =>
        client.RepeatAsync(end, pauseSecondsMax: 60, () => MaintainAsync(random.Pick(hosts).NodeName));

    private async Task MaintainAsync(string node)
    {
        await client.PatchAsync(Node.Resource, node, "{'spec':{'unschedulable':true}}");
        var drains = random.NextBool(0.8);
        for (var round = random.Between(1, 16); round > 0; round--)
        {
            if (drains) await EvictAllAsync(node);
            await time.PauseAsync(RetryInterval, default);
        }

        await client.PatchAsync(Node.Resource, node, "{'spec':{'unschedulable':null}}");
    }

    private async Task EvictAllAsync(string node)
    {
        foreach (var pod in await api.ListAsync<Pod>(new(null, null, $"spec.nodeName={node}"), default))
        {
            if (!pod.IsAlive || pod.Metadata.ControllerRef?.Kind == "DaemonSet") continue;
            try
            {
                await evict(pod.ToKey());
            }
            catch (ApiException rejection) when (rejection.Status.Code is 404 or 409 or 429)
            {
                // The pod is gone, or its disruption budget makes it wait for the next round.
            }
        }
    }
}
