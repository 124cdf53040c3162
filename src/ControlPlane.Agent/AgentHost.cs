using System.Collections.Immutable;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Streams;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Informers;
using ControlPlane.Platform;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent;

/// <summary>
/// The equivalent of the kubelet: registers one host, or many simulated nodes, with the cluster and runs the pods bound
/// to them. It only makes outbound connections. Pods keep running while the API is unavailable and while the agent
/// restarts.
/// </summary>
public sealed class AgentHost : IAsyncDisposable
{
    private readonly AgentOptions _options;
    private readonly TaskSupervisor _tasks;
    private readonly DeadlineQueue _deadlines;
    private readonly AgentParts _parts;
    private readonly PodRunner _runner;
    private readonly ImmutableHashSet<string> _nodeNames;
    private readonly NodeStatusUpdater _nodeStatus;
    private readonly Informer _pods;
    private readonly VolumeManager _volumes;
    private readonly AgentStreams _streams;
    private bool _isDisposed;

    /// <summary>Creates the agent. Nothing runs until <see cref="StartAsync"/> is called.</summary>
    public AgentHost(AgentOptions options)
    {
        _options = options;
        Directory.CreateDirectory(options.DataDirectory);
        _tasks = new(options.Logger, options.Time);
        _deadlines = new(options.Time, options.Logger);
        var name = options.NodeName ?? HostInspector.NodeName();
        var address = options.NodeAddress?.ToString() ?? HostInspector.Address();
        _parts = options.Runtime == AgentRuntime.Simulated
            ? SimulatedAgentBuilder.Build(options, _deadlines, name, address)
            : new HostAgentBuilder(options, _tasks).Build(_deadlines, name, address);
        _runner = _parts.Runner;
        var nodes = _parts.Nodes;
        _nodeNames = [.. nodes.Select(node => node.Name)];
        _nodeStatus = new(options.Client, options.Time,
            new NodeStatusUpdaterOptions(AgentId.ReadOrCreate(options.DataDirectory), options.NodeGracePeriod,
                options.NodeStatusInterval,
                options.Logger, options.Random), nodes, _parts.Pressure, _parts.OnNodeChanged);

        // One watch serves all nodes: an agent with many simulated nodes watches every bound pod and filters locally.
        var fieldSelector = nodes.Length == 1 ? $"spec.nodeName={nodes[0].Name}" : "spec.nodeName!=";
        _pods = new(
            options.Client, Pod.Resource, new ListQuery(FieldSelector: fieldSelector), indexes: [],
                time: options.Time,
            chance: options.Random)
        {
            KeepsNamesOnly = true,
            OnInterrupted = interruption => options.Logger.LogWarning(
                "pod watch interrupted: {Reason}; retrying, pods keep running", interruption.Message),
            OnHandlerFailed = (change, error) =>
            {
                options.Logger.LogError(error, "failed to sync pod {Pod}; skipping it until it changes", change.Name);
                if (change.New is { } pod) _parts.Journal.SyncFailed(pod, error);
            },
        };
        _volumes = new(
            options.Client, _nodeNames, _parts.Volumes, _parts.Journal, options.Time, options.Random, options.Logger);
        _streams = new(CreateStreamSettings(options), [.. nodes.Select(node => node.Name)],
            new LogHandler(_runner, _parts.Runtime, options.Time),
            new SessionHandler(_runner, (_parts.Runtime as IHostRuntime)?.Access, options.Time,
                _parts.Volumes is null ? null : new(_parts.Volumes, options.Client, options.Time)),
            _parts.Meter, _nodeStatus.SetGracePeriod);
    }

    /// <summary>The names of the nodes that this agent manages.</summary>
    public IReadOnlyCollection<string> NodeNames => _nodeNames;

    /// <summary>
    /// Completes when all nodes are registered. Fails with <see cref="NodeNameTakenException"/> if another live agent
    /// owns one of them.
    /// </summary>
    public Task WhenRegistered => _nodeStatus.WhenRegistered;

    /// <summary>Faults if the agent cannot go on, in which case the process must exit.</summary>
    public Task WhenFailed => _tasks.WhenFailed;

