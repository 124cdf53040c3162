using System.Collections.Concurrent;
using ControlPlane.Agent.Devices;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Networking;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.RuntimeClasses;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>
/// Runs a pod's containers on this host, either from their images or as host processes that ignore the image.
/// </summary>
internal sealed class ProcessRuntime : IHostRuntime
{
    // Each poll costs one stat per container.
    private static readonly TimeSpan LogPollInterval = TimeSpan.FromMilliseconds(250);

    // How long to wait for the log after the process exits. A descendant that left the process group can hold the pipe
    // open indefinitely.
    private static readonly TimeSpan LogFlushTimeout = TimeSpan.FromSeconds(2);

    private readonly string _data;
    private readonly IReadOnlyList<string> _hidden;
    private readonly Func<HostInfo> _node;
    private readonly ContainerDependencies _dependencies;
    private readonly TimeProvider _time;
    private readonly ProcessMonitor _monitor = new();
    private readonly LogRotator _logs;
    private readonly MountPoints _mountPoints;
    private readonly NativeContainers? _images;
    private readonly HostNetworking? _network;

    /// <summary>The shim PID of each live run, keyed by the path stem of its files.</summary>
    private readonly ConcurrentDictionary<string, int> _pids = new();

    private readonly ConcurrentDictionary<string, CgroupMeter> _meters = new();

    /// <summary>The exec processes of live runs: PID to the run's path stem.</summary>
    private readonly ConcurrentDictionary<int, string> _execs = new();
    private readonly TaskSupervisor _tasks;

    /// <param name="data">The agent's data directory.</param>
    /// <param name="hidden">Other directories to hide from containers.</param>
    /// <param name="node">Called at every container start.</param>
    /// <param name="images">If null, all pods run as host processes. Disposed by the runtime.</param>
    /// <param name="network">Networking for containers. If null, they use the host's network.</param>
    /// <param name="tasks">Runs the polling. Dispose it before the runtime.</param>
    public ProcessRuntime(string data, IEnumerable<string> hidden, Func<HostInfo> node,
        ContainerDependencies dependencies, TaskSupervisor tasks, TimeProvider time, long logSizeMaxBytes,
        NativeContainers? images = null, HostNetworking? network = null)
    {
        // Use an absolute path, since children change their working directory.
        _data = Path.GetFullPath(data);
        _hidden = [.. hidden.Append(data).Select(Path.GetFullPath).Distinct().OrderBy(directory => directory.Length)];
        _mountPoints = new(_data, IsLive);
        _node = node;
        _images = images;
        _network = network;
        _dependencies = dependencies;
        Access = new ProcessContainerAccess(this, time);
        _time = time;
        _tasks = tasks;
        _logs = new(tasks, time, logSizeMaxBytes);
        AtomicFile.CreateDirectory(PodDirectory.Root(_data));
        PinnedPaths.CleanUp(_data);
    }

    public string Scheme => "process";

    public IContainerAccess Access { get; }

    public string Limitations => $"{_images?.Warning} {_network?.Warning}".Trim();

    public string? ReclaimObstacle { get; } = RunCgroups.FindReclaimObstacle();

    public void Start() => _logs.Start(LogPollInterval);

    public ControlGroup? CgroupOf(Pod pod, int container, int attempt) =>
        RunCgroups.Of(StemOf(pod, container, attempt)) is { Exists: true } cgroup ? cgroup : null;

    public CgroupMeter? MeterOf(Pod pod, int container, int attempt) =>
        _meters.GetValueOrDefault(StemOf(pod, container, attempt));

