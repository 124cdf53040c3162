using System.Text.RegularExpressions;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Workflows;

namespace ControlPlane.Agent.History;

/// <summary>A run of a container of a pod that is still on this node.</summary>
internal sealed partial record PodRun(PodDirectory Directory, Pod Pod, PodState State, int Index, int Attempt)
{
    // An exit's time can be that of a file, which the kernel takes from a coarse clock.
    private static readonly TimeSpan ExitTimeError = TimeSpan.FromMilliseconds(50);

    public ContainerRecord Container => State.Containers[Index];

    public string Id => $"{Pod.Metadata.Uid}_{Container.Name}_{Attempt}";

    public string Stem => Directory.Stem(Container.Name, Attempt);

    public bool HasEnded => !Container.IsAlive || Attempt < Container.StartCount - 1;

    /// <summary>Null while it runs, and once the next run has ended too.</summary>
    public ContainerTermination? End => Container.LastEnd?.Attempt == Attempt ? Container.LastEnd : null;

    /// <summary>Returns the runs whose logs a pod's directory can have: each container's last two.</summary>
    public static IEnumerable<PodRun> AllOf(string data, Pod pod, PodState state) =>
        from container in state.Containers.Index()
        from attempt in Enumerable.Range(container.Item.StartCount - 2, 2)
        where attempt >= 0
        select new PodRun(new PodDirectory(data, pod.Metadata.Uid), pod, state, container.Index, attempt);

    /// <summary>Reads the run's files.</summary>
    public StoredLog Describe()
    {
        var labels = Pod.Metadata.Labels;
        var app = labels?.GetValueOrDefault(AppLabels.App);
        var database = labels?.GetValueOrDefault(AppLabels.Database);
        var source = labels?.GetValueOrDefault(AppLabels.Process) ?? database ?? Pod.Spec.Containers[0].Name;
        using var log = FileLogSource.Open(Stem);
        var lastLineAt = log is { Length: > 0 } ? log.TimeOf(log.Length - 1) : null;
        var endedAt = new[] { lastLineAt, End?.FinishedAt }.Max() ?? State.AcceptedAt;
        var firstLineAt = log is { Length: > 0, Floor: 0 } ? log.TimeOf(0) : null;
        return new(Id, Pod.Metadata.Namespace!, Pod.Metadata.CreationTimestamp)
        {
            NamespaceUid = Directory.LoadNamespaceUid(),
            App = app,
            Source = app is null ? null : source,
            IsDatabase = database is not null,
            Pod = Pod.Metadata.Name,
            Container = Container.Name,
            Owners = [.. Owners()],
            From = firstLineAt ?? End?.StartedAt ?? State.AcceptedAt,
            To = HasEnded ? endedAt : null,
            Exit = End is { } end ? DescribeExit(end, isOfApp: app is not null) : null,
            SizeBytes = LogFiles.SizeOf(Stem),
        };
    }

    private string? DescribeExit(ContainerTermination end, bool isOfApp)
    {
        var name = $"Container {Container.Name}";
        var exited = $"exited with code {end.ExitCode}";
        if (end.Reason == "ContainerStatusUnknown") return $"{name} was lost without an exit code, as in a reboot";
        if (end.StartedAt is null) return $"{name} did not start: {end.Message ?? end.Reason}";
        if (end.Reason == "OOMKilled")
        {
            var limit = Pod.Spec.ContainerAt(Index).Resources?.Limits?.GetValueOrDefault("memory");
            return $"{name} ran out of memory (OOMKilled, limit {limit ?? "none"}) and {exited}";
        }

        if (State.Stop is not { } stop || end.FinishedAt + ExitTimeError < stop.OrderedAt) return $"{name} {exited}";
        return stop.Cause switch
        {
            _ when State.HasFailedGpu => $"{name} was evicted because its GPU failed, and {exited}",
            StopCause.MemoryShort => $"{name} was evicted to free memory and {exited}",
            StopCause.DiskShort => $"{name} was evicted to free disk space and {exited}",
            StopCause.DeadlineExceeded => $"{name} exceeded its deadline and {exited}",

            // The pod of a build or of `app run` only idles, so its code is not that of the command.
            _ when isOfApp && Pod.Metadata.ControllerRef is null => null,
            _ => $"{name} was stopped and {exited}",
        };
    }

    // Agents may not read workloads, so the owner's owner follows from the name.
    private IEnumerable<string> Owners()
    {
        const int nameLengthMax = 320;
        var labels = Pod.Metadata.Labels;
        yield return $"Pod/{Pod.Metadata.Name}";
        if (labels?.GetValueOrDefault(WorkflowRun.Label) is { } run) yield return $"WorkflowRun/{run}";
        if (Pod.Metadata.ControllerRef is not { } owner) yield break;
        if (owner.Kind.Length + owner.Name.Length > nameLengthMax) yield break;
        yield return $"{owner.Kind}/{owner.Name}";
        var hash = $"-{labels?.GetValueOrDefault("pod-template-hash")}";
        if (owner.Kind == "ReplicaSet" && owner.Name.EndsWith(hash, StringComparison.Ordinal))
        {
            yield return $"Deployment/{owner.Name[..^hash.Length]}";
        }

        if (owner.Kind == "Job" && ScheduledMinute().Match(owner.Name) is { Success: true } minute)
        {
            yield return $"CronJob/{owner.Name[..minute.Index]}";
        }
    }

    [GeneratedRegex("-[0-9]{8}$")]
    private static partial Regex ScheduledMinute();
}
