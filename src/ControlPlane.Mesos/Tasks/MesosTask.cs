using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;
using ControlPlane.Mesos.Protocol;
using Google.Protobuf;

namespace ControlPlane.Mesos.Tasks;

/// <summary>The updates of a task, in the order in which they are sent and acknowledged.</summary>
internal enum UpdateStage
{
    None,
    Running,
    Healthy,
    Terminal,
}

/// <summary>
/// One container of a pod, as a Mesos task. Its updates are a function of the pod, which also records the
/// acknowledgments, so a new leader continues where the last one stopped (ADR 99).
/// </summary>
internal sealed record MesosTask(Pod Pod, int Index, string Id)
{
    public string AcknowledgedAnnotation => $"controlplane.dev/mesos-acknowledged-{Index}";

    public UpdateStage Acknowledged =>
        Enum.TryParse(Pod.Metadata.Annotations!.GetValueOrDefault(AcknowledgedAnnotation), out UpdateStage stage)
            ? stage : UpdateStage.None;

    public bool HasExited => Container?.State.Terminated is not null;

    private ContainerStatus? Container =>
        Pod.Status.ContainerStatuses.FirstOrDefault(status => status.Name == ContainerName(Index));

    private bool IsHealthy => Container?.Ready == true
        && Pod.Spec.Containers.Any(one => one.Name == ContainerName(Index) && one.StartupProbe is not null);

    public static string IdAnnotation(int index) => $"controlplane.dev/mesos-task-{index}";

    public static string ContainerName(int index) => $"task-{index}";

    public static IEnumerable<MesosTask> In(Pod pod) =>
        from index in Enumerable.Range(0, pod.Spec.Containers.Length)
        let id = pod.Metadata.Annotations?.GetValueOrDefault(IdAnnotation(index))
        where id is not null
        select new MesosTask(pod, index, id);

    public ByteString UuidOf(UpdateStage stage)
    {
        var bytes = SHA256.HashData(Encoding.UTF8.GetBytes($"{Pod.Metadata.Uid}/{Index}/{stage}"));
        // The version and variant of a random UUID, which some clients check.
        (bytes[6], bytes[8]) = ((byte)((bytes[6] & 0x0f) | 0x40), (byte)((bytes[8] & 0x3f) | 0x80));
        return ByteString.CopyFrom(bytes, 0, 16);
    }

    /// <summary>Returns the first update that is not acknowledged, or null.</summary>
    public TaskUpdate? NextUpdate()
    {
        var hasRun = Container?.State is { Running: not null } or { Terminated.StartedAt: not null };
        var (stage, update) = (Acknowledged, Terminal()) switch
        {
            (UpdateStage.None, _) when hasRun => (UpdateStage.Running, Update(TaskState.TaskRunning)),
            (not UpdateStage.Terminal, { } terminal) => (UpdateStage.Terminal, terminal),
            (UpdateStage.Running, _) when IsHealthy =>
                (UpdateStage.Healthy, Update(TaskState.TaskRunning, Reason.TaskHealthCheckStatusUpdated)),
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
        (update.Source, update.Reason) = (Source.Master, Reason.Reconciliation);
        return update;
    }

    private TaskUpdate? Terminal()
    {
        var (exit, grace) = (Container?.State.Terminated, Pod.Metadata.DeletionGracePeriodSeconds ?? 0);
        var disruption = Pod.Status.Conditions.Find("DisruptionTarget");
        if (Pod.Metadata.DeletionTimestamp is { } due && !(exit?.FinishedAt < due - Saturating.Seconds(grace)))
        {
            if (disruption?.Reason is "DeletionByTaintManager" or "DeletionByPodGC")
            {
                return Update(TaskState.TaskLost, Reason.AgentRemoved, disruption.Message);
            }

            var reason = disruption?.Reason == "PreemptionByScheduler" ? Reason.ContainerPreempted : (Reason?)null;
            return exit is null && grace > 0 && !Pod.IsFinished ? null
                : Update(TaskState.TaskKilled, reason, disruption?.Message ?? "The pod was deleted");
        }

        return Container?.State switch
        {
            { Terminated.ExitCode: 0 } when Pod.Status.Reason is null => Update(TaskState.TaskFinished),
            { Terminated: { } failed } => Update(TaskState.TaskFailed,
                failed.Reason == "OOMKilled" ? Reason.ContainerLimitationMemory : null,
                Pod.Status.Message ?? $"Command exited with status {failed.ExitCode} {failed.Message}".TrimEnd()),
            { Waiting: { Reason: not (null or "ContainerCreating" or "PodInitializing") } waiting } =>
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
        if (IsHealthy && state == TaskState.TaskRunning) update.Healthy = true;
        if (Pod.Status.PodIP is not { } address) return update;
        var network = new NetworkInfo { IpAddresses = { new NetworkAddress { IpAddress = address } } };
        update.ContainerStatus = new() { NetworkInfos = { network } };
        return update;
    }
}
