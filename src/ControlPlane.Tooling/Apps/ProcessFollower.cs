using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;
using ControlPlane.Client;
using ControlPlane.Client.Http;
using ControlPlane.Controllers.Apps;
using ControlPlane.Platform;
using ControlPlane.Tooling.Messages;

namespace ControlPlane.Tooling.Apps;

/// <summary>Waits for the release Job or the rollout of one of an app's processes, and explains a failure.</summary>
internal sealed class ProcessFollower(AppReleaser releaser, AppVersion app, ReleaseLock held)
{
    public static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private const int LogLineCount = 20;

    // A normal start passes through several states that are not worth a line.
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(5);

    private long _renewedAt;

    /// <summary>Renews the lock during a wait, but not at each poll: every renewal is a replicated write.</summary>
    public async Task KeepLockAsync(CancellationToken stop)
    {
        if (TimeProvider.System.GetElapsedTime(_renewedAt) < ReleaseLock.Duration / 6) return;
        _renewedAt = TimeProvider.System.GetTimestamp();
        await held.RenewAsync(stop);
    }

    /// <param name="workload">The Job or Deployment as it was written.</param>
    /// <exception cref="CommandException">It failed or timed out. The message ends in the last log lines.</exception>
    public async Task WaitAsync(string process, ResourceObject workload, CancellationToken stop)
    {
        var started = TimeProvider.System.GetTimestamp();
        var client = releaser.Store.Client;
        var timeout = releaser.Timeout;
        var isJob = process == Procfile.Release;
        var shown = "";
        var query = new ListQuery(
            app.Namespace, $"{AppVersion.AppLabel}={app.Name},{AppVersion.ProcessLabel}={process}");
        await Poll.UntilAsync(IsDoneAsync, PollInterval, Timeout.InfiniteTimeSpan, TimeProvider.System, stop);

        // Reports a timeout like any other failure, with the pod's state and log.
        async Task<bool> IsDoneAsync()
        {
            await KeepLockAsync(stop);
            var current = await client.GetAsync(workload.Key, stop);
            var pods = (await client.ListAsync<Pod>(query, stop))
                .Where(pod => isJob ? pod.Metadata.ControllerRef?.Uid == workload.Uid : pod.IsAlive && IsCurrent(pod))
                .OrderBy(pod => FailureOf(pod, process) is null).ThenBy(pod => pod.IsReady);

            // A failed pod explains the most, and then one that is not ready.
            var worst = pods.FirstOrDefault();
            var (isDone, failure) = isJob ? StateOf(current.As<Job>()) : StateOf(current, process);
            if (isDone)
            {
                string[] lines = isJob
                    ? [$"{process}: succeeded", .. await ReadLogAsync(releaser, worst, process, stop)]
                    : [$"{process}: {current.As<Deployment>().Replicas} ready"];
                releaser.Out.WriteLines(lines);
                return true;
            }

            var elapsed = TimeProvider.System.GetElapsedTime(started);
            var waiting = WaitingReasonOf(worst, process)
                ?? $"it has no pod; `controlplane get events -n {app.Namespace}` shows why";
            failure = (worst is null ? null : FailureOf(worst, process)) ?? failure
                ?? (elapsed > timeout ? $"--timeout {Durations.Exact(timeout)} has passed, and {waiting}" : null);
            if (failure is not null)
            {
                var log = await ReadLogAsync(releaser, worst, process, stop);
                if (log.Count > 0) log.Insert(0, $"Last log lines of pod/{worst!.Metadata.Name}:");
                throw new CommandException($"{process} failed: {failure}", log);
            }

            if (elapsed > QuietPeriod && waiting != shown)
            {
                shown = waiting;
                releaser.Error.WriteLine($"{process}: waiting, {waiting}");
            }

            return false;
        }

        bool IsCurrent(Pod pod) =>
            pod.Metadata.Annotations?.GetValueOrDefault(AppVersion.VersionAnnotation) == app.VersionOf(process);
    }

