using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Views;

namespace ControlPlane.Cli.Runtime.Follow;

/// <summary>Describes a pod's state and its changes in one line. Pure.</summary>
internal static class PodMessages
{
    /// <summary>Describes a state change. Returns nothing for changes that are not visible to users.</summary>
    /// <param name="old">The previous state, or null if the pod is new.</param>
    public static IEnumerable<(string What, Color? Color)> Between(Pod? old, Pod now)
    {
        if (now.IsBound && old?.IsBound != true) yield return ($"scheduled on {now.Spec.NodeName}", Color.Gray);
        if (PodObstacle.Of(now) is { IsFailure: true } obstacle
            && obstacle.Reason != (old is null ? null : PodObstacle.Of(old)?.Reason))
        {
            var hasSeveral = now.Spec.Containers.Length + now.Spec.InitContainers.Length > 1;
            var container = hasSeveral ? $" ({obstacle.Container!.Name})" : "";
            yield return ($"waiting: {obstacle.Describe(now)}{container}", Color.Yellow);
        }

        foreach (var status in now.Status.ContainerStatuses)
        {
            var before = old?.Status.ContainerStatuses.FirstOrDefault(one => one.Name == status.Name);
            var suffix = now.Spec.Containers.Length > 1 ? $" ({status.Name})" : "";
            if (status.State.Running is not null
                && (before?.State.Running is null || before.RestartCount != status.RestartCount))
            {
                yield return (status.RestartCount == 0
                    ? $"running{suffix}" : $"running again, restart {status.RestartCount}{suffix}", null);
            }
        }

        if (now.Metadata.IsBeingDeleted && old?.Metadata.IsBeingDeleted != true && !now.IsFinished)
        {
            yield return ("terminating", Color.Yellow);
        }
    }

    /// <summary>Describes the pod's current state.</summary>
    public static string Current(Pod pod)
    {
        if (pod.IsFinished) return Outcome(pod).What;
        if (!pod.IsBound)
        {
            return "waiting for a node: "
                + $"{pod.Status.Conditions.Find("PodScheduled")?.Message ?? "the scheduler has not processed it yet"}";
        }

        if (PodObstacle.Of(pod) is { Container: { } container } obstacle)
        {
            var output = container.LastState.Terminated?.Message?.Trim();
            return $"container {container.Name} is waiting: {obstacle.Describe(pod)}"
                + (string.IsNullOrEmpty(output) ? "" : $": {output}");
        }

        return $"{pod.Status.Phase?.ToLowerInvariant()} on {pod.Spec.NodeName}";
    }

    /// <summary>Describes the outcome of a finished pod.</summary>
    public static (string What, Color? Color) Outcome(Pod pod)
    {
        var duration = DurationOf(pod) is { } time ? $" in {Durations.Exact(time)}" : "";
        if (pod.Status.Phase == PodPhase.Succeeded) return ($"done{duration}", null);
        var end = PodEnd.Of(pod);
        if (end.IsImposed || end.Cause == PodEndCause.OutOfMemory)
        {
            return ($"failed{duration}: it {end.Summary}", Color.Red);
        }

        foreach (var status in pod.Status.InitContainerStatuses.Concat(pod.Status.ContainerStatuses))
        {
            if (status.State.Terminated is not { ExitCode: not 0 } ended) continue;
            var reason = string.IsNullOrEmpty(ended.Reason) || ended.Reason == "Error" ? "" : $" ({ended.Reason})";
            var message = string.IsNullOrWhiteSpace(ended.Message) ? "" : $": {ended.Message.Trim()}";
            return ($"failed with exit code {ended.ExitCode}{reason}{duration}{message}", Color.Red);
        }

        return ("failed", Color.Red);
    }

    private static TimeSpan? DurationOf(Pod pod)
    {
        var times = pod.Status.ContainerStatuses.Select(status => status.State.Terminated)
            .Where(ended => ended?.StartedAt is not null && ended.FinishedAt is not null).ToList();
        return times.Count == 0 ? null
            : times.Max(ended => ended!.FinishedAt)!.Value - times.Min(ended => ended!.StartedAt)!.Value;
    }
}
