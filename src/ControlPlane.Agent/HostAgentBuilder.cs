using System.Collections.Immutable;
using System.Net;
using ControlPlane.Agent.Devices;
using ControlPlane.Agent.Images;
using ControlPlane.Agent.Images.Registries;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Networking;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Plugins;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Reclaim;
using ControlPlane.Agent.Runtimes.Cri;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Agent.Streams;
using ControlPlane.Agent.Usage;
using ControlPlane.Agent.Volumes.External;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Client.Http;
using ControlPlane.Images.Registries;
using ControlPlane.Platform;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent;

/// <summary>Builds the parts of an agent that runs pods on this host. Use an instance only once.</summary>
internal sealed class HostAgentBuilder(AgentOptions options, TaskSupervisor tasks)
{
    private readonly KnownServers _servers = new(options.Servers, options.DataDirectory, options.OnServersKnown);
    private readonly KubeletDirectory _kubelet = KubeletDirectory.Acquire(
        options.DataDirectory, options.KubeletDirectory,
        Environment.IsPrivilegedProcess && !Rootless.IsActive ? KubeletDirectory.Standard : null);

    private LogDirectory? _logs;
    private ApiRelay? _relay;
    private DateTimeOffset? _registeredAt;

    public AgentParts Build(DeadlineQueue deadlines, string name, string address)
    {
        var client = options.Client;
        var data = options.DataDirectory;
        var time = options.Time;
        var logger = options.Logger;
        var node = CreateIdentity(name, address);
        var journal = new PodEventRecorder(client, time, name, logger);
        var network = new HostNetworking(data, IPAddress.Parse(address), name, journal, time, logger);
        var sources = CreateSourceReader(journal);
        var volumes = new ExternalVolumes(Path.GetFullPath(data), new(client, name, time),
            new(_kubelet, sources, journal, options.UsageInterval * 3, time, logger), tasks);
        if (_kubelet.FallbackReason is { } reason)
        {
            logger.LogWarning("using {Root} for node plug-ins instead of {Standard}: {Reason}; set --kubelet-dir to "
                + "choose, and --log-dir for log shippers", _kubelet.Root, KubeletDirectory.Standard, reason);
        }

        _logs = LogDirectory.Open(Path.GetFullPath(data), options.LogDirectory,
            _kubelet.Root == KubeletDirectory.Standard ? LogDirectory.Standard : LogDirectory.Disabled, logger);
        var exporter = _logs is null ? null : new LogExporter(_logs, tasks, time);
        var devices = new DeviceInventory(data, tasks, time);
        var registrar = new DeviceRegistrar(_kubelet.DevicePlugins, devices, client, name, journal, time);
        List<IPluginHandler> plugins = [volumes.Drivers, devices];
        NodeInterface[] interfaces =
        [
            NodeInterface.Csi(_kubelet.Root),
            NodeInterface.Devices(_kubelet.Root) with { MissingFeature = () => registrar.MissingFeature },
            NodeInterface.Logs(_logs?.Root),
        ];
        var dependencies = new ContainerDependencies(Path.GetFullPath(data), sources, interfaces, journal, volumes)
        {
            Devices = new(Path.GetFullPath(data), devices, time),
            HasDeviceCgroup = options.Runtime == AgentRuntime.Oci,
        };
        var runtime = CreateRuntime(node, network, sources, dependencies, journal);
        node = node with { ReclaimObstacle = runtime.ReclaimObstacle, ReclaimProbedAt = time.GetUtcNow() };
        node = node with { AddDevices = devices.AddTo, VolumesInUse = () => volumes.InUse };
        var status = AgentParts.CreateStatusWriter(options, deadlines, runtime, [node]);
        status.HasMounts = volumes.HasMounts;
        var probes = new ProbeRunner(new ProcessProber(runtime.Access, time, journal), time);
        var admitter = new PodAdmitter(client, name, runtime.ReclaimObstacle) { IsDeviceResource = devices.Manages };
        var runner = new PodRunner(runtime, status, journal, deadlines, time, logger, probes, admitter)
        {
            LogExporter = exporter,
            SharedVolumes = volumes,
        };
        var recovered = new RecoveredPods(runner, name, sources.CachedVolume, time, logger);
        var meter = new ProcessMeter(runner, runtime, name, time);
        var recorder = new UsageRecorder(meter.History, runner, runtime, name, data, time, logger);
        var reclaim = new ReclaimManager(runner, runtime, meter.History, AllocatableOf(node), options.UsageInterval,
            options.FreeMinBytes.Memory, time, logger);
        var reporter = new RevocableReporter(client, name, time, logger);
        var collector = CreateImageCollector();
        List<IAsyncDisposable> owned = [reporter, recorder, meter, runner, probes, status, journal, runtime];
        if (exporter is not null) owned.Add(exporter);
        if (client is HttpResourceClient { Connection: var connection })
        {
            owned.Add(_relay = new(data, () => _servers.All.Prepend(connection.CurrentServer), time, logger));
        }

        return new([node], runtime, runner, journal, meter, _servers, [.. owned])
        {
            Volumes = new(data),
            Network = new(client, network, time, options.Random, logger),
            ExternalVolumes = volumes,
            Recovered = recovered,
            Pressure = () => NodePressure.Of(data) with { Limitations = runtime.Limitations },
            OnNodeChanged = latest =>
            {
                _registeredAt = latest.Metadata.CreationTimestamp;
                network.OnNodeChanged(latest);
                volumes.OnNodeChanged(latest);
                admitter.OnNodeChanged(latest);
                reporter.OnNodeChanged(latest);
            },
            Serve = () =>
            {
                registrar.Start(tasks);
                new PluginWatcher(_kubelet.PluginsRegistry, plugins, journal, tasks, time).Start();
            },
            Release = () =>
            {
                exporter?.ClearsOnDispose = true;
                _kubelet.Release();
            },
            Start = () =>
            {
                _relay?.Resume();
                volumes.Start(runner);
                recovered.Recover(runtime.PersistedPods());
                tasks.Run("pod-recovery", stopping => recovered.RunAsync(options.ConfirmationTimeout, stopping));
                tasks.Every("image-gc", ImageCollector.Interval, collector.Collect);
                exporter?.Start();
                recorder.Load();
                tasks.Every("usage-history", options.UsageInterval, recorder.Sample);
                if (runtime.ReclaimObstacle is null) tasks.Run("reclaim", reclaim.RunAsync);
                tasks.Run("revocable-capacity",
                    stopping => reporter.RunAsync(() => (reclaim.NextEviction, reclaim.Offer), stopping));
                new EvictionManager(runner, meter, data, options.FreeMinBytes, tasks, logger).Start();
                new StorageLimitMonitor(runner, runtime, Path.GetFullPath(data), time, tasks).Start();
                var refresher = new VolumeRefresher(
                    () => runner.Actors, Path.GetFullPath(data), sources, () => GetHostInfo(node), journal, time);
                tasks.Run("volume-refresh", stopping => refresher.RunAsync(client, stopping));
            },
        };
    }

