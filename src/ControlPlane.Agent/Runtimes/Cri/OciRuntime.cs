using System.Text.Json.Nodes;
using ControlPlane.Agent.Images.Registries;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Networking;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Cri;

/// <summary>
/// Runs every container with containerd, regardless of the pod's runtime choice (ADR 52). The agent still handles
/// environment variables, volumes, DNS, Services and logs.
/// </summary>
internal sealed class OciRuntime : IHostRuntime
{
    public const string DefaultSocket = "/run/containerd/containerd.sock";

    // The maximum delay before a container exit or a log line is noticed.
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    private static readonly TimeSpan SweepInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LastSweepTimeout = TimeSpan.FromSeconds(10);

    private readonly string _data;
    private readonly Func<HostInfo> _node;
    private readonly HostNetworking _network;
    private readonly TimeProvider _time;
    private readonly IPodEventRecorder _journal;
    private readonly CriClient _cri;
    private readonly CriConfigs _configs;
    private readonly CriSandboxes _sandboxes;
    private readonly CriRuns _runs;
    private readonly PodImages _images;
    private readonly ContainerDependencies _dependencies;
    private readonly TaskSupervisor _tasks;
    private string? _pollError;
    private string? _sweepError;

    /// <param name="socket">The path of containerd's socket, or null for the default.</param>
    /// <param name="node">Called at every container start.</param>
    /// <param name="tasks">Runs the polling. Dispose it before the runtime.</param>
    public OciRuntime(string? socket, string data, Func<HostInfo> node, ISourceReader sources,
        ContainerDependencies dependencies, IPodEventRecorder journal, TaskSupervisor tasks,
        HostNetworking network, TimeProvider time, long logSizeMaxBytes, HttpMessageInvoker registries)
    {
        _data = Path.GetFullPath(data);
        _node = node;
        _network = network;
        _time = time;
        _journal = journal;
        _cri = new(socket ?? DefaultSocket);
        _configs = new(_data);
        _sandboxes = new(_cri, _configs, _data);
        _runs = new(_cri, _configs, new LogRotator(tasks, time, logSizeMaxBytes), time);
        _images = new(new ClusterRegistryRelay(_cri, registries), sources, journal, time);
        _dependencies = dependencies;
        _tasks = tasks;
        Access = new CriContainerAccess(
            _cri, _sandboxes, (pod, index, attempt) => _runs.IdOf(StemOf(pod, index, attempt)));
        AtomicFile.CreateDirectory(PodDirectory.Root(_data));
        PinnedPaths.CleanUp(_data);
    }

    public string Scheme => "oci";

    public IContainerAccess Access { get; }

    public string ReclaimObstacle => "containerd manages the cgroups; start the agent with --runtime images";

    public string Limitations => $"{_pollError ?? _sweepError} {_network.Warning}".Trim();

    /// <summary>Returns the file that has the container ID of a run.</summary>
    public static string IdFileOf(string stem) => stem + ".id";

    public void Start()
    {
        Repeat("containerd-poll", _runs.PollAsync, PollInterval, error => _pollError = error);
        Repeat("sandbox-gc", _sandboxes.SweepAsync, SweepInterval, error => _sweepError = error);
    }

