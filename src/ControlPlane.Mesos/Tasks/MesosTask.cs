using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;
using ControlPlane.Mesos.Protocol;
using Google.Protobuf;

namespace ControlPlane.Mesos.Tasks;

/// <summary>The updates of a task, in order. <c>Healthy</c> and <c>Unhealthy</c> can alternate.</summary>
internal enum UpdateStage
{
    None,
    Running,
    Healthy,
    Unhealthy,
    Terminal,
}

/// <summary>
/// One container of a pod, as a Mesos task. Its updates are a function of the pod, which also records the
/// acknowledgments, so a new leader continues where the last one stopped (ADR 47).
/// </summary>
internal sealed record MesosTask(Pod Pod, int Index, string Id)
{
    public string AcknowledgedAnnotation => $"controlplane.dev/mesos-acknowledged-{Index}";

    public UpdateStage Acknowledged =>
        Enum.TryParse(Pod.Metadata.Annotations!.GetValueOrDefault(AcknowledgedAnnotation), out UpdateStage stage)
            ? stage : UpdateStage.None;

    public string HealthCountAnnotation => $"controlplane.dev/mesos-health-updates-{Index}";

    /// <summary>The number of acknowledged changes of health, which gives each its own UUID.</summary>
    public long HealthCount =>
        long.TryParse(Pod.Metadata.Annotations!.GetValueOrDefault(HealthCountAnnotation), out var count) ? count : 0;

    public bool HasExited => Container?.State.Terminated is not null;

    private ContainerStatus? Container =>
        Pod.Status.ContainerStatuses.FirstOrDefault(status => status.Name == ContainerName(Index));

    // Null without a health check, and until its first result that counts.
    private bool? IsHealthy => Container is { State.Running: not null } and ({ Ready: true } or { Started: true })
        && Pod.Spec.Containers.Any(one => one.Name == ContainerName(Index) && one.StartupProbe is not null)
            ? Container.Ready == true : null;

    public static string IdAnnotation(int index) => $"controlplane.dev/mesos-task-{index}";

    public static string ContainerName(int index) => $"task-{index}";

    public static IEnumerable<MesosTask> In(Pod pod) =>
        from index in Enumerable.Range(0, pod.Spec.Containers.Length)
        let id = pod.Metadata.Annotations?.GetValueOrDefault(IdAnnotation(index))
        where id is not null
        select new MesosTask(pod, index, id);

    public ByteString UuidOf(UpdateStage stage)
    {
        var repeat = stage is UpdateStage.Healthy or UpdateStage.Unhealthy && HealthCount > 0 ? $"/{HealthCount}" : "";
        var bytes = SHA256.HashData(Encoding.UTF8.GetBytes($"{Pod.Metadata.Uid}/{Index}/{stage}{repeat}"));
        // The version and variant of a random UUID, which some clients check.
        bytes[6] = (byte)((bytes[6] & 0x0f) | 0x40);
        bytes[8] = (byte)((bytes[8] & 0x3f) | 0x80);
        return ByteString.CopyFrom(bytes, 0, 16);
    }

    /// <summary>Returns the stage that an acknowledgment advances to, or null if it is unknown or a repeat.</summary>
    public UpdateStage? StageOf(ByteString uuid)
    {
        var stage = Array.Find(Enum.GetValues<UpdateStage>(), one => UuidOf(one) == uuid);
        return stage > Acknowledged || (stage, Acknowledged) is (UpdateStage.Healthy, UpdateStage.Unhealthy)
            ? stage : null;
    }

    /// <summary>Returns the first update that is not acknowledged, or null.</summary>
    public TaskUpdate? NextUpdate()
    {
        var hasRun = Container?.State is { Running: not null } or { Terminated.StartedAt: not null };
        var (stage, update) = (Acknowledged, Terminal()) switch
        {
            (UpdateStage.None, _) when hasRun => (UpdateStage.Running, Update(TaskState.TaskRunning)),
            (not UpdateStage.Terminal, { } terminal) => (UpdateStage.Terminal, terminal),
            (UpdateStage.Running or UpdateStage.Unhealthy, _) when IsHealthy == true =>
                (UpdateStage.Healthy, Update(TaskState.TaskRunning, Reason.TaskHealthCheckStatusUpdated)),
            (UpdateStage.Running or UpdateStage.Healthy, _) when IsHealthy == false =>
                (UpdateStage.Unhealthy, Update(TaskState.TaskRunning, Reason.TaskHealthCheckStatusUpdated)),
            _ => (UpdateStage.None, (TaskUpdate?)null),
        };
        update?.Uuid = UuidOf(stage);
        return update;
    }

