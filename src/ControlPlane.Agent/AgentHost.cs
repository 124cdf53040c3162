using System.Collections.Immutable;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Streams;
using ControlPlane.Agent.Transfers;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Informers;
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
    private readonly AgentComponents _components;
    private readonly AgentParts _parts;
    private readonly PodRunner _runner;
    private readonly ImmutableHashSet<string> _nodeNames;
    private readonly NodeStatusUpdater _nodeStatus;
    private readonly Informer _pods;
    private readonly NodeFence _fence;

    /// <summary>Creates the agent. Nothing runs until <see cref="StartAsync"/> is called.</summary>
    public AgentHost(AgentOptions options)
    {
        _options = options;
        Directory.CreateDirectory(options.DataDirectory);
        _tasks = new(options.Logger, options.Time);
        _components = new(_tasks);
        var deadlines = _components.Add(new DeadlineQueue(options.Time, options.Logger));
        var name = options.NodeName ?? HostInspector.NodeName();
        var address = options.NodeAddress?.ToString() ?? HostInspector.Address();
        var hostAddress = HostAddress.Of(options.DataDirectory, address, options.NodeAddress);
        _fence = new NodeFence(options.Client, hostAddress, options.Time);
        _parts = options.Runtime == AgentRuntime.Simulated
            ? SimulatedAgentBuilder.Build(options, _components, deadlines, name, address)
            : new HostAgentBuilder(options, _components, _tasks, name, _fence).Build(deadlines);
        _runner = _parts.Runner;
        _nodeNames = [.. _parts.Nodes.Select(node => node.Name)];
        _pods = CreatePodInformer();

        // After the builder's components, because the node's first status must list the volumes that are mounted.
        _nodeStatus = _components.Add(CreateNodeStatusUpdater());

        // After the updater, to which they deliver heartbeat acknowledgments until they are disposed.
        _components.Add(CreateStreams());
        _components.Add(new VolumeManager(options.Client, _nodeNames, _parts.Volumes, _parts.Journal, _tasks,
            options.Time, options.Random, options.Logger));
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

    /// <summary>
    /// Completes with the reason if an agent on another host has the node. The caller must then dispose this one, and
    /// stop its pods with <see cref="AgentCleanup"/>, which reports nothing to the API.
    /// </summary>
    public Task<string> WhenNodeLost => _fence.WhenLost;

    /// <summary>The number of pods that the agent tracks, including finished ones.</summary>
    public int PodCount => _runner.Count;

    /// <summary>
    /// Adopts the pods found on disk, then registers the nodes and starts watching in the background. Returns
    /// immediately; the agent keeps retrying while the API is unavailable. If it fails, the agent is disposed.
    /// </summary>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        await _components.StartAsync();
        _pods.OnChange(OnPodChanged);
        _tasks.RunOnce("agent-startup", ServeAsync);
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
        if (_components.IsDisposed) return;
        if (killPods && _parts.Runtime is IHostRuntime)
        {
            try
            {
                await _components.TearDownAsync(cancellationToken);
            }
            catch (OperationCanceledException)
            {
                _options.Logger.LogWarning("stopped before all pods had terminated");
            }
        }

        await DisposeAsync();
    }

    /// <summary>
    /// Stops the pods in order, because the host shuts down, and then the agent. The pods that are not replaced restart
    /// with the next agent. Takes at most <see cref="ShutdownLimits.Total"/>.
    /// </summary>
    public async Task ShutDownAsync()
    {
        if (_components.IsDisposed) return;
        if (_parts.Runtime is IHostRuntime) await new HostShutdown(_options, _parts, _nodeStatus).RunAsync();
        await DisposeAsync();
    }

    /// <summary>Stops the agent and leaves its pods running.</summary>
    public ValueTask DisposeAsync() => _components.DisposeAsync();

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

        await _components.ServeAsync(stopping);
        _tasks.RunCritical("pod-informer", _pods.RunAsync);
        await _pods.WhenSynced(stopping);
        _components.OnPodsSynced(_pods.Cache.All().Select(pod => pod.Uid).ToHashSet());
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

    private Informer CreatePodInformer()
    {
        // One watch serves all nodes: an agent with many simulated nodes watches every bound pod and filters locally.
        var fieldSelector = _parts.Nodes is [var only] ? $"spec.nodeName={only.Name}" : "spec.nodeName!=";
        var query = new ListQuery(FieldSelector: fieldSelector);
        var logger = _options.Logger;
        return new(_options.Client, Pod.Resource, query, indexes: [], time: _options.Time, chance: _options.Random)
        {
            KeepsNamesOnly = true,
            OnInterrupted = interruption => logger.LogWarning(
                "pod watch interrupted: {Reason}; retrying, pods keep running", interruption.Message),
            OnHandlerFailed = (change, error) =>
            {
                logger.LogError(error, "failed to sync pod {Pod}; skipping it until it changes", change.Name);
                if (change.New is { } pod) _parts.Journal.SyncFailed(pod, error);
            },
        };
    }

    private NodeStatusUpdater CreateNodeStatusUpdater()
    {
        var settings = new NodeStatusUpdaterOptions(AgentId.ReadOrCreate(_options.DataDirectory),
            _options.NodeGracePeriod, _options.NodeStatusInterval, _options.Logger, _options.Random)
        {
            Fence = _options.Runtime == AgentRuntime.Simulated ? null : _fence,
        };
        return new(_options.Client, _options.Time, settings, _parts.Nodes, _parts.Pressure, _components.OnNodeChanged);
    }

    private AgentStreams CreateStreams()
    {
        var time = _options.Time;
        var logs = new LogHandler(_runner, _parts.Runtime, _parts.History, time);
        VolumeTransfers? transfers = null;
        if (_parts is { Volumes: { } volumes, Runtime: IHostRuntime runtime })
        {
            StagingArea.CleanUp(volumes.Root);
            var writers = new VolumeWriters(_runner, runtime, time);
            transfers = new VolumeTransfers(volumes, _parts.Results!, writers, _options.Client, time);
        }

        var sessions = new SessionHandler(_runner, (_parts.Runtime as IHostRuntime)?.Access, time, transfers);
        List<string> nodes = [.. _parts.Nodes.Select(node => node.Name)];
        return new(CreateStreamSettings(_options), nodes, logs, sessions, _parts.Meter, _nodeStatus.SetGracePeriod);
    }

    private StreamSettings CreateStreamSettings(AgentOptions options) => new()
    {
        Client = options.Client,
        Instance = _fence.Instance,
        Servers = _parts.Servers,
        WhenRegistered = _nodeStatus.WhenRegistered,
        OnHeartbeatAck = (Action<BeatAnswer>)_nodeStatus.OnHeartbeatAck + options.PollInterval.OnHeartbeatAck,
        DiscoveryInterval = options.PollInterval,
        ConnectAsync = options.ConnectStreamAsync,
        Status = new(options.DataDirectory, options.Client, options.Time)
        {
            Volumes = () => _parts.ExternalVolumes?.Usage(),
            Gpus = () => _parts.Gpus?.Statuses,
            Network = _parts.Network,
            Disk = _parts.Disk,
        },
        Time = options.Time,
        Random = options.Random,
        Logger = options.Logger,
    };
}
