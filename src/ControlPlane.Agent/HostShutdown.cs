using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Views;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent;

/// <summary>
/// Stops a node's pods in order before its host shuts down (ADR 190). Every step has a timeout, and a step that fails,
/// as without a server, skips no other.
/// </summary>
internal sealed class HostShutdown(AgentOptions options, AgentParts parts, NodeStatusUpdater nodeStatus)
{
    // The priority of system-cluster-critical.
    private const int CriticalPriority = 2_000_000_000;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);
    private static readonly Taint Unreachable = new("node.kubernetes.io/unreachable", null, "NoExecute");

    private readonly PodRunner _runner = parts.Runner;
    private readonly ShutdownLimits _limits = options.ShutdownLimits;
    private readonly string _node = parts.Nodes[0].Name;

    public async Task RunAsync()
    {
        await StepAsync("withdraw the node and its pods", _limits.Request, WithdrawAsync);
        if (_runner.Actors.Any(actor => actor.Running().Any())) await Task.Delay(_limits.Propagation, options.Time);
        await StepAsync("have the stateless pods replaced", _limits.Request, DeleteReplaceableAsync);
        var byIsDaemon = _runner.Actors.ToLookup(actor => IsDaemon(actor.Pod));
        await StopAsync([.. byIsDaemon[false]], _limits.GracePeriod);

        // While the drivers still run, since a pod may serve the mount.
        if (parts.ExternalVolumes is { } volumes)
        {
            await StepAsync("unmount volumes", _limits.Cleanup, stop => Task.Run(() => volumes.TearDownAsync(stop)));
        }

        await StopAsync([.. byIsDaemon[true]], _limits.DaemonGracePeriod);
        await StepAsync("report the pods' statuses", _limits.Request, _runner.FlushAsync);
    }

    /// <summary>Returns whether a pod is deleted, so that its owner starts another on a different node. Pure.</summary>
    internal static bool IsReplaceable(Pod pod) => pod.IsAlive && pod.Metadata.ControllerRef?.Kind != "DaemonSet"
        && !pod.Spec.Tolerations.Any(one => one.Tolerates(Unreachable) && one.TolerationSeconds is null)
        && Singletons.IsStateless(KindJson.ToDocument(pod));

    // Other pods need these while they terminate: the ingress proxy, CSI drivers and log shippers.
    private static bool IsDaemon(Pod pod) =>
        pod.Metadata.ControllerRef?.Kind == "DaemonSet" || pod.Spec.Priority >= CriticalPriority;

    private static bool AcceptsPods(Node node) => node is { IsReady: true, Spec.Unschedulable: false }
        && node.Metadata.Labels?.ContainsKey(Node.SimulatedLabel) != true
        && node.Spec.Taints.All(taint => taint.Effect == "PreferNoSchedule");

    private async Task WithdrawAsync(CancellationToken cancellationToken)
    {
        // This sets the flag from which the node's status is derived.
        var withdrawal = _runner.WithdrawAllAsync(cancellationToken);
        nodeStatus.ReportNow();
        await withdrawal;
    }

    private async Task DeleteReplaceableAsync(CancellationToken cancellationToken)
    {
        var pods = _runner.Actors.Where(actor => IsReplaceable(actor.Pod)).ToList();

        // Until the node is accepted, its pods may be those of another host with the same name.
        if (pods.Count == 0 || !nodeStatus.WhenAccepted.IsCompletedSuccessfully) return;

        // Otherwise the scheduler could bind the replacements to this node.
        await Poll.UntilAsync(
            async () => await options.Client.FindAsync<Node>(null, _node, cancellationToken) is not { IsReady: true },
            PollInterval, Timeout.InfiniteTimeSpan, options.Time, cancellationToken);

        // A pod that stays returns sooner than a pending replacement, and also without a server.
        if (await HasOnlyServerAsync(cancellationToken)) return;
        var nodes = (await options.Client.ListAsync<Node>(new ListQuery(), cancellationToken)).FindAll(AcceptsPods);
        var movable = pods.Where(actor => nodes.Exists(node => NodeFit.MatchesAffinity(actor.Pod.Spec, node)));
        await Task.WhenAll(movable.Select(pod => DeleteAsync(pod, cancellationToken)));
    }

    // Replacements could then get neither their tokens nor the images of the cluster's registry.
    private async Task<bool> HasOnlyServerAsync(CancellationToken cancellationToken)
    {
        var servers = await options.Client.FindAsync<Endpoints>("default", "kubernetes", cancellationToken);
        var addresses = servers?.Subsets.SelectMany(subset => subset.Addresses).Select(address => address.Ip) ?? [];
        return addresses.Distinct().ToList() is [var only] && only == parts.Nodes[0].Address;
    }

    private async Task DeleteAsync(PodActor actor, CancellationToken cancellationToken)
    {
        var pod = actor.Pod;
        var key = new ResourceKey(Pod.Resource, pod.Metadata.Namespace, pod.Metadata.Name);
        parts.Journal.RecordEvent(pod, 0, "Normal", Node.ShutdownReason, $"Deleting the pod: node {_node} shuts down");
        await options.Client.DeleteAsync(key, new DeleteQuery(Uid: pod.Metadata.Uid), cancellationToken);

        // A pod that stopped before its watch event would stay terminating until the next boot.
        await Poll.UntilAsync(() => actor.State is { Stop: not null }, PollInterval, options.Time, cancellationToken);
    }

    private Task StopAsync(List<PodActor> actors, TimeSpan graceMax) =>
        StepAsync("stop all pods", graceMax + _limits.Cleanup, stop => _runner.ShutDownAsync(actors, graceMax, stop));

    private async Task StepAsync(string purpose, TimeSpan limit, Func<CancellationToken, Task> step)
    {
        using var timeout = new CancellationTokenSource(limit, options.Time);
        try
        {
            await step(timeout.Token).WaitAsync(timeout.Token);
        }
        catch (Exception failure) when (failure is OperationCanceledException or ApiException or IOException
            or HttpRequestException or TimeoutException or UnauthorizedAccessException)
        {
            var reason = timeout.IsCancellationRequested ? $"timed out after {limit.TotalSeconds} s" : failure.Message;
            options.Logger.LogWarning("cannot {Purpose}: {Reason}; the shutdown continues", purpose, reason);
        }
    }
}

/// <summary>The timeouts of the steps before a host shuts down.</summary>
public sealed record ShutdownLimits
{
    /// <summary>The longest grace period that a pod gets.</summary>
    public TimeSpan GracePeriod { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>The same for DaemonSets' and critical pods, which stop after the others.</summary>
    public TimeSpan DaemonGracePeriod { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The time for proxies on all nodes to notice that the pods have left their Services.</summary>
    public TimeSpan Propagation { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The timeout of each step that needs the API.</summary>
    public TimeSpan Request { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The timeout for unmounting, and of each wait for killed containers.</summary>
    public TimeSpan Cleanup { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The longest time that a shutdown takes.</summary>
    public TimeSpan Total => GracePeriod + DaemonGracePeriod + Propagation + (3 * Request) + (3 * Cleanup);
}