    public async Task<PodInput> StartAsync(
        Pod pod, int container, int attempt, Action<PodInput> report, CancellationToken cancellationToken)
    {
        var specification = pod.Spec.ContainerAt(container);
        var directory = DirectoryOf(pod);
        try
        {
            StartRequirements.Check(pod, specification);
            directory.Create();
            var image = await _images.FindForRunAsync(pod, container, attempt);
            if (attempt == 0 && pod.Spec.HostNetwork != true)
            {
                await _network.Policies.WaitUntilKnownAsync(cancellationToken);
            }

            var sandbox = await _sandboxes.EnsureAsync(pod, _network.PodCidr, cancellationToken);
            var network = _sandboxes.NetworkOf(pod) is not { } made ? null : _network.Connect(
                pod, container, made, PodNetworks.LinkTo(made.Address), isFirst: container == 0 && attempt == 0);
            var node = await ApiAddress.ResolveAsync(_node(), _network, network, _time, cancellationToken);
            var (variables, volumes, devices) = await _dependencies.ResolveAsync(
                pod, specification, node, image, cancellationToken);
            if (devices.NeedsRuntimeSupport)
            {
                devices.RequireUsable(await _sandboxes.DeviceSupportOfAsync(pod, cancellationToken));
            }

            if (attempt == 0 && VolumeFiller.WantedBy(pod, specification).Any())
            {
                _journal.RecordEvent(pod, container, "Warning", "VolumeNotFilled", "With containerd, an empty volume "
                    + "does not get the image's files at its mount path; copy them with an init container");
            }

            var target = await RemoveOldRunsAsync(sandbox, specification, cancellationToken);
            var stem = directory.PrepareRun(specification.Name, attempt);
            using var pinned = new PinnedPaths(_data);
            var mounts = EtcFiles.AddTo(volumes, pod, directory.Etc, network, _network.NameServerFor(pod, network))
                .Select(pinned.Pin);
            var task = new TaskMounts(pod, specification, directory, stem, pinned, _journal);
            var (root, home) = task.NeedsImage ? await _cri.InspectAsync(image.Digest, cancellationToken) : default;
            mounts = task.AddTo(mounts, root, variables.GetValueOrDefault("HOME") ?? home);
            var config = _configs.ContainerOf(pod, specification, attempt, image, variables,
                TerminationMessages.AddMount(mounts, specification, stem), target,
                ContainerResources.OomScoreOf(pod, specification, node.Allocatable));
            config.Annotations.Add(devices.Grant.Annotations);
            config.CdiDevices.Add(devices.Grant.CdiDevices.Select(device => new CriName { Text = device.Name }));
            var sandboxConfig = await _sandboxes.ConfigOfAsync(pod, cancellationToken);
            var run = new CreateRun { SandboxId = sandbox, Sandbox = sandboxConfig, Config = config };
            var created = await CreateAsync(run, specification, task.InitFile, root, cancellationToken);
            var id = await RunAsync(created, stem, cancellationToken);
            _runs.Track(stem, id, container, attempt, WithMessage(report, pod), isAdopted: false);
            return new PodInput.Started(container, attempt, _time.GetUtcNow(), image.Digest);
        }
        catch (Exception failure) when (StartFailures.Classify(failure, container, attempt) is { } response)
        {
            return response;
        }
    }

    public void Signal(Pod pod, int container, int attempt, bool isKill) =>
        _runs.Signal(StemOf(pod, container, attempt), isKill);

    public void Persist(Pod pod, PodState state) => DirectoryOf(pod).Save(pod, state, Release);

    public PodState? Recover(Pod pod, Action<PodInput> report)
    {
        var now = _time.GetUtcNow();
        if (DirectoryOf(pod).LoadState() is not { } known) return LostRuns.Of(pod, now);
        if (!known.IsOver) _network.AdoptPod(pod, _sandboxes.NetworkOf(pod));
        var state = PodStateMachine.Resume(known);
        foreach (var (index, container) in state.Containers.Index().Where(pair => pair.Item.IsAlive))
        {
            var attempt = container.StartCount - 1;
            var stem = StemOf(pod, index, attempt);
            PodInput input = LostRuns.InterruptedStart(index, attempt);
            if (File.Exists(IdFileOf(stem)))
            {
                input = new PodInput.Started(index, attempt, container.StartedAt ?? now, container.ImageId);
                var id = File.ReadAllText(IdFileOf(stem));
                _runs.Track(stem, id, index, attempt, WithMessage(report, pod), isAdopted: true);
                // The previous agent may have exited before it sent the stop request.
                if (container.TermSent || container.KillSent) _runs.Signal(stem, container.KillSent);
            }

            var starting = state.With(index, container with { Phase = ContainerPhase.Starting });
            state = PodStateMachine.Apply(pod, starting, input, now);
        }

        return state;
    }

