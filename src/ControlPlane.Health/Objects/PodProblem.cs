using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Health.Objects;

/// <summary>The reason why a pod is not working.</summary>
/// <param name="What">The symptom, worded to follow the workload's name.</param>
/// <param name="Output">The container's last output.</param>
/// <param name="Step">The <c>controlplane</c> arguments for the next diagnostic step.</param>
internal sealed record PodProblem(string What, string Reason, string? Output, string Step, DateTimeOffset Since)
{
    public const string Failed = "failed", Starting = "is starting";

    /// <summary>How long something new may be unready before that is an error.</summary>
    public static readonly TimeSpan StartTime = TimeSpan.FromMinutes(1);

    // A probe fails several times before its pod becomes unready.
    private static readonly TimeSpan ProbeLeadMax = TimeSpan.FromMinutes(2);

    // A mount or a sandbox can fail for a moment. Without such a failure, a large image may still be pulled.
    private static readonly TimeSpan FailingStartMax = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan SilentStartMax = TimeSpan.FromMinutes(15);

    /// <summary>Whether the pod, or its volume, is on a lost node.</summary>
    public bool IsCausedByNode { get; init; }

    /// <summary>The pod, if it cannot be scheduled.</summary>
    public Pod? Unscheduled { get; init; }

    /// <summary>Whether its program has exited, which for a Job is only one attempt.</summary>
    public bool IsExit { get; private init; }

    /// <param name="warnings">The pod's warning events, newest first.</param>
    /// <param name="lostSince">Since when the pod's node is not ready, or null if it is.</param>
    /// <returns>Null if the pod is healthy, has succeeded, or is being created.</returns>
    public static PodProblem? Of(Pod pod, IEnumerable<Event> warnings, DateTimeOffset? lostSince, DateTimeOffset now)
    {
        if (!pod.IsFinished && OfLostNode(pod, warnings, lostSince) is { } lost) return lost;
        return OfStatus(pod, warnings, now) ?? OfStuck(pod, warnings, now);
    }

    /// <summary>Judges by the pod alone, without what needs its events, its node or its age.</summary>
    public static PodProblem? OfStatus(Pod pod) => OfStatus(pod, [], pod.Metadata.CreationTimestamp);

    private static PodProblem? OfStatus(Pod pod, IEnumerable<Event> warnings, DateTimeOffset now)
    {
        var name = pod.Metadata.Name;
        var created = pod.Metadata.CreationTimestamp;
        var unready = pod.Status.Conditions.Find("Ready")?.LastTransitionTime ?? created;
        if (pod.Status.Conditions.Find("PodScheduled") is { Status: "False" } unscheduled)
        {
            return new("cannot be scheduled", unscheduled.Message ?? "The scheduler has not reported a reason yet.",
                null, $"describe pod {name}", unscheduled.LastTransitionTime ?? created)
            {
                Unscheduled = pod,
            };
        }

        foreach (var status in pod.Status.InitContainerStatuses.Concat(pod.Status.ContainerStatuses))
        {
            if (OfContainer(pod, status, warnings, now) is { } problem) return problem;
        }

        if (pod.Status.Phase == PodPhase.Failed)
        {
            return new(Failed, PodEnd.Of(pod).ToSentence(), null, $"describe pod {name}", unready) { IsExit = true };
        }

        if (pod.IsReady || pod.IsFinished) return null;

        // A probe that failed while the pod started does not explain why it is unready now.
        var recent = warnings.Where(warning => ClusterSnapshot.TimeOf(warning) >= unready - ProbeLeadMax);
        if (Find(recent, "Unhealthy") is { } probe)
        {
            return new(IsStarting(pod, unready, now) ? Starting : "is not ready", probe, null, $"logs {name}", unready);
        }

        // Its events have expired, or a readiness gate is closed.
        var isRunning = pod.Status.ContainerStatuses is [_, ..] all && all.All(one => one.State.Running is not null);
        if (!isRunning || now - unready < SilentStartMax) return null;
        var cause = pod.Status.Conditions.Find("Ready")?.Message ?? "Its pod runs, but is not ready.";
        return new("is not ready", cause, null, $"describe pod {name}", unready);
    }

    // Whether its first containers have only just started, and have never been ready.
    private static bool IsStarting(Pod pod, DateTimeOffset unready, DateTimeOffset now)
    {
        var statuses = pod.Status.ContainerStatuses;
        if (statuses.Any(status => status.RestartCount > 0)) return false;
        var started = statuses.Max(status => status.State.Running?.StartedAt);
        return unready <= started && now - started < StartTime;
    }