    public async Task<PodInput> StartAsync(
        Pod pod, int container, int attempt, Action<PodInput> report, CancellationToken cancellationToken)
    {
        var specification = pod.Spec.ContainerAt(container);
        try
        {
            StartRequirements.Check(pod, specification);

            // Reject other handlers, since the pod would run without the isolation that it requested.
            var wanted = pod.Spec.RuntimeClassName;
            if (RuntimeClassAdmission.HandlerOf(pod.Metadata, wanted) is not ("" or "runc" or "crun"))
            {
                throw new PodSandboxException($"spec.runtimeClassName is \"{wanted}\", and this agent has no such "
                    + "runtime: use a nodeSelector to pick a node with --runtime oci, or remove the field");
            }

            var directory = new PodDirectory(_data, pod.Metadata.Uid);
            directory.Create();
            report = WithMessage(report, pod, directory);
            var image = _images is null ? null : await _images.FindAsync(pod, container, attempt);
            var networking = _images?.RunsImages(pod) == true ? _network : null;
            if (attempt == 0 && networking is not null && pod.Spec.HostNetwork != true)
            {
                await networking.Policies.WaitUntilKnownAsync(cancellationToken);
            }

            var network = networking?.SetUpPod(
                pod, container, directory.Network, isFirst: container == 0 && attempt == 0);
            var node = await ApiAddress.ResolveAsync(_node(), _network, network, _time, cancellationToken);
            var (environment, mounts, devices) = await _dependencies.ResolveAsync(
                pod, specification, node, image, cancellationToken);
            if (image is null)
            {
                if (IngressProxyPod.Is(pod))
                {
                    _network?.RequireRoutes();
                    specification = IngressProxyLaunch.Prepare(specification, environment, mounts);
                }

                return Spawn(pod, container, attempt, specification, directory, environment, mounts, report);
            }

            devices.RequireUsable(DeviceSupport.BuiltIn);
            var stem = directory.PrepareRun(specification.Name, attempt);
            mounts = EtcFiles.AddTo(mounts, pod, directory.Etc, network, _network?.NameServerFor(pod, network));
            var shimPid = _images!.Start(pod, specification, image, directory, environment, mounts, network,
                TargetOf(specification, directory), ContainerResources.OomScoreOf(pod, specification, node.Allocatable),
                stem);
            Track(container, attempt, stem, shimPid, Task.CompletedTask, isChild: true, report);
            return new PodInput.Started(container, attempt, _time.GetUtcNow(), image.Id);
        }
        catch (Exception failure) when (StartFailures.Classify(failure, container, attempt) is { } response)
        {
            if (failure is ContainerStartException or SpawnException)
            {
                NativeContainers.CleanUp(StemOf(pod, container, attempt));
            }

            return response;
        }
    }

    public void Signal(Pod pod, int container, int attempt, bool isKill)
    {
        var stem = StemOf(pod, container, attempt);
        if (!_pids.TryGetValue(stem, out var pid) || !Shim.BelongsTo(pid, stem)) return;
        if (ContainerRun.ReadPid(stem) is { } mainPid)
        {
            // Signal only the main process. The others are killed when it exits.
            var stopSignal = _images?.StopSignalOf(pod.Spec.ContainerAt(container)) ?? Native.SigTerm;
            _ = Native.Kill(mainPid, isKill ? Native.SigKill : stopSignal);
            return;
        }

        _ = Native.Kill(-pid, isKill ? Native.SigKill : Native.SigTerm);
    }

    public void Persist(Pod pod, PodState state) =>
        new PodDirectory(_data, pod.Metadata.Uid).Save(pod, state, Release);

