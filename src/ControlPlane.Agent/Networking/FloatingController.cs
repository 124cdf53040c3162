using System.Text.Json.Nodes;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Networking.Floating;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client.Informers;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking;

/// <summary>
/// Makes an ingress node a candidate for the cluster's floating address, and reports its state on the Node (ADR 224).
/// Until the API responds, the cached plan applies.
/// </summary>
internal sealed class FloatingController(
    IResourceClient client, HostNetworking network, string data, Func<bool> isShuttingDown, TaskSupervisor tasks,
    TimeProvider time, ILogger logger) : IAgentComponent
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(5);
    private static readonly ListQuery ApiSlices = new("default", "kubernetes.io/service-name=kubernetes");

    private readonly FloatingCandidate _candidate = new(new Keepalived(data), network, isShuttingDown, time);
    private readonly ResourceKey _node = new(Node.Resource, null, network.NodeName);
    private readonly TaskCompletionSource _labeled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _planned = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile FloatingPlan? _plan;
    private volatile FloatingReport? _report;

    public void Start()
    {
        _plan = network.Cache.Floating;
        if (_plan is not null) _planned.TrySetResult();
        tasks.Run("floating-address", HoldAsync);
    }

    public void OnNodeChanged(Node node)
    {
        if (FloatingAddress.IsCandidate(node)) _labeled.TrySetResult();
    }

    public Task ServeAsync(CancellationToken stopping)
    {
        tasks.Run("floating-address-watch", WatchAsync);
        return Task.CompletedTask;
    }

    public Task TearDownAsync(CancellationToken cancellationToken)
    {
        _candidate.Close();
        return Task.CompletedTask;
    }

    private async Task HoldAsync(CancellationToken cancellationToken)
    {
        await _planned.Task.WaitAsync(cancellationToken);
        while (true)
        {
            var report = await _candidate.SyncAsync(_plan, cancellationToken);
            if (report != _report)
            {
                var level = report?.Error is null ? LogLevel.Information : LogLevel.Warning;
                logger.Log(level, "floating address: {State}", report?.ToString() ?? "none");
            }

            _report = report;
            await time.WaitForRoundAsync(report?.Error is null ? Interval : RetryInterval, cancellationToken);
        }
    }

    // A node needs no watch until it has a tunnel or the label, and only one until the cluster has an address.
    private async Task WatchAsync(CancellationToken cancellationToken)
    {
        await Task.WhenAny(network.WhenRouted, _labeled.Task, _planned.Task).WaitAsync(cancellationToken);
        await using var group = new InformerGroup(client, time);
        var switches = group.WatchSettings();
        var wasCandidate = _planned.Task.IsCompleted || new Keepalived(data).Exists;
        while (!wasCandidate && Setting() is null) await group.WaitAsync(null, cancellationToken);
        var nodes = group.Watch(_node);
        var slices = group.Watch(EndpointSlice.Resource, ApiSlices);
        await group.WhenSynced(cancellationToken);
        while (true)
        {
            var node = nodes.Views<Node>().FirstOrDefault();
            var plan = node is not null && FloatingAddress.IsCandidate(node) && Setting() is { } address
                ? FloatingPlan.Of(address, node, network.NodeAddress, slices.Views<EndpointSlice>()) : null;
            if (plan != _plan) network.Cache.Floating = _plan = plan;
            if (plan is not null || wasCandidate) _planned.TrySetResult();

            // Before the first round, the report of the previous agent stands.
            var isPending = plan is not null && _report is null;
            if (node is not null && !isPending) await PublishAsync(node, cancellationToken);
            await group.WaitAsync(_planned.Task.IsCompleted ? Interval : null, cancellationToken);
        }

        string? Setting() => switches.Settings().FloatingAddress;
    }

    private async Task PublishAsync(Node node, CancellationToken cancellationToken)
    {
        var value = _report?.ToString();
        if (value == node.Metadata.Annotations?.GetValueOrDefault(FloatingReport.Annotation)) return;
        var annotations = new JsonObject { [FloatingReport.Annotation] = value };
        var patch = new JsonObject { ["metadata"] = new JsonObject { ["annotations"] = annotations } };
        try
        {
            await client.MergePatchAsync(_node, patch, cancellationToken);
        }
        catch (Exception failure) when (failure is ApiException or IOException or HttpRequestException)
        {
            logger.LogWarning("cannot report the state of the floating address: {Reason}; retrying", failure.Message);
            await Task.Delay(RetryInterval, time, cancellationToken);
        }
    }
}
