using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Health.Objects;

/// <summary>
/// Decides when a container has recovered from a crash soon after its start. Without a probe it is ready as soon as it
/// runs, which is also true between the crashes of a loop.
/// </summary>
internal static class Restarts
{
    private static readonly TimeSpan ShortRunMax = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Margin = TimeSpan.FromSeconds(5);

    /// <summary>Returns the latest time of the pod's containers, in UTC, or the default value.</summary>
    public static DateTime UnprovenUntil(Pod pod)
    {
        DateTime latest = default;
        foreach (var status in pod.Status.ContainerStatuses)
        {
            if (UnprovenUntil(pod, status)?.UtcDateTime is { } time && time > latest) latest = time;
        }

        return latest;
    }

    /// <summary>Returns when a running container will have outlived its last run, if that was short.</summary>
    public static DateTimeOffset? UnprovenUntil(Pod pod, ContainerStatus status)
    {
        // A run that was lost with its host has another reason, and is no fault of the program.
        if (status.LastState.Terminated is not { Reason: "Error" or "OOMKilled" or "Completed" } last) return null;
        if (last.FinishedAt - last.StartedAt is not { } duration || duration.Duration() > ShortRunMax) return null;
        if (status.State.Running?.StartedAt is not { } start) return null;
        var container = pod.Spec.Containers.FirstOrDefault(one => one.Name == status.Name);
        return container?.ReadinessProbe is null ? Saturating.Add(start, duration.Duration() + Margin) : null;
    }
}
