using System.Text.Json;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Informers;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking.Policies;

/// <summary>Feeds the enforcer from the API. Watches the cluster's pods only while there is a policy.</summary>
internal sealed class PolicyWatcher(IResourceClient client, PolicyEnforcer enforcer, NetworkWarnings warnings,
    TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(2);

    // Each update reads all pods. Pausing in proportion keeps a busy cluster from using a whole core on every node.
    private const int PauseFactor = 3;

    /// <summary>Runs until canceled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await using var group = new InformerGroup(client, time);
        await enforcer.WhenNeeded.WaitAsync(cancellationToken);
        var policies = group.Watch(NetworkPolicyView.Resource);
        var namespaces = group.Watch(Namespace.Resource);
        await group.WhenSynced(cancellationToken);
        Informer? pods = null;
        while (true)
        {
            var isActive = policies.Cache.Count > 0;
            if (isActive && pods is null)
            {
                pods = group.Watch(CompactQuery.PolicyPeers,
                    change => RelevantPartOf(change.Old) != RelevantPartOf(change.New));
                await group.WhenSynced(cancellationToken);
            }
            else if (!isActive && pods is not null)
            {
                await group.StopAsync(pods);
                pods = null;
            }

            var started = time.GetTimestamp();
            var isApplied = TryApply(() => new PolicyInputs(isActive ? policies.Views<NetworkPolicyView>() : [],
                [.. (pods?.Views<Pod>() ?? []).Select(PolicyInputs.Trim).OfType<Pod>()],
                namespaces.Views<Namespace>()));
            var pause = time.GetElapsedTime(started) * PauseFactor;
            await Task.Delay(pause < RetryInterval ? pause : RetryInterval, time, cancellationToken);
            await group.WaitAsync(isApplied ? null : RetryInterval, cancellationToken);
        }
    }

    private static string RelevantPartOf(ResourceObject? pod) =>
        PolicyInputs.Trim(pod?.As<Pod>()) is { } trimmed ? JsonSerializer.Serialize(trimmed, Pod.TypeInfo) : "";

    private bool TryApply(Func<PolicyInputs> read)
    {
        try
        {
            enforcer.Set(read());
            warnings.Report(enforcer.Oversized);
            return true;
        }
        catch (Exception error)
        {
            logger.LogError(error, "failed to update the rules for NetworkPolicies; retrying");
            return false;
        }
    }
}
