using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Quantities;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Nodes;

/// <summary>
/// Prevents two live agents from managing the same node, which would run each of its pods twice. An annotation on the
/// Node holds the owning agent's ID. The ID is stored in the data directory, so an agent keeps its node after a
/// restart.
/// </summary>
internal sealed class NodeOwnership(IResourceClient client, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(40);
    private static readonly TimeSpan TimeoutMax = TimeSpan.FromMinutes(5);

    private readonly SemaphoreSlim _checking = new(1, 1);
    private readonly HashSet<string> _dead = [];

    /// <summary>Completes if no other live agent owns the node.</summary>
    /// <exception cref="NodeNameTakenException">Another agent owns it, and is alive or has volumes.</exception>
    /// <remarks>
    /// The other agent counts as alive if its Lease is renewed while this one polls it, so no clocks are compared
    /// between hosts.
    /// </remarks>
    public async Task EnsureNoLiveOwnerAsync(Node node, string agentId, CancellationToken cancellationToken)
    {
        if (node.Metadata.Annotations?.GetValueOrDefault(Node.AgentAnnotation) is not { } other || other == agentId)
        {
            return;
        }

        // Its agent may only be cut off, and this one would report the volumes as released (ADR 142).
        if (!node.IsOutOfService && node.Status.VolumesInUse is [var volume, ..])
        {
            throw new NodeNameTakenException(node.Metadata.Name, volume);
        }

        await _checking.WaitAsync(cancellationToken);
        try
        {
            // Check each agent only once, even if it owned thousands of simulated nodes.
            if (_dead.Contains(other)) return;
            if (await IsAliveAsync(node.Metadata.Name, cancellationToken))
            {
                throw new NodeNameTakenException(node.Metadata.Name);
            }

            _dead.Add(other);
        }
        finally
        {
            _checking.Release();
        }
    }

    private async Task<bool> IsAliveAsync(string node, CancellationToken cancellationToken)
    {
        var first = await LeaseOfAsync(node, cancellationToken);
        var timeout = first?.LeaseDurationSeconds is { } seconds
            ? Saturating.Seconds(Math.Max(1, seconds))
            : DefaultTimeout;
        if (timeout > TimeoutMax) timeout = TimeoutMax;
        logger.LogInformation(
            "node {Node} belongs to another agent; waiting up to {Seconds:0} s to see if that agent is alive",
            node, timeout.TotalSeconds);
        for (var end = time.GetUptime() + timeout; time.GetUptime() < end;)
        {
            await TouchAsync(node, cancellationToken);
            await Task.Delay(PollInterval, time, cancellationToken);
            if ((await LeaseOfAsync(node, cancellationToken))?.RenewTime != first?.RenewTime) return true;
        }

        return false;
    }

    // In a large cluster, an agent rarely renews its Lease unless the leader sees the Lease modified (ADR 10).
    private async Task TouchAsync(string node, CancellationToken cancellationToken)
    {
        var now = Timestamps.FormatMicro(time.GetUtcNow());
        var annotations = new JsonObject { ["controlplane.dev/asked-at"] = now };
        var patch = new JsonObject { ["metadata"] = new JsonObject { ["annotations"] = annotations } };
        var lease = new ResourceKey(Lease.Resource, NodeStatusUpdater.LeaseNamespace, node);

        // If the Lease was deleted, the leader requests a renewal anyway.
        await client.MergePatchAsync(lease, patch, cancellationToken).OrNullIfNotFound();
    }

    private async Task<LeaseSpec?> LeaseOfAsync(string node, CancellationToken cancellationToken) =>
        (await client.FindAsync<Lease>(NodeStatusUpdater.LeaseNamespace, node, cancellationToken))?.Spec;
}

/// <summary>Another live agent is using this node name.</summary>
/// <param name="volume">A volume that the other agent may have mounted, whether or not it is alive.</param>
public sealed class NodeNameTakenException(string node, string? volume = null)
    : Exception($"node {node} is in use by another agent, on another host or with another data directory. "
        + "Give this agent a different name with --name, or "
        + (volume is null ? "stop the other agent first."
            : $"power off the host that has mounted {volume}, and run: "
                + $"kubectl taint node {node} {Node.OutOfServiceTaint}=nodeshutdown:NoExecute"));
