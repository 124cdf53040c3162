using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Mesos.Protocol;

namespace ControlPlane.Mesos.Tasks;

/// <summary>Finds what keeps a task, or a group of them, from becoming a pod.</summary>
internal static class TaskValidation
{
    private const int IdLengthMax = 255, GroupSizeMax = 32;
    private const double ScalarMax = 1e12;

    private const string CustomExecutor = "custom executors are not supported; give each task a command";

    /// <param name="executor">The executor of a task group, or null for a single task.</param>
    /// <returns>Null if the tasks are valid.</returns>
    public static string? ProblemOf(IReadOnlyList<TaskInfo> tasks, ExecutorInfo? executor, OfferSpec offer)
    {
        if (executor?.Command is not null) return CustomExecutor;
        if (tasks.Count > GroupSizeMax) return $"a task group has at most {GroupSizeMax} tasks";
        if (tasks.DistinctBy(task => (TaskPods.ImageOf(task) is null, TaskPods.IsBridged(task))).Count() > 1)
        {
            return "the tasks of a group must have the same network, and either all or none must have an image";
        }

        return ProblemOf(executor?.Container)
            ?? tasks.Select(task => ProblemOf(task, offer)).FirstOrDefault(problem => problem is not null);
    }

    private static string? ProblemOf(TaskInfo task, OfferSpec offer) => task switch
    {
        { TaskId.Value.Length: > IdLengthMax } => $"task_id must have at most {IdLengthMax} characters",
        { Executor: not null } => CustomExecutor,
        _ when task.AgentId?.Value != offer.NodeName => $"agent_id must be that of the offer, \"{offer.NodeName}\"",
        { Command: null } => "command is required; set its shell to false to run an image's entrypoint",
        { Command.Value: "" } when task.Command.Shell || TaskPods.ImageOf(task) is null => "command.value is required",
        { Command.Uris.Count: > 0 } => "command.uris is not supported; download in the command, or use an image",
        { Command.User: not ("" or "root") and var user } when !uint.TryParse(user, out _) =>
            $"command.user \"{user}\" is not supported; use a numeric UID",
        { Command.Environment.Variables: { } variables } when variables.Any(one => one.Secret is not null) =>
            "secrets in command.environment are not supported; use a value",
        { Check: not null } => "check is not supported; use health_check",
        { HealthCheck: { Command: null, Http: null, Tcp: null } } => "health_check needs command, http or tcp",
        { HealthCheck.Command.Value: "" } => "health_check.command.value is required",
        { HealthCheck.Command.Environment.Variables: { } variables } when variables.Any(one => one.Secret is not null)
            => "secrets in health_check.command.environment are not supported; use a value",
        { HealthCheck: { } check } when !(Math.Min(Math.Min(check.DelaySeconds, check.IntervalSeconds),
            Math.Min(check.TimeoutSeconds, check.GracePeriodSeconds)) >= 0) =>
            "the seconds of health_check must be 0 or more",
        { Resources.Count: 0 } => "resources is required",
        _ when task.Resources.SelectMany(TaskPods.PortsOf).Skip(DynamicPorts.Count).Any() =>
            "resources has more ports than were offered",
        _ when task.Resources.FirstOrDefault(one =>
            (one.Revocable is not null) != (offer.Revocable == true && one.Name is "cpus" or "mem")) is { } other =>
            $"resource \"{other.Name}\" must be revocable exactly if it is in the offer; copy that field from there",
        _ => ProblemOf(task.Container) ?? task.Resources.Select(ProblemOf).FirstOrDefault(found => found is not null),
    };

    private static string? ProblemOf(ContainerInfo? container) => container switch
    {
        { Volumes.Count: > 0 } => "container.volumes is not supported; use a Framework, whose pods can have volumes",
        { NetworkInfos.Count: > 0 } or { Docker.Network: not (DockerNetwork.Host or DockerNetwork.Bridge) } =>
            "this container network is not supported; use HOST or BRIDGE",
        { Docker.Parameters.Count: > 0 } => "container.docker.parameters is not supported; remove it",
        { LinuxInfo: not null } or { RlimitInfo: not null } =>
            "container.linux_info and container.rlimit_info are not supported; remove them",
        { Mesos.Image.Docker: null } => "container.mesos.image must be a Docker image",
        _ => null,
    };

    private static string? ProblemOf(Resource resource) => resource switch
    {
        { Role: not ("" or "*") } or { Reservation: not null } or { Reservations.Count: > 0 } =>
            $"resource \"{resource.Name}\": reservations are not supported; give the queue a guarantee",
        { Disk: not null } => $"resource \"{resource.Name}\": persistent volumes are not supported",
        { Name: "ports", Ranges: not null } => null,
        { Name: "cpus" or "mem" or "disk", Scalar.Value: >= 0 and <= ScalarMax } or { Scalar.Value: 0 } => null,
        _ => $"resource \"{resource.Name}\" was not offered in this form; use positive cpus, mem and disk, and ports",
    };
}
