using System.Collections.Immutable;
using System.Net;
using ControlPlane.Agent.Images;
using ControlPlane.Agent.Images.Registries;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Runtimes.Cri;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Agent.Runtimes.Simulation;
using ControlPlane.Agent.Streams;
using ControlPlane.Agent.Usage;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Http;
using ControlPlane.Client.Informers;
using ControlPlane.Images.Registries;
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
    private readonly ImmutableArray<NodeIdentity> _nodes;
    private readonly ImmutableHashSet<string> _nodeNames;
    private readonly DeadlineQueue _deadlines;
    private readonly IContainerRuntime _runtime;

    // The same object as _runtime, or null if the runtime is simulated.
    private readonly IHostRuntime? _hostRuntime;
    private readonly StatusWriter _status;
    private readonly IPodEventRecorder _journal;
    private readonly ProbeRunner? _probes;
    private readonly PodRunner _runner;
    private readonly NodeStatusUpdater _nodeStatus;
    private readonly Informer _pods;
    private readonly AgentStreams _streams;
    private readonly IUsageMeter _meter;
    private readonly VolumeManager _volumes;
    private readonly ImageCollector? _collector;
    private readonly EvictionManager? _evictions;
    private readonly StorageLimitMonitor? _storageLimits;
    private readonly VolumeRefresher? _refresher;
    private readonly NetworkController? _networkController;
    private readonly PodTrimmer _trimmer = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly RecoveredPods _recovered;
    private readonly KnownServers _servers;
    private readonly ApiRelay? _relay;
    private DateTimeOffset? _registeredAt;
    private Task _watching = Task.CompletedTask;
    private bool _isDisposed;

    /// <summary>Creates the agent. Nothing runs until <see cref="StartAsync"/> is called.</summary>
    public AgentHost(AgentOptions options)
    {
        _options = options;
        Directory.CreateDirectory(options.DataDirectory);
        _nodes = Identities(options);
        _nodeNames = [.. _nodes.Select(node => node.Name)];
        var isSimulated = options.Runtime == AgentRuntime.Simulated;
        var address = _nodes[0].Address;
        _deadlines = new(options.Time, options.Logger);
        _journal = isSimulated
            ? new NullPodEventRecorder()
            : new PodEventRecorder(options.Client, options.Time, _nodes[0].Name, options.Logger);
        var network = isSimulated ? null
            : new HostNetworking(options.DataDirectory, IPAddress.Parse(address), _nodes[0].Name, _journal,
                options.Time);
        string CacheOf(Pod pod) => Path.Combine(PodDirectory.Root(options.DataDirectory), pod.Metadata.Uid, "sources");
        bool HasRun(Pod pod) => new PodDirectory(options.DataDirectory, pod.Metadata.Uid).HasRun();
        var sources = new CachingSourceReader(new ApiSourceReader(options.Client), CacheOf, options.Time)
        {
            Tokens = options.Client is HttpResourceClient http && !isSimulated
                ? new(http.Connection, CacheOf, HasRun, _journal, options.Time) : null,
        };
        _hostRuntime = network is null ? null : CreateRuntime(options, network, sources);
        _runtime = (IContainerRuntime?)_hostRuntime
            ?? new SimulatedRuntime(_deadlines, options.Time, options.SimulatedRunTime, options.SimulatedPodAddress);
        _collector = isSimulated ? null : CreateImageCollector(options);
        _status = new(options.Client,
            _deadlines, options.Time, _runtime.Scheme, address, _runtime.AddressOf,
            Math.Clamp(_nodes.Length, PodReports.CountMax, 16 * PodReports.CountMax), options.Logger, options.Random);
        _probes = _hostRuntime is null ? null
            : new(new ProcessProber(_hostRuntime.Access, options.Time, _journal), options.Time);
        var admitter = isSimulated ? null : new PodAdmitter(options.Client, _nodes[0].Name);
        _runner = new(_runtime, _status, _journal, _deadlines, options.Time, options.Logger, _probes, admitter);
        _recovered = new(_runner, _nodes[0].Name, sources.CachedVolume, options.Time, options.Logger);
        _servers = new(options.Servers, isSimulated ? null : options.DataDirectory, options.OnServersKnown);
        _relay = !isSimulated && options.Client is HttpResourceClient { Connection: var connection }
            ? new(options.DataDirectory, () => _servers.All.Prepend(connection.CurrentServer), options.Time,
                options.Logger)
            : null;
        void OnNodeChanged(Node node)
        {
            _registeredAt = node.Metadata.CreationTimestamp;
            network?.OnNodeChanged(node);
            admitter?.OnNodeChanged(node);
        }

        NodePressure Pressure() =>
            _hostRuntime is null
                ? default : NodePressure.Of(options.DataDirectory) with { Limitations = _hostRuntime.Limitations };
        _nodeStatus = new(options.Client, options.Time,
            new(AgentId(options.DataDirectory), options.NodeGracePeriod, options.NodeStatusInterval,
                options.Logger, options.Random), _nodes, Pressure, OnNodeChanged);

        // One watch serves all nodes: an agent with many simulated nodes watches every bound pod and filters locally.
        var fieldSelector = _nodes.Length == 1 ? $"spec.nodeName={_nodes[0].Name}" : "spec.nodeName!=";
        _pods = new(
            options.Client, Pod.Resource, new(FieldSelector: fieldSelector), indexes: [], time: options.Time,
            chance: options.Random)
        {
            KeepsNamesOnly = true,
            OnInterrupted = interruption => options.Logger.LogWarning(
                "pod watch interrupted: {Reason}; retrying, pods keep running", interruption.Message),
            OnHandlerFailed = (change, error) =>
            {
                options.Logger.LogError(error, "failed to sync pod {Pod}; skipping it until it changes", change.Name);
                if (change.New is { } pod) _journal.SyncFailed(pod, error);
            },
        };
        _volumes = new(options.Client, _nodeNames, isSimulated ? null : new(options.DataDirectory), _journal,
            options.Time, options.Random, options.Logger);
        _networkController = network is null ? null
            : new(options.Client, network, options.Time, options.Random, options.Logger);
        _meter = _hostRuntime is not null
            ? new ProcessMeter(_runner, _hostRuntime, _nodes[0].Name, options.Time)
            : new SimulatedMeter(_runner, _nodeNames);
        _evictions = isSimulated ? null
            : new(_runner, _meter, options.DataDirectory, options.FreeMinBytes, options.Time, options.Logger);
        var data = Path.GetFullPath(options.DataDirectory);
        _storageLimits = _hostRuntime is null ? null : new(_runner, _hostRuntime, data, options.Time, options.Logger);
        _refresher = isSimulated ? null
            : new(() => _runner.Actors, data, sources, () => GetHostInfo(_nodes[0]), _journal, options.Time);
        _streams = new(CreateStreamSettings(options), [.. _nodes.Select(node => node.Name)],
            new(_runner, _runtime, options.Time),
            new(_runner, _hostRuntime?.Access, options.Time), _meter, _nodeStatus.SetGracePeriod);
    }

    /// <summary>The names of the nodes that this agent manages.</summary>
    public IReadOnlyCollection<string> NodeNames => _nodeNames;

    /// <summary>
    /// Completes when all nodes are registered. Fails with <see cref="NodeNameTakenException"/> if another live agent
    /// owns one of them.
    /// </summary>
    public Task WhenRegistered => _nodeStatus.WhenRegistered;

    /// <summary>The number of pods that the agent tracks, including finished ones.</summary>
    public int PodCount => _runner.Count;

    /// <summary>
    /// Adopts the pods found on disk, then registers the nodes and starts watching in the background. Returns
    /// immediately; the agent keeps retrying while the API is unavailable.
    /// </summary>
    public Task StartAsync(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        _servers.Load();
        _relay?.Resume();
        _recovered.Recover(_runtime.PersistedPods());
        _pods.OnChange(OnPodChanged);
        _nodeStatus.Start();
        _watching = Task.WhenAll(_recovered.RunAsync(_options.ConfirmationTimeout, _stopping.Token), ServeAsync(),
            _collector?.RunAsync(_stopping.Token) ?? Task.CompletedTask,
            _evictions?.RunAsync(_stopping.Token) ?? Task.CompletedTask,
            _storageLimits?.RunAsync(_stopping.Token) ?? Task.CompletedTask,
            _refresher?.RunAsync(_stopping.Token) ?? Task.CompletedTask);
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
        if (killPods && _hostRuntime is not null)
        {
            try
            {
                await _runner.StopAllAsync(cancellationToken);
                _hostRuntime.ReleaseAll();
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
        await _stopping.CancelAsync();
        await _watching;
        await _streams.DisposeAsync();
        if (_meter is ProcessMeter meter) await meter.DisposeAsync();
        await _nodeStatus.DisposeAsync();
        await _runner.DisposeAsync();
        if (_probes is not null) await _probes.DisposeAsync();
        await _status.DisposeAsync();
        if (_journal is PodEventRecorder journal) await journal.DisposeAsync();
        if (_hostRuntime is not null) await _hostRuntime.DisposeAsync();
        if (_relay is not null) await _relay.DisposeAsync();
        _deadlines.Dispose();
        _stopping.Dispose();
    }

    private async Task ServeAsync()
    {
        try
        {
            // Wait until the node is ours. Otherwise two agents with the same node name would both run its pods and
            // serve their logs.
            await _nodeStatus.WhenAccepted.WaitAsync(_stopping.Token);
        }
        catch (Exception exception) when (exception is OperationCanceledException or NodeNameTakenException)
        {
            // Shutting down, or the node name is taken, which WhenRegistered reports.
            return;
        }

        _streams.Start();
        if (_networkController is not null) await _networkController.ReadRangesAsync(_stopping.Token);
        await WatchAsync();
    }

    private async Task WatchAsync()
    {
        var running = Task.WhenAll(_pods.RunAsync(_stopping.Token), _volumes.RunAsync(_stopping.Token),
            _networkController?.RunAsync(_stopping.Token) ?? Task.CompletedTask);
        try
        {
            await _pods.WhenSynced(_stopping.Token);
            _recovered.Confirm(_pods.Cache.All().Select(pod => pod.Uid).ToHashSet());
        }
        catch (OperationCanceledException)
        {
            // Shutting down before the first sync.
        }

        await running;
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
        _runner.Observe(_hostRuntime is null && _runner.Find(pod.Metadata.Uid) is { State: not null } actor
            ? _trimmer.Trim(pod, actor.Pod) : pod);
    }

    private IHostRuntime CreateRuntime(AgentOptions options, HostNetworking network, ISourceReader sources)
    {
        return options.Runtime == AgentRuntime.Oci
            ? new OciRuntime(
                options.ContainerdSocket, options.DataDirectory, () => GetHostInfo(_nodes[0]), sources, _journal,
                network, options.Time, options.LogSizeMaxBytes, CreateRegistryInvoker(options))
            : new ProcessRuntime(
                options.DataDirectory, options.HiddenDirectories, () => GetHostInfo(_nodes[0]), sources,
                options.Time, options.LogSizeMaxBytes, CreateImageContainers(options, sources, _journal), network);
    }

    private HostInfo GetHostInfo(NodeIdentity node)
    {
        var server = _options.Client is HttpResourceClient http
            ? http.Connection.CurrentServer : _servers.All.FirstOrDefault();
        var allocatable = node.Capacity.Resources.ToDictionary(pair => pair.Key, pair => Quantity.Parse(pair.Value));

        // The margins allow for clock skew between servers, and between them and this host.
        var installedAt = new DateTimeOffset(File.GetLastWriteTimeUtc(AgentIdFile(_options.DataDirectory)));
        return new(node.Name, node.Address, server?.Host, server?.Port, allocatable)
        {
            OpenApiRelay = _relay is not null && server?.Scheme == Uri.UriSchemeHttps ? _relay.Open : null,
            HasApiEndpoints = _servers.All.Any(
                known => known is { HostNameType: UriHostNameType.IPv4, Host: not "0.0.0.0" }),
            InstalledAt = new[] { installedAt.AddMinutes(-5), _registeredAt?.AddSeconds(-5) }.Max(),
        };
    }

    private static string AgentIdFile(string directory) => Path.Combine(directory, "agent-id");

    // Generated once per data directory, so that the agent keeps its identity across restarts.
    private static string AgentId(string directory)
    {
        var path = AgentIdFile(directory);
        if (File.Exists(path) && File.ReadAllText(path).Trim() is { Length: > 0 } known) return known;
        var generated = Guid.NewGuid().ToString();
        File.WriteAllText(path, generated);
        FileSyscalls.Sync(path);
        FileSyscalls.Sync(directory);
        return generated;
    }

    private static ImageCollector CreateImageCollector(AgentOptions options)
    {
        var disk = new DriveInfo(Path.GetFullPath(options.DataDirectory));
        return new(
            new(options.DataDirectory, options.Time), () => PodDirectory.LayerReferenceFiles(options.DataDirectory),
            () => (double)disk.AvailableFreeSpace / disk.TotalSize, options.Time, options.Logger);
    }

    private static NativeContainers CreateImageContainers(
        AgentOptions options, ISourceReader sources, IPodEventRecorder journal)
    {
        var store = new ImageStore(options.DataDirectory, options.Time);
        store.CleanUpStaging();
        var http = CreateRegistryInvoker(options);
        var puller = new ImagePuller(store, new(http, options.Registries, options.Time));
        var use = options.Runtime switch
        {
            AgentRuntime.Images => ImageUse.Always,
            AgentRuntime.Auto => ImageUse.WherePossible,
            _ => ImageUse.Never,
        };
        return new(new(use, new(ContainerSupport.UnsupportedReason)),
            store, new(puller, sources, journal, options.Time), journal);
    }

    private static HttpMessageInvoker CreateRegistryInvoker(AgentOptions options) =>
        new(options.Client is HttpResourceClient http
            ? new ClusterRegistryHandler(http.Connection)
            : RegistryClient.CreateHandler());

    private StreamSettings CreateStreamSettings(AgentOptions options) => new()
    {
        Client = options.Client,
        Servers = _servers,
        WhenRegistered = _nodeStatus.WhenRegistered,
        OnHeartbeatAck = (Action<BeatAnswer>)_nodeStatus.OnHeartbeatAck + options.PollInterval.OnHeartbeatAck,
        DiscoveryInterval = options.PollInterval,
        ConnectAsync = options.ConnectStreamAsync,
        Status = new(options.DataDirectory, options.Client, options.Time),
        Time = options.Time,
        Random = options.Random,
        Logger = options.Logger,
    };

    private static ImmutableDictionary<string, string> LabelsOf(AgentOptions options)
    {
        var runtime = options.Runtime == AgentRuntime.Oci ? "oci"
            : options.Runtime is AgentRuntime.Auto or AgentRuntime.Images
                && ContainerSupport.UnsupportedReason() is null ? "images"
            : "process";

        // Set the rootless label even if false: labels that the agent omits are not removed from the node.
        return options.Labels.SetItem(RuntimeLabels.Runtime, runtime)
            .SetItem(RuntimeLabels.Rootless, Rootless.IsActive ? "true" : "false");
    }

    private static ImmutableArray<NodeIdentity> Identities(AgentOptions options)
    {
        var version = typeof(AgentHost).Assembly.GetName().Version?.ToString(3) ?? "0.0.0";
        var name = options.NodeName ?? HostInspector.NodeName();
        var address = options.NodeAddress?.ToString() ?? HostInspector.Address();
        if (options.Runtime != AgentRuntime.Simulated)
        {
            var runtime = options.Runtime == AgentRuntime.Oci ? "oci" : "process";
            return [new(name, address, options.Capacity ?? HostInspector.Capacity(options.DataDirectory),
                HostInspector.SystemInfo(runtime, version), LabelsOf(options)) { Taints = options.Taints }];
        }

        var info = HostInspector.SystemInfo("simulated", version);
        return [.. Enumerable.Range(0, options.SimulatedNodes).Select(index => new NodeIdentity(
            $"{name}-{index:d5}", address, options.SimulatedCapacity, info, SimulatedTopology.LabelsOf(index)
                .SetItems(options.Labels))
        {
            Taints = options.Taints,
        })];
    }
}
