using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Mesos.Protocol;

namespace ControlPlane.Mesos.Tasks;

/// <summary>Converts a valid task, or a group of them, to a pod with one container for each.</summary>
internal static class TaskPods
{
    /// <summary>The unit of <c>mem</c> and <c>disk</c>.</summary>
    public const int Mebibyte = 1 << 20;

    // Mesos' default.
    private const long GraceSeconds = 3;

    /// <summary>Returns the name of the pod whose first task has this ID, so that no task can exist twice.</summary>
    public static string NameOf(string framework, string taskId) => $"{Slug(taskId)}-"
        + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{framework}/{taskId}")), 0, 8);

    /// <summary>Returns a readable prefix for an object's name.</summary>
    public static string Slug(string text) => string.Concat(text.Take(40)
        .Select(letter => char.IsAsciiLetterOrDigit(letter) ? char.ToLowerInvariant(letter) : '-'))
        .Trim('-') is { Length: > 0 } slug ? slug : "mesos";

    public static string? ImageOf(TaskInfo task) =>
        task.Container?.Docker?.Image ?? task.Container?.Mesos?.Image?.Docker?.Name;

    public static bool IsBridged(TaskInfo task) => task.Container?.Docker?.Network == DockerNetwork.Bridge;

    public static IEnumerable<int> PortsOf(Resource resource) => (resource.Ranges?.Range ?? []).SelectMany(range =>
        new PortRange(Math.Clamp(range.Begin, 0, ushort.MaxValue), Math.Clamp(range.End, 0, ushort.MaxValue)).Ports());

    public static long? SecondsOf(DurationInfo? duration) =>
        duration is null ? null : WholeSeconds(duration.Nanoseconds / 1e9);

    public static Pod Of(string framework, IReadOnlyList<TaskInfo> tasks) => new()
    {
        Metadata = new()
        {
            Name = NameOf(framework, tasks[0].TaskId.Value),
            Finalizers = [Framework.TrackingFinalizer],
            Annotations = tasks.Index()
                .ToImmutableDictionary(task => MesosTask.IdAnnotation(task.Index), task => task.Item.TaskId.Value)
                .Add(RuntimeLabels.Runtime, ImageOf(tasks[0]) is null ? "process" : "images")
                .Add(AgentAnnotations.ReportHealth, "true"),
        },
        Spec = new()
        {
            RestartPolicy = "Never",
            HostNetwork = !IsBridged(tasks[0]),
            Hostname = tasks[0].Container is { HasHostname: true } container ? container.Hostname : null,
            TerminationGracePeriodSeconds = tasks.Max(task => SecondsOf(task.KillPolicy?.GracePeriod)) ?? GraceSeconds,
            ActiveDeadlineSeconds = tasks.Min(task => SecondsOf(task.MaxCompletionTime)),
            Containers = [.. tasks.Select(ContainerOf)],
        },
    };

    private static Container ContainerOf(TaskInfo task, int index)
    {
        var command = task.Command;
        var docker = task.Container?.Docker;
        var user = command.User switch { "" => (long?)null, "root" => 0, var uid => uint.Parse(uid) };
        var probe = task.HealthCheck is { } check ? ProbeOf(check) : null;
        return new()
        {
            Name = MesosTask.ContainerName(index),
            Image = ImageOf(task) ?? "none",
            ImagePullPolicy = docker?.ForcePullImage == true ? "Always" : "IfNotPresent",
            Command = ProgramOf(command),
            Args = ArgumentsOf(command, includeProgram: docker is null && command.Value != ""),
            Env = [.. (command.Environment?.Variables ?? []).Select(
                variable => new EnvVar { Name = variable.Name, Value = Literal(variable.Value) })],
            Ports = IsBridged(task) ? [.. docker!.PortMappings.Select(PortOf)]
                : [.. task.Resources.SelectMany(PortsOf).Select(port => new ContainerPort { Port = port })],
            Resources = ResourcesOf(task),
            SecurityContext = user is null && docker?.Privileged != true ? null
                : new() { RunAsUser = user, Privileged = docker?.Privileged },
            LivenessProbe = probe,
            // Failures during the grace period do not count until a check has passed.
            StartupProbe = probe is null ? null : probe with
            {
                FailureThreshold = Saturating.Sum([probe.FailureThreshold!.Value, WholeSeconds(
                    (task.HealthCheck.GracePeriodSeconds - task.HealthCheck.DelaySeconds)
                        / probe.PeriodSeconds!.Value)]),
            },
        };
    }

    private static ContainerPort PortOf(PortMapping mapping) => new()
    {
        HostPort = mapping.HostPort,
        Port = mapping.ContainerPort,
        Protocol = mapping.Protocol.ToUpperInvariant(),
    };

    private static ResourceRequirements ResourcesOf(TaskInfo task)
    {
        var requests = new Dictionary<string, string> { ["cpu"] = $"{Quantity.FromMilli(Sum("cpus", 1000))}" };
        var limits = new Dictionary<string, string>();
        if (Sum("mem", Mebibyte) is > 0 and var memory) limits["memory"] = $"{Quantity.FromBytes(memory)}";
        if (Sum("disk", Mebibyte) is > 0 and var disk) requests["ephemeral-storage"] = $"{Quantity.FromBytes(disk)}";
        return new() { Requests = requests, Limits = limits };

        long Sum(string name, int scale) =>
            (long)Math.Round(task.Resources.Where(one => one.Name == name).Sum(one => one.Scalar.Value) * scale);
    }

    private static Probe ProbeOf(HealthCheck check) => new()
    {
        Exec = check.Command is { } command
            ? new() { Command = [.. EnvOf(command), .. ProgramOf(command), .. ArgumentsOf(command, true)] } : null,
        HttpGet = check.Http is { } http
            ? new() { Port = http.Port, Path = http.Path, Scheme = http.Scheme.ToUpperInvariant() } : null,
        TcpSocket = check.Tcp is { } tcp ? new(tcp.Port) : null,
        InitialDelaySeconds = WholeSeconds(check.DelaySeconds),
        PeriodSeconds = Math.Max(1, WholeSeconds(check.IntervalSeconds)),
        TimeoutSeconds = check.TimeoutSeconds == 0 ? int.MaxValue : Math.Max(1, WholeSeconds(check.TimeoutSeconds)),
        FailureThreshold = Math.Max(1, check.ConsecutiveFailures),
    };

    // A probe has no variables of its own.
    private static ImmutableArray<string> EnvOf(CommandInfo command) => command.Environment?.Variables is [_, ..] all
        ? ["env", "--", .. all.Select(variable => Literal($"{variable.Name}={variable.Value}"))] : [];

    private static ImmutableArray<string> ProgramOf(CommandInfo command) => command switch
    {
        { Shell: true } => ["/bin/sh", "-c", Literal(command.Value)],
        { Value: "" } => [],
        _ => [Literal(command.Value)],
    };

    /// <param name="includeProgram">Whether the arguments start with argv[0], as they do except for Docker.</param>
    private static ImmutableArray<string> ArgumentsOf(CommandInfo command, bool includeProgram) =>
        command.Shell ? [] : [.. command.Arguments.Skip(includeProgram ? 1 : 0).Select(Literal)];

    // The agent would expand $(NAME), and reduce $$ to $.
    private static string Literal(string text) => text.Replace("$", "$$", StringComparison.Ordinal);

    private static int WholeSeconds(double seconds) => Math.Max(0, (int)Math.Ceiling(seconds));
}