    /// <summary>Returns the current state, as a response to a reconciliation.</summary>
    public TaskUpdate Latest()
    {
        var update = Terminal()
            ?? Update(Container?.State.Running is null ? TaskState.TaskStaging : TaskState.TaskRunning);
        update.Source = Source.Master;
        update.Reason = Reason.Reconciliation;
        return update;
    }

    private TaskUpdate? Terminal()
    {
        var exit = Container?.State.Terminated;
        var grace = Pod.Metadata.DeletionGracePeriodSeconds ?? 0;
        var disruption = Pod.Status.Conditions.Find("DisruptionTarget");
        if (Pod.Metadata.DeletionTimestamp is { } due && !(exit?.FinishedAt < due - Saturating.Seconds(grace)))
        {
            if (disruption?.Reason is "DeletionByTaintManager" or "DeletionByPodGC")
            {
                return Update(TaskState.TaskLost, Reason.AgentRemoved, disruption.Message);
            }

            var reason = disruption?.Reason == PodPreemption.Reason ? Reason.ContainerPreempted : (Reason?)null;
            return exit is null && grace > 0 && !Pod.IsFinished ? null
                : Update(TaskState.TaskKilled, reason, disruption?.Message ?? "The pod was deleted");
        }

        return Container?.State switch
        {
            _ when Pod is { IsFinished: true, Status.Reason: "Evicted" } && Reclaiming.IsRevocable(Pod) =>
                Update(TaskState.TaskKilled, Reason.ContainerPreempted, Pod.Status.Message),
            { Terminated: not null } when Pod.Status.Reason == "Evicted" && Reclaiming.IsRevocable(Pod) => null,
            // The exit code of a task that was stopped is no result: many handle SIGTERM and exit with 0.
            { Terminated.Reason: AgentAnnotations.UnhealthyReason } =>
                Update(TaskState.TaskKilled, null, "The task failed its health check"),
            { Terminated: not null } when Pod.Status.Reason == "DeadlineExceeded" =>
                Update(TaskState.TaskFailed, Reason.MaxCompletionTimeReached, "The task exceeded max_completion_time"),
            { Terminated.ExitCode: 0 } when Pod.Status.Reason is null => Update(TaskState.TaskFinished),
            { Terminated: { } failed } => Update(TaskState.TaskFailed,
                failed.Reason == "OOMKilled" ? Reason.ContainerLimitationMemory : null,
                Pod.Status.Message ?? $"Command exited with status {failed.ExitCode} {failed.Message}".TrimEnd()),
            null or { Waiting: not null } when PodObstacle.Of(Pod) is { IsFailure: true } waiting =>
                Update(TaskState.TaskFailed, Reason.ContainerLaunchFailed, $"{waiting.Reason}: {waiting.Message}"),
            _ when Pod.IsFinished => Update(TaskState.TaskFailed, Reason.ContainerLaunchFailed, Pod.Status.Message),
            _ => null,
        };
    }

    private TaskUpdate Update(TaskState state, Reason? reason = null, string? message = null)
    {
        var update = new TaskUpdate
        {
            TaskId = new() { Value = Id },
            ExecutorId = new() { Value = Id },
            AgentId = new() { Value = Pod.Spec.NodeName ?? "" },
            State = state,
            Source = Source.Executor,
        };
        if (reason is { } cause) update.Reason = cause;
        if (message is not null) update.Message = message;
        if (state == TaskState.TaskRunning && IsHealthy is { } isHealthy) update.Healthy = isHealthy;
        if (state == TaskState.TaskKilled && Container?.State.Terminated?.Reason == AgentAnnotations.UnhealthyReason)
        {
            update.Healthy = false;
        }

        if (Pod.Status.PodIP is not { } address) return update;
        var network = new NetworkInfo { IpAddresses = { new NetworkAddress { IpAddress = address } } };
        update.ContainerStatus = new() { NetworkInfos = { network } };
        return update;
    }
}
