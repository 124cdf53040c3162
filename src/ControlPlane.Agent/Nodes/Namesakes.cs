using System.Text;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Nodes;

/// <summary>Keeps two living agents from speaking for one node: both would run every pod of it. A node's annotation
/// names the agent it belongs to, by an id that the agent keeps in its data folder, so an agent that comes back after a
/// crash is recognised.</summary>
internal sealed class Namesakes(IResourceClient client, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan PatienceDefault = TimeSpan.FromSeconds(40);
    private static readonly TimeSpan PatienceMax = TimeSpan.FromMinutes(5);

    private readonly SemaphoreSlim _judging = new(1, 1);
    private readonly HashSet<string> _dead = [];

    /// <summary>Completes when no other agent lives that the node belongs to.</summary>
    /// <exception cref="NodeNameTakenException">One does.</exception>
    /// <remarks>Whether the other is alive shows by its lease, which moves or does not while we look: no two machines'
    /// clocks are compared.</remarks>
    public async Task RequireNoneAsync(Node node, string agentId, CancellationToken cancellationToken)
    {
        if (node.Metadata.Annotations?.GetValueOrDefault(Node.AgentAnnotation) is not { } other || other == agentId)
        {
            return;
        }

        await _judging.WaitAsync(cancellationToken);
        try
        {
            // An agent of ten thousand simulated nodes is judged once.
            if (_dead.Contains(other)) return;
            if (await IsAliveAsync(node.Metadata.Name, cancellationToken))
            {
                throw new NodeNameTakenException(node.Metadata.Name);
            }

            _dead.Add(other);
        }
        finally
        {
            _judging.Release();
        }
    }

    private async Task<bool> IsAliveAsync(string node, CancellationToken cancellationToken)
    {
        var first = await LeaseOfAsync(node, cancellationToken);
        var patience = first?.LeaseDurationSeconds is { } seconds
            ? Saturating.Seconds(Math.Max(1, seconds))
            : PatienceDefault;
        if (patience > PatienceMax) patience = PatienceMax;
        logger.LogInformation(
            "node {Node} belongs to another agent; looking for up to {Seconds:0} s whether that one lives",
            node, patience.TotalSeconds);
        for (var end = time.GetUtcNow() + patience; time.GetUtcNow() < end;)
        {
            await TouchAsync(node, cancellationToken);
            await Task.Delay(LookInterval, time, cancellationToken);
            if ((await LeaseOfAsync(node, cancellationToken))?.RenewTime != first?.RenewTime) return true;
        }

        return false;
    }

    // In a large cluster an agent renews its lease seldom, unless the leader has seen it touched (ADR 53).
    private async Task TouchAsync(string node, CancellationToken cancellationToken)
    {
        var now = Timestamps.FormatMicro(time.GetUtcNow());
        var patch = $$$$"""{"metadata":{"annotations":{"controlplane.dev/asked-at":"{{{{now}}}}"}}}""";
        try
        {
            await client.PatchAsync(new(Lease.Resource, NodeKeeper.LeaseNamespace, node), null, PatchKind.Merge,
                Encoding.UTF8.GetBytes(patch), WriteQuery.Default, cancellationToken);
        }
        catch (ApiException refusal) when (refusal.IsNotFound)
        {
            // The leader asks for a deleted lease by itself.
            return;
        }
    }

    private async Task<LeaseSpec?> LeaseOfAsync(string node, CancellationToken cancellationToken)
    {
        try
        {
            var key = new ResourceKey(Lease.Resource, NodeKeeper.LeaseNamespace, node);
            return (await client.GetAsync(key, cancellationToken)).As<Lease>().Spec;
        }
        catch (ApiException refusal) when (refusal.IsNotFound)
        {
            return null;
        }
    }
}

/// <summary>Another agent is alive under this node's name.</summary>
public sealed class NodeNameTakenException(string node)
    : Exception($"node {node} is alive and belongs to another agent, on another machine or with another data folder. "
        + "Give this agent a name of its own with --name, or stop the other one first.");