    public PodState? Recover(Pod pod, Action<PodInput> report)
    {
        var directory = new PodDirectory(_data, pod.Metadata.Uid);
        var ranImages = directory.RanImages();
        if (ranImages is not null) _images?.Choice.Adopt(pod, ranImages.Value);
        if (directory.LoadState() is not { } known) return LostRuns.Of(pod, _time.GetUtcNow());
        var network = NetworkOf(pod);
        if (!known.IsOver && (network is not null || ranImages == true)) _network?.AdoptPod(pod, network);
        if (IngressProxyPod.Is(pod)) _network?.RequireRoutes();
        var state = PodStateMachine.Resume(known);
        report = WithMessage(report, pod, directory);
        for (var index = 0; index < state.Containers.Length; index++)
        {
            var container = state.Containers[index];
            if (!container.IsAlive) continue;
            var attempt = container.StartCount - 1;
            var stem = StemOf(pod, index, attempt);
            if (FindLive(stem) is { } pid)
            {
                // The agent may have exited before it recorded the start time.
                var startedAt = container.StartedAt ?? new DateTimeOffset(File.GetLastWriteTimeUtc(PidFileOf(stem)));
                state = PodStateMachine.Apply(pod, state with
                {
                    Containers = state.Containers.SetItem(
                    index, container with { Phase = ContainerPhase.Starting })
                },
                    new PodInput.Started(index, attempt, startedAt), _time.GetUtcNow());
                var logFlushed = Shim.ReadReaderPid(stem) is { } reader && Shim.BelongsTo(reader, stem)
                    ? WhenExited(reader, isChild: false)
                    : Task.CompletedTask;
                Track(index, attempt, stem, pid, logFlushed, isChild: false, report);
                Prioritize(pod, index, attempt, pid);
            }
            else
            {
                // Without a PID file, the agent exited before the shim started, so nothing ran.
                PodInput input = File.Exists(PidFileOf(stem))
                    ? TerminationMessages.AddTo(ExitOf(index, attempt, stem, null), pod, directory)
                    : LostRuns.InterruptedStart(index, attempt);
                state = PodStateMachine.Apply(pod, state, input, _time.GetUtcNow());
                ReportIfRevoked(input, stem, report);
                NativeContainers.CleanUp(stem);
            }
        }

        return state;
    }

    public IEnumerable<Pod> PersistedPods() => PodDirectory.PodsIn(_data);

    public string? AddressOf(Pod pod, string node)
    {
        if (NetworkOf(pod) is { } own) return own.Address.ToString();

        // A pod with its own network has an address only from its first container's start until it terminates.
        var usesHostNetwork = _network is null || _images?.RunsImages(pod) != true || !_network.HasOwnNetwork(pod);
        return usesHostNetwork ? node : null;
    }

    public void Release(Pod pod)
    {
        var directory = new PodDirectory(_data, pod.Metadata.Uid);
        _network?.TearDownPod(pod, directory.Network);
        new PodNamespaces(directory.NamespacesPath).Remove();
        directory.UnmountVolumes(pod);
    }

    public void Remove(Pod pod)
    {
        _images?.Forget(pod);
        Release(pod);
        new PodDirectory(_data, pod.Metadata.Uid).Delete();
    }

    /// <summary>Returns the pod's own network, or null if it uses the host's or is not running.</summary>
    public PodNetwork? NetworkOf(Pod pod) => PodNetworks.Find(new PodDirectory(_data, pod.Metadata.Uid).Network);

    /// <summary>Removes the networks of all pods, which have exited. The next agent recreates them.</summary>
    public Task TearDownAsync(CancellationToken cancellationToken)
    {
        foreach (var pod in PersistedPods()) Release(pod);
        _network?.Clear();
        _images?.Clear();
        return Task.CompletedTask;
    }

    public LogSource? OpenLog(Pod pod, string container, int attempt) =>
        FileLogSource.Open(new PodDirectory(_data, pod.Metadata.Uid).Stem(container, attempt));

    // A process with a PTY leads its own session.
    public int? SessionOf(Pod pod, int container, int attempt) =>
        (pod.Spec.ContainerAt(container).Tty == true ? MainPidOf(pod, container, attempt) : null)
            ?? ShimPidOf(pod, container, attempt);

    public Task ResizeAsync(Pod pod, int container, int attempt, CancellationToken cancellationToken)
    {
        CgroupOf(pod, container, attempt)?.Update(ContainerResources.LimitsOf(pod, pod.Spec.ContainerAt(container)));
        return Task.CompletedTask;
    }

    public Task<long> UsedBytesAsync(Pod pod, int container, int attempt, CancellationToken cancellationToken) =>
        Task.FromResult(new PodDirectory(_data, pod.Metadata.Uid).UsedBytes(pod.Spec.ContainerAt(container).Name));

    /// <summary>Returns the PID of a live run's shim, or null.</summary>
    public int? ShimPidOf(Pod pod, int container, int attempt) =>
        _pids.TryGetValue(StemOf(pod, container, attempt), out var pid) ? pid : null;