    private static Dictionary<string, Quantity> AllocatableOf(NodeIdentity node) =>
        node.Capacity.Resources.ToDictionary(pair => pair.Key, pair => Quantity.Parse(pair.Value));

    private NodeIdentity CreateIdentity(string name, string address)
    {
        var runtime = options.Runtime == AgentRuntime.Oci ? "oci" : "process";
        var capacity = options.Capacity ?? HostInspector.Capacity(options.DataDirectory);
        if (options.MemoryCapacityBytes is { } bytes)
        {
            capacity = new(capacity.Resources.SetItem("memory", Quantity.FromBytes(bytes).ToString()));
        }

        return new(name, address, capacity, HostInspector.SystemInfo(runtime, Product.Version), CreateLabels())
        {
            Taints = options.Taints,
        };
    }

    private CachingSourceReader CreateSourceReader(IPodEventRecorder journal)
    {
        string CacheOf(Pod pod) => Path.Combine(PodDirectory.Root(options.DataDirectory), pod.Metadata.Uid, "sources");
        bool HasRun(Pod pod) => new PodDirectory(options.DataDirectory, pod.Metadata.Uid).HasRun();
        return new(new ApiSourceReader(options.Client), CacheOf, options.Time)
        {
            Tokens = options.Client is HttpResourceClient http
                ? new(http.Connection, CacheOf, HasRun, journal, options.Time) : null,
        };
    }