    // Reports a pod whose containers have been waiting to be created for too long.
    private static PodProblem? OfStuck(Pod pod, IEnumerable<Event> warnings, DateTimeOffset now)
    {
        // The containers after an init container wait for it, however long it runs.
        var next = pod.Status.InitContainerStatuses.FirstOrDefault(one => one.State.Terminated is null && !one.Ready)
            ?? pod.Status.ContainerStatuses.FirstOrDefault(one => one.State.Waiting is not null);
        if (pod.IsFinished || next?.State.Waiting is not { } waiting) return null;

        var since = pod.Status.InitContainerStatuses.Select(one => one.State.Terminated?.FinishedAt)
            .Append(pod.Status.Conditions.Find("Ready")?.LastTransitionTime).Max() ?? pod.Metadata.CreationTimestamp;
        var failure = warnings.FirstOrDefault(warning => now - ClusterSnapshot.TimeOf(warning) < SilentStartMax
            && warning.Reason is "FailedMount" or "FailedAttachVolume" or "FailedCreatePodSandBox"
                or "FailedAllocateDevices");
        if (now - since < (failure is null ? SilentStartMax : FailingStartMax)) return null;

        var reason = failure is null ? $"{waiting.Reason}: {waiting.Message}" : $"{failure.Reason}: {failure.Message}";
        return new("is stuck starting", reason.TrimEnd(' ', ':'), null, $"describe pod {pod.Metadata.Name}", since);
    }

    // What a lost node last reported of its pods is out of date.
    private static PodProblem? OfLostNode(Pod pod, IEnumerable<Event> warnings, DateTimeOffset? lostSince)
    {
        var step = $"describe pod {pod.Metadata.Name}";
        var since = lostSince ?? pod.Metadata.CreationTimestamp;
        if ((lostSince is not null || !pod.IsBound) && Find(warnings, "VolumeNodeLost") is { } advice)
        {
            return new("has its volume on a lost node", advice, null, step, since) { IsCausedByNode = true };
        }

        if (lostSince is null) return null;
        var reason = $"Its pod is on node {pod.Spec.NodeName}, which is not ready.";
        if (pod.Metadata.IsBeingDeleted)
        {
            reason += $" It may still run, so it has no successor; {Fencing.AdviceFor(pod.Spec.NodeName)}";
        }

        return new("is on a lost node", reason, null, step, since) { IsCausedByNode = true };
    }

    private static PodProblem? OfContainer(
        Pod pod, ContainerStatus status, IEnumerable<Event> warnings, DateTimeOffset now)
    {
        var logs = pod.Spec.Containers.Length + pod.Spec.InitContainers.Length > 1
            ? $"logs {pod.Metadata.Name} -c {status.Name}" : $"logs {pod.Metadata.Name}";
        var ended = status.State.Terminated ?? status.LastState.Terminated;
        var since = ended?.FinishedAt ?? pod.Metadata.CreationTimestamp;
        // The status keeps only the last exit, but a repeated event keeps the time of its first occurrence.
        since = warnings.Where(warning => warning.Reason is "BackOff" or "Failed" && status.RestartCount > 0)
            .Select(warning => warning.FirstTimestamp ?? since).Append(since).Min();
        if (status.State.Terminated is { ExitCode: not 0 } end)
        {
            return new(Failed, PodEnd.Of(pod, status).ToSentence(), LastOutput(status, end, warnings), logs, since)
            {
                IsExit = true,
            };
        }

        if (now < Restarts.UnprovenUntil(pod, status)) return CrashLoop(ended!);
        if (PodObstacle.Of(status) is not { IsFailure: true } obstacle) return null;
        return obstacle.Cause == PodObstacleCause.CrashLoop ? CrashLoop(ended!)
            : new("cannot start", obstacle.Describe(pod), null, $"describe pod {pod.Metadata.Name}", since);

        PodProblem CrashLoop(ContainerStateTerminated last)
        {
            var times = status.RestartCount == 1 ? "once" : $"{status.RestartCount} times";
            var probe = Find(warnings, "Unhealthy") is { } why ? $" {why}" : "";
            var cause = $"{PodEnd.Of(pod, status).ToSentence()} It has restarted {times}.{probe}";
            return new("is crash-looping", cause, LastOutput(status, last, warnings), $"{logs} --previous", since)
            {
                IsExit = true,
            };
        }
    }

    // In the agent's event about the container, the output follows the first line.
    private static string? LastOutput(
        ContainerStatus status, ContainerStateTerminated ended, IEnumerable<Event> warnings)
    {
        if (!string.IsNullOrWhiteSpace(ended.Message)) return ended.Message;
        var path = $"{{{status.Name}}}";
        var own = warnings.Where(one => one.InvolvedObject.FieldPath?.EndsWith(path, StringComparison.Ordinal) == true);
        return Find(own, "Failed")?.Split('\n', 2).ElementAtOrDefault(1);
    }

    private static string? Find(IEnumerable<Event> warnings, string reason) =>
        warnings.FirstOrDefault(warning => warning.Reason == reason)?.Message;
}
