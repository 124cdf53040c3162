using System.Globalization;
using System.Text;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Runtimes.Simulation;

/// <summary>
/// Simulates containers without processes. Pod annotations set each run's duration and exit code. All state comes from
/// the API, so a restarted agent resumes where it left off.
/// </summary>
internal sealed class SimulatedRuntime : IContainerRuntime
{
    /// <summary>The run time in seconds, as a decimal number or <c>forever</c>.</summary>
    public const string RunSecondsAnnotation = "controlplane.dev/run-seconds";

    public const string ExitCodeAnnotation = "controlplane.dev/exit-code";

    /// <summary>The termination message, in which <c>$(NAME)</c> expands the container's literal variables.</summary>
    public const string MessageAnnotation = "controlplane.dev/termination-message";

    private readonly LockedMap<(string Uid, int Container), Run> _runs = new();
    private readonly DeadlineQueue _deadlines;
    private readonly TimeProvider _time;
    private readonly TimeSpan _runTime;
    private readonly Func<Pod, string>? _addressOf;

    /// <param name="runTime">The default run time of pods with restart policy Never or OnFailure.</param>
    public SimulatedRuntime(
        DeadlineQueue deadlines, TimeProvider time, TimeSpan runTime, Func<Pod, string>? addressOf = null)
    {
        _deadlines = deadlines;
        _time = time;
        _runTime = runTime;
        _addressOf = addressOf;
    }

    public string Scheme => "simulated";

    public Task<PodInput> StartAsync(
        Pod pod, int container, int attempt, Action<PodInput> report, CancellationToken cancellationToken)
    {
        var now = _time.GetUtcNow();
        StartRun(pod, container, attempt, now, report);
        return Task.FromResult<PodInput>(new PodInput.Started(container, attempt, now));
    }

    public void Signal(Pod pod, int container, int attempt, bool isKill)
    {
        if (_runs.Find((pod.Metadata.Uid, container)) is { } run && run.Attempt == attempt)
        {
            Exit(pod.Metadata.Uid, container, run, isKill ? 137 : 143);
        }
    }

    public void Persist(Pod pod, PodState state)
    {
    }

    public PodState? Recover(Pod pod, Action<PodInput> report)
    {
        if (pod.Status.StartTime is null || pod.IsFinished) return null;
        var state = PodStateMachine.Accept(pod, _time.GetUtcNow());
        foreach (var reported in pod.Status.InitContainerStatuses.Concat(pod.Status.ContainerStatuses))
        {
            var index = pod.Spec.IndexOf(reported.Name);
            if (index < 0) continue;
            var container = state.Containers[index] with { StartCount = reported.RestartCount + 1 };
            if (reported.State.Running is { StartedAt: { } startedAt })
            {
                state = PodStateMachine.Apply(
                    pod, state.With(index, container with { Phase = ContainerPhase.Starting }),
                    new PodInput.Started(index, reported.RestartCount, startedAt),
                    _time.GetUtcNow(), ignoresProbes: true);
                StartRun(pod, index, reported.RestartCount, startedAt, report);
            }
            else if (reported.State.Terminated is { } ended)
            {
                var end = new ContainerTermination(reported.RestartCount, ended.ExitCode,
                    ended.Reason ?? "Error", ended.Message, ended.StartedAt, ended.FinishedAt ?? _time.GetUtcNow());
                state = state.With(index, container with { Phase = ContainerPhase.Exited, LastEnd = end });
            }
        }

        return state;
    }

    public IEnumerable<Pod> PersistedPods() => [];

    public string AddressOf(Pod pod, string node) => _addressOf?.Invoke(pod) ?? node;

    public void Release(Pod pod)
    {
    }

    public void Remove(Pod pod)
    {
        for (var container = 0; container < pod.Spec.InitContainers.Length + pod.Spec.Containers.Length; container++)
        {
            _runs.Remove((pod.Metadata.Uid, container));
        }
    }

    public LogSource OpenLog(Pod pod, string container, int attempt)
    {
        var text = string.Create(CultureInfo.InvariantCulture, $"simulated run {attempt} "
            + $"of {pod.Metadata.Namespace}/{pod.Metadata.Name} container {container} on {pod.Spec.NodeName}\n");
        return new SimulatedLog(Encoding.UTF8.GetBytes(text), pod.Status.StartTime);
    }

    /// <summary>Returns the duration of a run, or null if it runs until stopped.</summary>
    public static TimeSpan? RunTimeOf(Pod pod, int container, TimeSpan runTime)
    {
        // Init containers exit immediately, and sidecars keep running.
        if (PodStateMachine.IsSidecar(pod, container)) return null;
        if (container < pod.Spec.InitContainers.Length) return TimeSpan.Zero;
        if (pod.Metadata.Annotations?.GetValueOrDefault(RunSecondsAnnotation) is { } text)
        {
            return double.TryParse(text, CultureInfo.InvariantCulture, out var seconds) && seconds >= 0
                ? Saturating.Seconds(seconds)
                : null;
        }

        return pod.Spec.RestartPolicy is "Never" or "OnFailure" ? runTime : null;
    }

    private void StartRun(Pod pod, int container, int attempt, DateTimeOffset startedAt, Action<PodInput> report)
    {
        var run = new Run(attempt, report);
        _runs.Set((pod.Metadata.Uid, container), run);
        if (RunTimeOf(pod, container, _runTime) is not { } duration) return;
        var isMain = container >= pod.Spec.InitContainers.Length;
        var exitCode = isMain && int.TryParse(pod.Metadata.Annotations?.GetValueOrDefault(ExitCodeAnnotation),
            CultureInfo.InvariantCulture, out var code) ? code & 0xff : 0;
        var uid = pod.Metadata.Uid;
        var message = MessageOf(pod, container);
        _deadlines.Add(Saturating.Add(startedAt, duration), () => Exit(uid, container, run, exitCode, message));
    }

    private static string? MessageOf(Pod pod, int container)
    {
        if (pod.Metadata.Annotations?.GetValueOrDefault(MessageAnnotation) is not { } message) return null;
        var variables = new Dictionary<string, string>();
        foreach (var variable in pod.Spec.ContainerAt(container).Env) variables[variable.Name] = variable.Value ?? "";
        return VariableExpansion.Expand(message, variables);
    }

    private void Exit(string uid, int container, Run run, int exitCode, string? message = null)
    {
        // Only the call that removes the run reports its exit, so a timer that fires after a signal does nothing.
        if (_runs.TryRemove((uid, container), run))
        {
            run.Report(new PodInput.Exited(container, run.Attempt, exitCode, _time.GetUtcNow(), Message: message));
        }
    }

    private sealed class Run(int attempt, Action<PodInput> report)
    {
        public int Attempt => attempt;

        public Action<PodInput> Report => report;
    }

    private sealed class SimulatedLog(byte[] text, DateTimeOffset? time) : LogSource
    {
        public override long Floor => 0;

        public override long Length => text.Length;

        public override int Read(long offset, Span<byte> buffer)
        {
            if (offset >= text.Length) return 0;
            var rest = text.AsSpan((int)offset);
            var count = Math.Min(rest.Length, buffer.Length);
            rest[..count].CopyTo(buffer);
            return count;
        }

        public override DateTimeOffset? TimeOf(long offset) => time;
    }
}