    private IHostRuntime CreateRuntime(
        NodeIdentity node, HostNetworking network, ISourceReader sources, ContainerDependencies dependencies,
        IPodEventRecorder journal) =>
        options.Runtime == AgentRuntime.Oci
            ? new OciRuntime(
                options.ContainerdSocket, options.DataDirectory, () => GetHostInfo(node), sources, dependencies,
                journal, tasks, network, options.Time, options.LogSizeMaxBytes, CreateRegistryInvoker())
            : new ProcessRuntime(
                options.DataDirectory, HiddenDirectories(), () => GetHostInfo(node),
                dependencies, tasks, options.Time, options.LogSizeMaxBytes, CreateImageContainers(sources, journal),
                network);

    private List<string> HiddenDirectories()
    {
        List<string> hidden = [.. options.HiddenDirectories, _kubelet.Root];
        if (_logs is not null) hidden.AddRange([_logs.Pods, _logs.Containers]);

        // The standard paths may belong to another agent on this host. Only root can read them.
        var standard = new LogDirectory(options.DataDirectory, LogDirectory.Standard);
        if (!Rootless.IsActive) hidden.AddRange([KubeletDirectory.Standard, standard.Pods, standard.Containers]);
        return hidden;
    }

    private HostInfo GetHostInfo(NodeIdentity node)
    {
        var server = options.Client is HttpResourceClient http
            ? http.Connection.CurrentServer : _servers.All.FirstOrDefault();

        // The margins allow for clock skew between servers, and between them and this host.
        var installedAt = new DateTimeOffset(File.GetLastWriteTimeUtc(AgentId.PathIn(options.DataDirectory)));
        return new(node.Name, node.Address, server?.Host, server?.Port, AllocatableOf(node))
        {
            OpenApiRelay = _relay is not null && server?.Scheme == Uri.UriSchemeHttps ? _relay.Open : null,
            HasApiEndpoints = _servers.All.Any(
                known => known is { HostNameType: UriHostNameType.IPv4, Host: not "0.0.0.0" }),
            InstalledAt = new[] { installedAt.AddMinutes(-5), _registeredAt?.AddSeconds(-5) }.Max(),
        };
    }

    private ImageCollector CreateImageCollector()
    {
        var disk = new DriveInfo(Path.GetFullPath(options.DataDirectory));
        return new(
            new ImageStore(options.DataDirectory, options.Time), () =>
                PodDirectory.LayerReferenceFiles(options.DataDirectory),
            () => (double)disk.AvailableFreeSpace / disk.TotalSize, options.Logger);
    }

    private NativeContainers CreateImageContainers(ISourceReader sources, IPodEventRecorder journal)
    {
        var store = new ImageStore(options.DataDirectory, options.Time);
        store.CleanUpStaging();
        var http = CreateRegistryInvoker();
        var puller = new ImagePuller(store, new(http, options.Registries, options.Time));
        var use = options.Runtime switch
        {
            AgentRuntime.Images => ImageUse.Always,
            AgentRuntime.Auto => ImageUse.WherePossible,
            _ => ImageUse.Never,
        };
        return new(new RuntimeChoice(use, new Lazy<string?>(ContainerSupport.UnsupportedReason)),
            store, new PodImages(puller, sources, journal, options.Time), journal);
    }

    private HttpMessageInvoker CreateRegistryInvoker() =>
        new(options.Client is HttpResourceClient http
            ? new ClusterRegistryHandler(http.Connection)
            : RegistryClient.CreateHandler());

    private ImmutableDictionary<string, string> CreateLabels()
    {
        var runtime = options.Runtime == AgentRuntime.Oci ? "oci"
            : options.Runtime is AgentRuntime.Auto or AgentRuntime.Images
                && ContainerSupport.UnsupportedReason() is null ? "images"
            : "process";

        // Set the rootless label even if false: labels that the agent omits are not removed from the node.
        return options.Labels.SetItem(RuntimeLabels.Runtime, runtime)
            .SetItem(RuntimeLabels.Rootless, Rootless.IsActive ? "true" : "false");
    }
}