    /// <summary>The number of pods that the agent tracks, including finished ones.</summary>
    public int PodCount => _runner.Count;

    /// <summary>
    /// Adopts the pods found on disk, then registers the nodes and starts watching in the background. Returns
    /// immediately; the agent keeps retrying while the API is unavailable.
    /// </summary>
    public Task StartAsync(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        _parts.Servers.Load();
        _parts.Start?.Invoke();
        _pods.OnChange(OnPodChanged);
        _nodeStatus.Start();
        _tasks.RunOnce("agent-startup", ServeAsync);
        return Task.CompletedTask;
    }

    /// <summary>Stops the agent.</summary>
    /// <param name="killPods">
    /// If true, terminates pods gracefully first; the next agent on this data directory restarts them. If false, they
    /// keep running for the next agent to adopt. Ignored for simulated pods.
    /// </param>
    /// <param name="cancellationToken">
    /// Cancels the wait for pods and the API. Pods that have not exited keep running.
    /// </param>
    public async Task StopAsync(bool killPods, CancellationToken cancellationToken)
    {
        if (_isDisposed) return;
        if (killPods && _parts.Runtime is IHostRuntime runtime)
        {
            try
            {
                await _runner.StopAllAsync(cancellationToken);
                runtime.ReleaseAll();
                _parts.ExternalVolumes?.UnmountAll();
                _parts.Release?.Invoke();
            }
            catch (OperationCanceledException)
            {
                _options.Logger.LogWarning("stopped before all pods had terminated");
            }
        }

        await DisposeAsync();
    }

    /// <summary>Stops the agent and leaves its pods running.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_isDisposed) return;
        _isDisposed = true;
        await _tasks.DisposeAsync();
        await _streams.DisposeAsync();
        await _nodeStatus.DisposeAsync();
        foreach (var part in _parts.Owned) await part.DisposeAsync();
        _deadlines.Dispose();
    }

    private async Task ServeAsync(CancellationToken stopping)
    {
        try
        {
            // Wait until the node is ours. Otherwise two agents with the same node name would both run its pods and
            // serve their logs.
            await _nodeStatus.WhenAccepted.WaitAsync(stopping);
        }
        catch (NodeNameTakenException)
        {
            // WhenRegistered reports it.
            return;
        }

        _streams.Start();
        if (_parts.Network is { } network) await network.ReadRangesAsync(stopping);
        _tasks.RunCritical("pod-informer", _pods.RunAsync);
        _volumes.Start(_tasks);
        _parts.Serve?.Invoke();
        _parts.Network?.Start(_tasks);
        await _pods.WhenSynced(stopping);
        _parts.Recovered?.Confirm(_pods.Cache.All().Select(pod => pod.Uid).ToHashSet());
        _parts.ExternalVolumes?.OnPodsSynced();
    }

    private void OnPodChanged(CacheChange change)
    {
        // Compare UIDs: a deleted pod may have been recreated under the same name.
        if (change.Old is { } old && old.Uid != change.New?.Uid) _runner.ObserveGone(old.Uid);
        if (change.New is not { } latest) return;
        var pod = latest.As<Pod>();
        if (pod.Spec.NodeName is not { } node || !_nodeNames.Contains(node)) return;

        // Skip pods that finished before this agent started, unless their deletion has to be confirmed.
        if (pod.IsFinished && !pod.Metadata.IsBeingDeleted && _runner.Find(pod.Metadata.Uid) is null) return;
        _runner.Observe(_parts.Trim(pod));
    }

    private StreamSettings CreateStreamSettings(AgentOptions options) => new()
    {
        Client = options.Client,
        Servers = _parts.Servers,
        WhenRegistered = _nodeStatus.WhenRegistered,
        OnHeartbeatAck = (Action<BeatAnswer>)_nodeStatus.OnHeartbeatAck + options.PollInterval.OnHeartbeatAck,
        DiscoveryInterval = options.PollInterval,
        ConnectAsync = options.ConnectStreamAsync,
        Status = new(options.DataDirectory, options.Client, options.Time)
        {
            Volumes = () => _parts.ExternalVolumes?.Usage(),
        },
        Time = options.Time,
        Random = options.Random,
        Logger = options.Logger,
    };
}