    public IEnumerable<Pod> PersistedPods() => PodDirectory.PodsIn(_data);

    public string? AddressOf(Pod pod, string node) =>
        pod.Spec.HostNetwork == true ? node : _sandboxes.NetworkOf(pod)?.Address.ToString();

    public int? SessionOf(Pod pod, int container, int attempt) => _runs.PidOf(StemOf(pod, container, attempt));

    public CgroupMeter? MeterOf(Pod pod, int container, int attempt) => _runs.MeterOf(StemOf(pod, container, attempt));

    public async Task ResizeAsync(Pod pod, int container, int attempt, CancellationToken cancellationToken)
    {
        if (_runs.IdOf(StemOf(pod, container, attempt)) is not { } id) return;

        // An update does not change the OOM score.
        var limits = CriConfigs.LimitsOf(pod, pod.Spec.ContainerAt(container), oomScore: 0);
        await _cri.CallAsync(
            _cri.Runtime.UpdateContainerResourcesAsync, new ResizeRun { Id = id, Limits = limits }, cancellationToken);
    }

    public async Task<long> UsedBytesAsync(Pod pod, int container, int attempt, CancellationToken cancellationToken)
    {
        var logs = DirectoryOf(pod).UsedBytes(pod.Spec.ContainerAt(container).Name);
        var layer = await WritableLayerOfAsync(StemOf(pod, container, attempt), cancellationToken);
        return logs + (layer?.UsedBytes?.Value ?? 0);
    }

    public async Task<long> ExternalBytesAsync(Pod pod, int container, int attempt, CancellationToken cancellationToken)
    {
        var layer = await WritableLayerOfAsync(StemOf(pod, container, attempt), cancellationToken);
        var isOnSameDisk = layer?.MountPoint?.Text is { } path && Directory.Exists(path)
            && MountTable.ShareDevice(path, _data);
        return isOnSameDisk ? layer?.UsedBytes?.Value ?? 0 : 0;
    }

    public LogSource? OpenLog(Pod pod, string container, int attempt) =>
        FileLogSource.Open(DirectoryOf(pod).Stem(container, attempt));

    public void Release(Pod pod)
    {
        // Once this directory is gone, the next sweep removes the sandbox.
        _network.TearDownPod(pod, DirectoryOf(pod).Network);
        DirectoryOf(pod).UnmountVolumes(pod);
    }

    /// <summary>Removes the networks of all pods, which have exited. The next agent recreates them.</summary>
    public Task TearDownAsync(CancellationToken cancellationToken)
    {
        foreach (var pod in PersistedPods()) Release(pod);
        _network.Clear();
        return Task.CompletedTask;
    }

    public void Remove(Pod pod)
    {
        _images.Forget(pod);
        Release(pod);
        DirectoryOf(pod).Delete();
    }

    public async ValueTask DisposeAsync()
    {
        // If this fails, the sandboxes are swept when the agent next starts.
        using var limit = new CancellationTokenSource(LastSweepTimeout, _time);
        await _sandboxes.SweepAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _images.DisposeAsync();
        _cri.Dispose();
    }

    private async Task<RunStats.Types.Filesystem?> WritableLayerOfAsync(
        string stem, CancellationToken cancellationToken)
    {
        if (_runs.IdOf(stem) is not { } id) return null;
        var stats = await _cri.CallAsync(
            _cri.Runtime.ContainerStatsAsync, new CriName { Text = id }, cancellationToken);
        return stats.Stats?.WritableLayer;
    }