    /// <summary>Returns the PID of the main process of a run that has an image, or null.</summary>
    public int? MainPidOf(Pod pod, int container, int attempt) =>
        ContainerRun.ReadPid(StemOf(pod, container, attempt));

    /// <summary>Opens the stdin of a live run that has an image. See <see cref="ContainerStdin.Open"/>.</summary>
    public DescriptorStream? OpenInput(Pod pod, int container, int attempt, int shimPid) =>
        _images?.Stdin.Open(pod.Spec.ContainerAt(container), shimPid, StemOf(pod, container, attempt));

    /// <summary>Waits for an exec process, and kills it if its container exits first.</summary>
    /// <param name="pid">A child of this process that leads its process group.</param>
    /// <returns>Its exit code.</returns>
    public Task<int> WaitForExec(Pod pod, int container, int attempt, int pid)
    {
        var ended = new TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously);
        var stem = StemOf(pod, container, attempt);
        _execs[pid] = stem;
        _monitor.Add(pid, isChild: true, exitCode =>
        {
            _execs.TryRemove(pid, out _);
            ended.SetResult(exitCode ?? 0);
        });
        if (!_pids.ContainsKey(stem)) KillExecs(stem);
        return ended.Task;
    }

    /// <summary>Stops monitoring. The processes keep running.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_images is not null) await _images.DisposeAsync();
        _monitor.Dispose();
        foreach (var meter in _meters.Values) meter.Dispose();
    }

    private PodInput Spawn(
        Pod pod,
        int container,
        int attempt,
        Container specification,
        PodDirectory directory,
        Dictionary<string, string> environment,
        List<BindMount> mounts,
        Action<PodInput> report)
    {
        var workingDirectory = specification.WorkingDir is { Length: > 0 } wanted ? wanted : directory.Work;
        if (!Directory.Exists(workingDirectory) && mounts.Count == 0)
        {
            throw new CannotRunException($"workingDir {workingDirectory} does not exist on the node");
        }

        if (!Sandbox.IsPossible)
        {
            TerminationMessages.Redirect(environment, specification, directory.Stem(specification.Name, attempt));
        }

        var command = CommandLine.Resolve(specification, environment, workingDirectory);
        var runAs = RunAs.Of(pod, specification);
        if (runAs is not null) command.InsertRange(0, runAs.Prefix);
        var shell = ShellFor(specification, environment);
        var stem = directory.PrepareRun(specification.Name, attempt);

        // The default path would need a mount point in the host's /dev.
        if (specification.TerminationMessagePath != TerminationMessages.DefaultPath && Sandbox.IsPossible)
        {
            mounts = TerminationMessages.AddMount(mounts, specification, stem);
        }

        var sandbox = Sandbox.Of(directory, specification, mounts, [.. _hidden.Where(Directory.Exists)]);
        _mountPoints.Acquire(stem, sandbox.OnHost);
        try
        {
            if (runAs is not null) _ = Native.ChangeOwner(directory.Work, runAs.User, runAs.Group);
            var seen = specification.WorkingDir is { Length: > 0 } ? workingDirectory : sandbox.Work;
            var arguments = Shim.Arguments(stem, command, sandbox.Shadows, sandbox.Mounts, seen, shell,
                _images?.CreateCgroup(pod, specification, stem, isRequired: false) ?? [],
                ContainerResources.OomScoreOf(pod, specification, _node().Allocatable));
            var startDirectory = Directory.Exists(workingDirectory) ? workingDirectory : directory.Work;
            var logFlushed = Task.CompletedTask;
            using var pipes = new OutputPipes();
            pipes.Start(stem, runAs, reader => logFlushed = WhenExited(reader, isChild: true));
            var pid = Spawner.Start(new(arguments, [.. environment], startDirectory, stem + ".err",
                Output: pipes.Stdout, Third: pipes.Stderr));
            Track(container, attempt, stem, pid, logFlushed, isChild: true, report);
        }
        catch
        {
            _mountPoints.Release(stem);
            throw;
        }

        return new PodInput.Started(container, attempt, _time.GetUtcNow())
        {
            ImageIgnoredReason = _images is null ? "" : RuntimeChoice.ReasonFor(pod),
        };
    }

    // An agent of an earlier release may have started the run. The container keeps its own OOM score.
    private void Prioritize(Pod pod, int container, int attempt, int shimPid)
    {
        if (OomScore.Of(Environment.ProcessId) is < 0 and { } own) OomScore.Lower(shimPid, own);
        if (!IngressProxyPod.Is(pod)) return;
        var limits = ContainerResources.LimitsOf(pod, pod.Spec.ContainerAt(container));
        _tasks.ForEach("proxy-priority", [limits], _ => pod.Metadata.Name,
            wanted => CgroupOf(pod, container, attempt)?.Update(wanted));
    }

    private Task WhenExited(int pid, bool isChild)
    {
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _monitor.Add(pid, isChild, _ => ended.SetResult());
        return ended.Task;
    }

    private static string ShellFor(Container container, Dictionary<string, string> environment)
    {
        var unsupported = environment.Keys.Where(name => !IsShellName(name)).Order(StringComparer.Ordinal).ToList();
        return unsupported.Count == 0 ? Shim.Shell : Shim.BashPath ?? throw new ConfigurationMissingException(
            $"container {container.Name} has variables that /bin/sh would drop ({string.Join(", ", unsupported)}): "
            + "install bash on the node, or use only letters, digits and _ in their names");
    }

    private static Action<PodInput> WithMessage(Action<PodInput> report, Pod pod, PodDirectory directory) =>
        input => report(TerminationMessages.AddTo(input, pod, directory));

    /// <summary>Returns whether a process is PID 1 of its PID namespace. Returns false if it has exited.</summary>
    private static bool IsInit(int pid)
    {
        try
        {
            return File.ReadLines($"/proc/{pid}/status").Any(line => line.Split('\t') is ["NSpid:", .., "1"]);
        }
        catch (IOException)
        {
            return false;
        }
    }

    private static bool IsLive(string stem) => FindLive(stem) is not null;

    /// <summary>Returns the PID of a run's shim, of either kind, or null if it has exited.</summary>
    internal static int? FindLive(string stem) =>
        (Shim.ReadPid(stem) ?? ContainerRun.FindShim(stem)) is { } pid && Shim.BelongsTo(pid, stem) ? pid : null;

    /// <summary>Returns the file in which a run records its PID at start.</summary>
    private static string PidFileOf(string stem) =>
        ContainerRun.ReadPid(stem) is null ? stem + ".pid" : ContainerRun.StatusFileOf(stem);

    // Kubernetes allows dots and dashes in variable names, but most shells drop such variables.
    private static bool IsShellName(string name) =>
        name.Length > 0 && !char.IsAsciiDigit(name[0]) && name.All(c => char.IsAsciiLetterOrDigit(c) || c == '_');

    /// <param name="logFlushed">Completes when all output has been written to the log.</param>
    private void Track(
        int container, int attempt, string stem, int pid, Task logFlushed, bool isChild, Action<PodInput> report)
    {
        _logs.Add(stem);
        var meter = _meters[stem] = RunCgroups.Of(stem).CreateMeter();

        // The previous agent has recorded the peak of an adopted run.
        if (!isChild) meter.ResetPeak();
        _pids[stem] = pid;

        // In a shared PID namespace, children outlive the main process, and the shim waits while they hold its output
        // open. Kill them.
        if (ContainerRun.ReadPid(stem) is { } mainPid && !IsInit(mainPid))
        {
            _monitor.Add(mainPid, isChild: false, exitCode =>
            {
                _ = Native.Kill(-mainPid, Native.SigKill);
                _ = CleanUpAsync(() => RunCgroups.Kill(stem));
            });
        }

        _monitor.Add(pid, isChild, exitCode =>
        {
            // Kill what remains of an adopted process's group. For a child, that was done before it was reaped.
            if (!isChild) _ = Native.Kill(-pid, Native.SigKill);
            _pids.TryRemove(stem, out _);
            KillExecs(stem);
            _images?.Stdin.Release(stem);
            _mountPoints.Release(stem);
            _meters.TryRemove(stem, out _);
            var usage = meter.ResetPeak() is { } peak && meter.CpuTime is { } cpu ? new RunUsage(cpu, peak) : null;
            meter.Dispose();
            _ = ReportExitAsync(ExitOf(container, attempt, stem, exitCode) with { Usage = usage });
        });

        // Report the exit only once the log is complete, so that log followers do not miss the last line.
        async Task ReportExitAsync(PodInput.Exited end)
        {
            ReportIfRevoked(end, stem, report);
            await CleanUpAsync(() => RunCgroups.Kill(stem));
            await Task.WhenAny(logFlushed, Task.Delay(LogFlushTimeout, _time));
            _logs.Remove(stem);
            if (_images is not null) await CleanUpAsync(() => NativeContainers.CleanUp(stem));
            report(end);
        }

        // A failure must not keep the exit from being reported.
        Task CleanUpAsync(Action step) => _tasks.ForEachAsync("container-cleanup", [step], _ => stem, Task.Run);
    }

    // The kernel was faster than the agent. Unless the borrower exceeded its own limit, that is an eviction too.
    private static void ReportIfRevoked(PodInput end, string stem, Action<PodInput> report)
    {
        if (end is PodInput.Exited { Reason: "OOMKilled" } exit
            && RunCgroups.Of(stem) is { IsRevocable: true, Memory.HasHitLimit: false })
        {
            report(PodInput.Stop.OomKill(exit));
        }
    }

    /// <param name="exitCode">
    /// The code from waiting on the shim, or null if it is not our child and its files must be read.
    /// </param>
    private PodInput.Exited ExitOf(int container, int attempt, string stem, int? exitCode)
    {
        var now = _time.GetUtcNow();
        string? ReasonOf(int status) => status != 0 && RunCgroups.Of(stem).WasOomKilled() ? "OOMKilled" : null;
        if (ContainerRun.ReadExitCode(stem) is { } recorded)
        {
            var endedAt = new DateTimeOffset(File.GetLastWriteTimeUtc(PidFileOf(stem)));
            return new(container, attempt, recorded, endedAt, ReasonOf(recorded));
        }

        if (exitCode is { } code)
        {
            const int cannotExecute = 126, notFound = 127;
            var shellError = code is cannotExecute or notFound
                && File.Exists(stem + ".err") ? File.ReadAllText(stem + ".err").Trim() : "";
            return shellError.Length > 0
                ? new(container, attempt, code, now, "StartError", shellError)
                : new(container, attempt, code, now, ReasonOf(code));
        }

        if (Shim.ReadExitCode(stem) is { } written)
        {
            return new(container, attempt, written, new DateTimeOffset(File.GetLastWriteTimeUtc(stem + ".exit")),
                ReasonOf(written));
        }

        return LostRuns.UnknownExit(container, attempt, now);
    }

    // These PIDs are safe to signal: they are reaped, and so freed for reuse, only on the monitor's thread.
    private void KillExecs(string stem)
    {
        foreach (var (pid, run) in _execs)
        {
            if (run == stem) _ = Native.Kill(-pid, Native.SigKill);
        }
    }

    private int? TargetOf(Container container, PodDirectory directory)
    {
        if (container.TargetContainerName is not { Length: > 0 } name) return null;
        var runs = Path.GetDirectoryName(directory.Stem(name, 0));
        return _pids.Keys.Where(stem => Path.GetDirectoryName(stem) == runs).Select(ContainerRun.ReadPid)
            .FirstOrDefault() ?? throw new CannotRunException(
                $"target container {name} is not running from an image: omit --target");
    }

    /// <summary>Returns the path of a run's files, without extension.</summary>
    public string StemOf(Pod pod, int container, int attempt) =>
        new PodDirectory(_data, pod.Metadata.Uid).Stem(pod.Spec.ContainerAt(container).Name, attempt);
}
