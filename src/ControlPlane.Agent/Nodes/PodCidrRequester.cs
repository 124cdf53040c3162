using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Client.Events;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Nodes;

/// <summary>
/// Handles a node that got no <c>spec.podCIDR</c> because the cluster's ranges are exhausted: records an event and
/// retries until a range is freed or added.
/// </summary>
internal sealed class PodCidrRequester(IResourceClient client, TimeProvider time, ILogger logger)
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);

    /// <returns>The node, once it has a pod CIDR.</returns>
    public async Task<Node> RequestAsync(Node node, CancellationToken cancellationToken)
    {
        var key = new ResourceKey(Node.Resource, null, node.Metadata.Name);
        var recorder = new EventRecorder(client, time, logger, key.Name);
        using var recording = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using var timer = new PeriodicTimer(Interval, time);
        var writing = recorder.RunAsync(recording.Token);
        logger.LogWarning("node {Node}: {Reason}", key.Name, ClusterRanges.NoRangeMessage);
        try
        {
            while (node.Spec.PodCIDR is null)
            {
                recorder.Record("controlplane-agent", new PlanStep.Event(
                    key, node.Metadata.Uid, null, "Warning", "CIDRNotAvailable", ClusterRanges.NoRangeMessage, null));
                await timer.WaitForNextTickAsync(cancellationToken);
                node = await TouchAsync(key, cancellationToken) ?? node;
            }

            return node;
        }
        finally
        {
            await recording.CancelAsync();
            await writing;
        }
    }

    /// <summary>Sends an empty patch, since the server tries to allocate on any write to the node.</summary>
    /// <returns>Null if the write failed. The next round retries it.</returns>
    private async Task<Node?> TouchAsync(ResourceKey key, CancellationToken cancellationToken)
    {
        try
        {
            return (await client.MergePatchAsync(key, patch: [], cancellationToken)).As<Node>();
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested
            && failure is ApiException or HttpRequestException or IOException or OperationCanceledException)
        {
            return null;
        }
    }
}