    /// <summary>Removes a container's earlier runs.</summary>
    /// <returns>The ID of its target container, or null if it has none.</returns>
    private async Task<string?> RemoveOldRunsAsync(
        string sandbox, Container container, CancellationToken cancellationToken)
    {
        var ofPod = new ListRuns { Filter = new() { SandboxId = sandbox } };
        var runs = (await _cri.CallAsync(_cri.Runtime.ListContainersAsync, ofPod, cancellationToken)).Items;
        foreach (var run in runs.Where(run => run.Metadata.Name == container.Name))
        {
            await _cri.CallAsync(_cri.Runtime.RemoveContainerAsync, new CriName { Text = run.Id }, cancellationToken);
        }

        if (container.TargetContainerName is not { Length: > 0 } name) return null;
        return runs.FirstOrDefault(run => run.Metadata.Name == name && run.State == RunState.Running)?.Id
            ?? throw new CannotRunException($"target container {name} is not running: omit --target");
    }

    /// <param name="initFile">See <see cref="TaskMounts.InitFile"/>.</param>
    /// <param name="root">Null if the image's layers are unknown.</param>
    private async Task<CriName> CreateAsync(
        CreateRun run, Container container, string? initFile, LayeredRoot? root, CancellationToken cancellationToken)
    {
        if (initFile is not null) run.Config.Command.Insert(0, TaskInit.Path);
        var id = await _cri.CallAsync(_cri.Runtime.CreateContainerAsync, run, cancellationToken);
        if (initFile is null) return id;

        // Only the OCI spec has all variables: containerd adds those of the image and of CDI devices.
        var request = new CriStatusRequest { Id = id.Text, Verbose = true };
        var status = await _cri.CallAsync(_cri.Runtime.ContainerStatusAsync, request, cancellationToken);
        var process = JsonNode.Parse(status.Info.GetValueOrDefault("info", "{}")).At("runtimeSpec", "process")
            ?? throw new IOException("containerd did not return the container's OCI spec");
        var variables = new Dictionary<string, string>();
        foreach (var pair in process.Texts("env").Select(one => one.Split('=', 2))) variables[pair[0]] = pair[^1];

        // runc adds HOME after reading the spec, and so only to the init's own environment.
        var uid = process.Number("user", "uid") ?? 0;
        var user = ContainerUser.Resolve($"{uid}", group: null, root?.ReadText("/etc/passwd"), groups: null);
        variables.TryAdd("HOME", user.Home);
        TaskInit.Write(initFile, container, [.. process.Texts("args").Skip(1)], variables);
        return id;
    }

    /// <returns>The ID of a container that has started, or may have.</returns>
    private async Task<string> RunAsync(CriName id, string stem, CancellationToken cancellationToken)
    {
        File.WriteAllBytes(ChunkIndex.PathOf(stem), []);
        File.WriteAllBytes(stem + ".log", []);
        File.WriteAllText(IdFileOf(stem), id.Text);
        try
        {
            await _cri.CallAsync(_cri.Runtime.StartContainerAsync, id, cancellationToken);
            return id.Text;
        }
        catch (CriException failure)
        {
            // Without a response, the container may be running and must not be started twice. The next poll finds out.
            return failure.IsOutcomeUnknown ? id.Text : throw new CannotRunException(failure.Message);
        }
    }

    /// <summary>Repeats without a backoff, because one failing container must not delay the others.</summary>
    /// <param name="onResult">Called after each round with the error message, or null on success.</param>
    private void Repeat(string name, Func<CancellationToken, Task> work, TimeSpan interval,
        Action<string?> onResult) => _tasks.Run(name, async stopping =>
    {
        while (true)
        {
            var round = work(stopping);
            await round.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            stopping.ThrowIfCancellationRequested();
            var error = round.Exception?.InnerException;
            if (error is not null) _tasks.Report(name, error);
            onResult(error?.Message);
            await Task.Delay(interval, _time, stopping);
        }
    });

    private Action<PodInput> WithMessage(Action<PodInput> report, Pod pod) =>
        input => report(TerminationMessages.AddTo(input, pod, DirectoryOf(pod)));

    private PodDirectory DirectoryOf(Pod pod) => new(_data, pod.Metadata.Uid);

    private string StemOf(Pod pod, int container, int attempt) =>
        DirectoryOf(pod).Stem(pod.Spec.ContainerAt(container).Name, attempt);
}