    /// <summary>Returns whether a Deployment's template is still the one that this deploy wrote.</summary>
    private bool HasOwnVersion(JsonObject deployment, string process) => app.VersionOf(process)
        == deployment.Text("spec", "template", "metadata", "annotations", AppVersion.VersionAnnotation);

    private static (bool IsDone, string? Failure) StateOf(Job job) =>
        (job.IsComplete, job.IsFailed ? job.Status.Conditions.Find("Failed")!.Message ?? "its Job failed" : null);

    private (bool IsDone, string? Failure) StateOf(ResourceObject current, string process)
    {
        var deployment = current.As<Deployment>();
        var status = deployment.Status;
        var wanted = deployment.Replicas;
        if (!HasOwnVersion(current.ToDocument(), process)) return (false, "another deploy or rollback replaced it");
        if (deployment.Spec.Paused == true) return (false, "its Deployment is paused; run `kubectl rollout resume`");
        if (status.ObservedGeneration < deployment.Metadata.Generation) return (false, null);

        // A quota may reject some of the surge pods while the rollout still progresses.
        var rejection = status.UpdatedReplicas == 0 ? status.Conditions.Find("ReplicaFailure")?.Message : null;
        return (status.UpdatedReplicas == wanted && status.Replicas == wanted && status.AvailableReplicas == wanted,
            rejection);
    }

    private static ContainerStatus? StatusOf(Pod pod, string process) =>
        pod.Status.ContainerStatuses.FirstOrDefault(container => container.Name == process);

    public static string? FailureOf(Pod pod, string process)
    {
        if (pod.IsReady || StatusOf(pod, process) is not { } status) return null;
        if ((status.State.Terminated ?? status.LastState.Terminated) is { } exit)
        {
            if (exit.ExitCode == 0 && process == Procfile.Release) return null;
            var reason = exit.ExitCode == 0 ? "it must keep running in the foreground"
                : exit.Message ?? (exit.Reason == "Error" ? null : exit.Reason);
            return $"it exited with code {exit.ExitCode}{(reason is null ? "" : $": {reason}")}";
        }

        return status.State.Waiting is { Reason: not (null or "ContainerCreating" or "PodInitializing") } waiting
            ? $"{waiting.Reason}: {waiting.Message}"
            : null;
    }

    public static string? WaitingReasonOf(Pod? pod, string process) => pod switch
    {
        null => null,
        { IsBound: false } => $"it is not scheduled: {pod.Status.Conditions.Find("PodScheduled")?.Message}",
        { Status.Phase: PodPhase.Pending } => $"node {pod.Spec.NodeName} is pulling the image or starting it",
        _ when process == Procfile.Release => "it is still running",
        { IsReady: true } => "the rollout has not finished",
        _ when process == Procfile.Web => "it is not ready; it must listen on 0.0.0.0:$PORT",
        _ => "it is not ready",
    };

    /// <summary>Returns the last lines of a container's log, each indented.</summary>
    public static async Task<List<string>> ReadLogAsync(
        AppReleaser releaser, Pod? pod, string process, CancellationToken stop)
    {
        if (pod is null || pod.Status.Phase == PodPhase.Pending) return [];

        // The cause of a crash is in the log of the run that has ended.
        var hasRestarted = StatusOf(pod, process) is { State.Running: not null, RestartCount: > 0 };
        var lines = new List<string>();
        try
        {
            await ReadAsync(hasRestarted);

            // It may have restarted since its status was read.
            if (lines.Count == 0 && !hasRestarted) await ReadAsync(isPrevious: true);
        }
        catch (ApiException unavailable)
        {
            // 400 means that there is no such run.
            if (unavailable.Status.Code != 400) lines.Add($"(cannot read the log: {unavailable.Message})");
        }

        return lines.ConvertAll(line => $"  {line}");

        async Task ReadAsync(bool isPrevious)
        {
            LogQuery query = new(process, Previous: isPrevious, TailLines: LogLineCount);
            using var log = new StreamReader(
                await releaser.Logs.OpenAsync(releaser.Store.Namespace, pod.Metadata.Name, query, stop));
            while (await log.ReadLineAsync(stop) is { } line) lines.Add(line);
        }
    }
}
