using System.Collections.Immutable;
using System.Net;
using ControlPlane.Agent.Devices;
using ControlPlane.Agent.History;
using ControlPlane.Agent.Images;
using ControlPlane.Agent.Images.Registries;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Networking;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Plugins;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Reclaim;
using ControlPlane.Agent.Results;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Agent.Runtimes.Cri;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Agent.Streams;
using ControlPlane.Agent.Transfers;
using ControlPlane.Agent.Usage;
using ControlPlane.Agent.Volumes;
using ControlPlane.Agent.Volumes.External;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Client.Http;
using ControlPlane.Images;
using ControlPlane.Images.Registries;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent;

/// <summary>Builds and registers the components of an agent that runs pods on this host. Use it only once.</summary>
/// <remarks>
/// There are three layers: what pods need, what runs pods, and the features that act on running pods. They start in
/// this order and stop in reverse, so mounts, networks and log files outlive the pods that use them.
/// </remarks>
/// <param name="name">The node's name.</param>
internal sealed class HostAgentBuilder(
    AgentOptions options, AgentComponents components, TaskSupervisor tasks, string name, NodeFence fence)
{
    private readonly IResourceClient _client = options.Client;
    private readonly string _data = Path.GetFullPath(options.DataDirectory);
    private readonly string _address = fence.Address.Value;
    private readonly TimeProvider _time = options.Time;
    private readonly ILogger _logger = options.Logger;

    // Under containerd, NVIDIA's runtime provides the GPUs.
    private readonly GpuMonitor? _gpus =
        options.Runtime != AgentRuntime.Oci && options.Capacity is null && DriverFiles.HostHasGpu()
            ? new(tasks, options.Time) : null;

    private ResultStore Results =>
        field ??= new(_data, options.JobResultsBytes ?? new DriveInfo(_data).TotalSize / 10, _time);

    private ApiConnection? Server => (_client as HttpResourceClient)?.Connection;

    public AgentParts Build(DeadlineQueue deadlines)
    {
        TenantDirectories.Protect(_data);
        var identity = CreateIdentity();
        var host = AddHostServices(identity);
        var files = components.Add(new TaskFiles(_data, Results, Server, host.Journal, tasks, _time));
        var runtime = components.Add(CreateRuntime(host, files));
        var node = identity with
        {
            ReclaimObstacle = runtime.ReclaimObstacle,
            ReclaimProbedAt = _time.GetUtcNow(),
            AddDevices = host.Devices.AddTo,
            VolumesInUse = () => host.Volumes.InUse,
        };

        // Before the runner, which reports the runs that ended while the agent was down.
        var history = new HistoryStore(_data);
        var retention = components.Add(CreateLogRetention(host, history));
        var results = components.Add(new ResultRetention(Results, _data, Server, host.Journal, tasks));
        var runner = AddPodRunner(host, runtime, node, deadlines, results);
        files.Pods = runner;
        Results.Running = () => runner.Actors.Where(actor => actor.Running().Any()).Select(actor => actor.Pod);
        retention.Pods = runner;
        runner.OnCommitted += retention.Observe;
        runner.OnEnding = results.Observe;
        var meter = components.Add(new ProcessMeter(runner, runtime, name, tasks, _time));
        AddFeatures(host, runtime, runner, meter, retention, history);
        return new([node], runtime, runner, host.Journal, meter, host.Servers)
        {
            Volumes = new VolumeDirectories(_data),
            Results = Results,
            ExternalVolumes = host.Volumes,
            History = new HistorySearch(history, retention.LogsOf, _time),
            Network = host.Network,
            Disk = components.Add(new DiskProbe(_data, tasks, _time)),
            Gpus = _gpus is null ? null : AddGpus(_gpus, host, runtime, runner),
            Pressure = () => NodePressure.Of(_data) with
            {
                Limitations = runtime.Limitations,
                IsShuttingDown = runner.IsShuttingDown,
                GpuFaults = _gpus is null ? null : host.Devices.BuiltInGpus?.Latest?.Describe() ?? "",
                LacksGpuDriver = host.Devices.BuiltInGpus?.Latest?.IsDriverMissing == true,
            },
        };
    }

    private GpuSupervisor AddGpus(GpuMonitor monitor, HostServices host, IHostRuntime runtime, PodRunner runner)
    {
        var supervisor = components.Add(new GpuSupervisor(monitor, runner, _data, _client, host.Journal, tasks, _time));
        monitor.IsReplaced = () => host.Devices.BuiltInGpus is null;
        monitor.OnReading = supervisor.Observe;
        monitor.FindPodOfSession = session => runner.Actors.FirstOrDefault(actor => actor.Running()
            .Any(run => runtime.SessionOf(actor.Pod, run.Container, run.Attempt) == session))?.Uid;
        runner.OnFailing = supervisor.Diagnose;
        components.Add(monitor);
        components.Add(new GpuLabeler(monitor, _data, _client, tasks));
        return supervisor;
    }

    private HostServices AddHostServices(NodeIdentity identity)
    {
        // Torn down last, because it can be given up only once nothing is mounted in it.
        var kubelet = components.Add(AcquireKubeletDirectory());
        var servers = components.Add(new KnownServers(options.Servers, _data, options.OnServersKnown));

        // After the servers, whose cache it needs for its first client.
        var relay = AddApiRelay(servers);
        var info = components.Add(new HostInfoSource(options, identity, servers, relay));
        var journal = components.Add(new PodEventRecorder(_client, _time, name, _logger));
        var sources = CreateSourceReader(journal);

        var network = components.Add(new HostNetworking(_data, IPAddress.Parse(_address), name, journal, _time, _logger)
        {
            PublishesOnLoopback = options.PublishesOnLoopback,
        });
        if (options.AlwaysRoutes) network.RequireRoutes();
        components.Add(new NetworkController(_client, network, tasks, _time, options.Random, _logger));

        var defaultLogs = kubelet.Root == KubeletDirectory.Standard ? LogDirectory.Standard : LogDirectory.Disabled;
        var logs = LogDirectory.Open(_data, options.LogDirectory, defaultLogs, _logger);
        var exporter = logs is null ? null : components.Add(new LogExporter(logs, tasks, _time));

        var storage = new StorageApi(_client, name, _time);
        var context = new VolumeContext(kubelet, sources, journal, options.UsageInterval * 3, _time, _logger);
        var volumes = components.Add(new ExternalVolumes(_data, storage, context, tasks));

        var devices = new DeviceInventory(_data, tasks, _time) { GpuMonitor = _gpus };
        components.Add(new DeviceRegistrar(kubelet.DevicePlugins, devices, _client, name, journal, tasks, _time));
        components.Add(new PluginWatcher(kubelet.PluginsRegistry, [volumes.Drivers, devices], journal, tasks, _time));
        return new(kubelet, servers, info, journal, sources, network, logs, exporter, volumes, devices);
    }

    private PodRunner AddPodRunner(
        HostServices host, IHostRuntime runtime, NodeIdentity node, DeadlineQueue deadlines, ResultRetention results)
    {
        var status = components.Add(AgentParts.CreateStatusWriter(options, deadlines, runtime, [node]));
        status.HasMounts = host.Volumes.HasMounts;
        var probes = components.Add(new ProbeRunner(new ProcessProber(runtime.Access, _time, host.Journal), _time));
        var admitter = components.Add(new PodAdmitter(_client, name, runtime.ReclaimObstacle)
        {
            IsDeviceResource = host.Devices.Manages,
            Check = results.Check,
        });
        var runner = new PodRunner(runtime, status, host.Journal, deadlines, _time, _logger, probes, admitter)
        {
            LogExporter = host.LogExporter,
            SharedVolumes = host.Volumes,
        };
        host.Volumes.Pods = runner;
        components.Add(runner);
        components.Add(new RecoveredPods(
            runner, runtime, name, host.Sources.CachedVolume, options.ConfirmationTimeout, tasks, _time, _logger)
        {
            IsFenced = () => fence.IsClosed,
        });
        fence.HasContainers = () => runner.Actors.Any(actor => actor.Running().Any());
        fence.HasVolumes = () => new VolumeDirectories(_data).Names().Any();
        return runner;
    }

    private void AddFeatures(HostServices host, IHostRuntime runtime, PodRunner runner, ProcessMeter meter,
        LogRetention retention, HistoryStore history)
    {
        bool MustYieldAddress() => runner.IsShuttingDown || fence.IsClosed;
        components.Add(new FloatingController(_client, host.Network, _data, MustYieldAddress, tasks, _time, _logger));
        components.Add(CreateImageCollector());
        var recorder = components.Add(new UsageRecorder(
            meter.History, runner, runtime, name, _data, options.UsageInterval, tasks, _time, _logger)
        {
            Apps = new(history),
        });
        runner.OnCommitted += recorder.Observe;
        components.Add(new ProxyHistoryCopier(history, runner, _data, tasks));
        var kept = new VolumeDirectories(_data);
        var evictions = new EvictionManager(
            runner, runtime, meter, retention, _data, options.FreeMinBytes, tasks, _time, _logger)
        {
            KeptVolumes = components.Add(new KeptVolumeCollector(kept, host.Journal.RecordNodeWarning, tasks, _time)),
        };

        // After the recorder, which loads the history that the first forecast reads.
        var reclaim = components.Add(new ReclaimManager(runner, runtime, meter.History, _data, host.Info.Capacity(),
            options.UsageInterval, options.FreeMinBytes.Memory, tasks, _time, _logger));
        runner.OnOomKill = reclaim.JudgeOomKill;
        components.Add(new RevocableReporter(_client, name, reclaim.ReadOffer, tasks, _time, _logger));
        components.Add(evictions);
        components.Add(new StorageLimitMonitor(runner, runtime, _data, _time, tasks) { Results = Results });
        components.Add(new UnattachedTasks(runner, _time, tasks));
        components.Add(new RebootFinisher(_client, tasks, _time));
        components.Add(
            new VolumeRefresher(runner, _client, _data, host.Sources, host.Info.Read, host.Journal, tasks, _time));
    }

    private LogRetention CreateLogRetention(HostServices host, HistoryStore history)
    {
        var sizeBytes = options.LogRetentionBytes ?? RetentionPolicy.DefaultSizeFor(new DriveInfo(_data).TotalSize);
        var policy = new RetentionPolicy(options.LogRetention, sizeBytes);
        return new(history, policy, _data, host.Logs, _client, tasks, _time);
    }

    private NodeIdentity CreateIdentity()
    {
        var runtime = options.Runtime switch
        {
            AgentRuntime.Oci => "oci",
            AgentRuntime.Process => "process",
            _ => "controlplane",
        };
        var capacity = options.Capacity ?? HostInspector.Capacity(_data);
        if (options.MemoryCapacityBytes is { } bytes)
        {
            capacity = new(capacity.Resources.SetItem("memory", Quantity.FromBytes(bytes).ToString()));
        }

        return new(name, _address, capacity, HostInspector.SystemInfo(runtime, Product.Version), CreateLabels())
        {
            Taints = options.Taints,
            ExternalAddress = options.ExternalAddress?.ToString(),
            Reservation = options.Reservation,
        };
    }

    private KubeletDirectory AcquireKubeletDirectory()
    {
        var preferred = Environment.IsPrivilegedProcess && !Rootless.IsActive ? KubeletDirectory.Standard : null;
        var kubelet = KubeletDirectory.Acquire(_data, options.KubeletDirectory, preferred);
        if (kubelet.FallbackReason is { } reason)
        {
            _logger.LogWarning("using {Root} for node plug-ins instead of {Standard}: {Reason}; set --kubelet-dir to "
                + "choose, and --log-dir for log shippers", kubelet.Root, KubeletDirectory.Standard, reason);
        }

        return kubelet;
    }

    private ApiRelay? AddApiRelay(KnownServers servers)
    {
        if (_client is not HttpResourceClient { Connection: var connection }) return null;
        var relay = new ApiRelay(_data, () => servers.All.Prepend(connection.CurrentServer), _time, _logger);
        connection.Affinity?.OnLeft = relay.Leave;
        return components.Add(relay);
    }

    private CachingSourceReader CreateSourceReader(IPodEventRecorder journal)
    {
        string CacheOf(Pod pod) => new PodDirectory(_data, pod.Metadata.Uid).Sources;
        bool HasRun(Pod pod) => new PodDirectory(_data, pod.Metadata.Uid).HasRun();
        return new(new ApiSourceReader(_client), CacheOf, _time)
        {
            Tokens = _client is HttpResourceClient http
                ? new PodTokens(http.Connection, CacheOf, HasRun, journal, _time) : null,
        };
    }

    private IHostRuntime CreateRuntime(HostServices host, TaskFiles files)
    {
        var dependencies = CreateDependencies(host, files);
        if (options.Runtime == AgentRuntime.Oci)
        {
            return new OciRuntime(options.ContainerdSocket, _data, host.Info.Read, host.Sources, dependencies,
                host.Journal, tasks, host.Network, _time, options.LogSizeMaxBytes, CreateRegistryInvoker());
        }

        return new ProcessRuntime(_data, HiddenDirectories(host), host.Info.Read, dependencies, tasks, _time,
            options.LogSizeMaxBytes, CreateImageContainers(host), host.Network);
    }

    private ContainerDependencies CreateDependencies(HostServices host, TaskFiles files)
    {
        NodeInterface[] interfaces =
        [
            NodeInterface.Csi(host.Kubelet.Root),
            NodeInterface.Devices(host.Kubelet.Root),
            NodeInterface.Logs(host.Logs?.Root),
        ];
        return new(_data, host.Sources, interfaces, host.Journal, host.Volumes)
        {
            Devices = new DeviceAllocator(_data, host.Devices, _time),
            Files = files,
            LacksName = host.Network.LacksName,
            HasDeviceCgroup = options.Runtime == AgentRuntime.Oci,
        };
    }

    private List<string> HiddenDirectories(HostServices host)
    {
        List<string> hidden = [.. options.HiddenDirectories, host.Kubelet.Root];
        if (host.Logs is { } logs) hidden.AddRange([logs.Pods, logs.Containers]);

        // The standard paths may belong to another agent on this host. Only root can read them.
        var standard = new LogDirectory(_data, LogDirectory.Standard);
        if (!Rootless.IsActive) hidden.AddRange([KubeletDirectory.Standard, standard.Pods, standard.Containers]);
        return hidden;
    }

    private ImageCollector CreateImageCollector()
    {
        var disk = new DriveInfo(_data);
        return new(new ImageStore(_data, _time), () => PodDirectory.LayerReferenceFiles(_data),
            () => Math.Min((double)disk.AvailableFreeSpace / disk.TotalSize, Inodes.Of(_data).FreeFraction),
            tasks, _logger)
        {
            FindRemovable = Server is { } server ? (images, stop) => UnusedImages.AskAsync(server, images, stop) : null,
        };
    }

    private NativeContainers CreateImageContainers(HostServices host)
    {
        var store = new ImageStore(_data, _time);
        store.CleanUpStaging();
        var registries = new RegistryClient(CreateRegistryInvoker(), options.Registries, _time);
        var puller = new ImagePuller(store, registries);
        var defaultsToImages = options.Runtime == AgentRuntime.Images;
        if (defaultsToImages && AppArmorProfile.EnsureLoaded() is { } problem)
        {
            _logger.LogWarning("the host's AppArmor profiles may confine programs in images: {Problem}", problem);
        }

        var choice = new RuntimeChoice(defaultsToImages, new Lazy<string?>(ContainerSupport.UnsupportedReason));
        var images = new PodImages(puller, host.Sources, host.Journal, _time);
        return new NativeContainers(choice, store, images, host.Journal);
    }

    private HttpMessageInvoker CreateRegistryInvoker() =>
        new(_client is HttpResourceClient http
            ? new ClusterRegistryHandler(http.Connection)
            : RegistryClient.CreateHandler());

    private ImmutableDictionary<string, string> CreateLabels()
    {
        var runtime = options.Runtime switch
        {
            AgentRuntime.Oci => "oci",
            AgentRuntime.Images when ContainerSupport.UnsupportedReason() is null => "images",
            _ => "process",
        };

        // Set the rootless label even if false: labels that the agent omits are not removed from the node.
        return options.Labels.SetItem(RuntimeLabels.Runtime, runtime)
            .SetItem(TaskSource.NodeLabel, "true")
            .SetItem(RuntimeLabels.Rootless, Rootless.IsActive ? "true" : "false");
    }

    /// <summary>The parts of the first layer that later ones use.</summary>
    /// <param name="Logs">Null, like <paramref name="LogExporter"/>, if logs are not exported.</param>
    private sealed record HostServices(
        KubeletDirectory Kubelet, KnownServers Servers, HostInfoSource Info, PodEventRecorder Journal,
        CachingSourceReader Sources, HostNetworking Network, LogDirectory? Logs, LogExporter? LogExporter,
        ExternalVolumes Volumes, DeviceInventory Devices);
}
