using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Views;
using ControlPlane.Apps.Locking;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Client.Http;

namespace ControlPlane.Apps.Following;

/// <summary>Waits for the release Job or the rollout of one of an app's processes, and explains a failure.</summary>
internal sealed class ProcessFollower(ReleaseContext context, AppVersion app, ReleaseLock held)
{
    public static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private const int LogLineCount = 20;

    // A normal start passes through several states that are not worth a line.
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(5);

    // The pods of one rollout agree with its template in these.
    private static readonly string[] IdentifyingAnnotations =
        [AppVersion.VersionAnnotation, AppVersion.RestartAnnotation, StartupRequest.Annotation];

    /// <param name="workload">The Job or Deployment as it was written.</param>
    /// <exception cref="UserException">It failed or timed out. The message ends in the last log lines.</exception>
    public async Task WaitAsync(string process, ResourceObject workload, CancellationToken stop)
    {
        var started = TimeProvider.System.GetTimestamp();
        var timeout = context.Timeout;
        var isJob = process == Procfile.Release;
        var template = workload.ToDocument().Object("spec", "template");
        var shown = "";
        var hasHadPods = false;
        var hasHealthPath = app.Settings.Of(process).HealthPath is not null;
        await using var check = new ResponseCheck(context.Requester, hasHealthPath, TimeProvider.System);
        await Poll.UntilAsync(IsDoneAsync, PollInterval, Timeout.InfiniteTimeSpan, TimeProvider.System, stop);
        if (check.SkipReason is not { } reason) return;
        context.Error.WriteLine($"warning: {process} is ready, but this host could not check it: {reason}");

        // Reports a timeout like any other failure, with the pod's state and log.
        async Task<bool> IsDoneAsync()
        {
            await held.KeepAsync(stop);
            var current = await context.Store.Client.GetAsync(workload.Key, stop);
            var all = await PodsOfAsync(process, stop);
            var pods = all.FindAll(pod =>
                isJob ? pod.Metadata.ControllerRef?.Uid == workload.Uid : pod.IsAlive && IsOf(template, pod));

            // The exit of the old pods and the start of the new ones are two waits.
            if (!isJob && !hasHadPods && pods.Count > 0) started = TimeProvider.System.GetTimestamp();
            hasHadPods |= pods.Count > 0;
            var unproven = pods.FindAll(pod => !check.Advance(pod));

            // A failed pod explains the most, and then one that is not ready.
            var worst = pods.OrderBy(pod => FailureOf(pod, process) is null).ThenBy(pod => !check.HasFailed(pod))
                .ThenBy(pod => pod.IsReady).ThenBy(pod => !unproven.Contains(pod)).FirstOrDefault();
            var (isDone, failure) = isJob ? StateOf(current.As<Job>()) : StateOf(current, workload, all);
            if (isDone && unproven.Count == 0)
            {
                await PrintSuccessAsync(process, current, worst, stop);
                return true;
            }

            var elapsed = TimeProvider.System.GetElapsedTime(started);
            var waiting = check.Describe(worst) ?? WaitingReasonOf(worst, process) ?? ReasonForNoPod(all);

            // A Job that may not create its pod, as under a quota, reports that only in an event.
            if (isJob && worst is null && await LastEventAsync(workload.Uid, "FailedCreate", stop) is { } rejection)
            {
                waiting = $"its pod is rejected: {rejection}";
                if (failure is not null) failure = waiting;
            }

            if (worst is not null && check.HasFailed(worst)) failure = waiting;
            if (worst is not null) failure = FailureOf(worst, process) ?? failure;
            if (elapsed > timeout && !(isJob && HasOwnLimit(worst)))
            {
                failure ??= $"--timeout {Durations.Exact(timeout)} has passed, and {waiting}";
            }

            if (failure is not null)
            {
                var details = await ExplainAsync(worst, process, check, stop);
                throw new UserException($"{process} failed: {failure}", details);
            }

            if (elapsed > QuietPeriod && waiting != shown)
            {
                shown = waiting;
                context.Error.WriteLine($"{process}: waiting, {waiting}");
            }

            return false;
        }
    }

    /// <summary>Returns the code with which a pod of this version's process has exited, or null.</summary>
    public async Task<int?> ExitCodeOfAsync(string process, ResourceObject deployment, CancellationToken stop)
    {
        var template = deployment.ToDocument().Object("spec", "template");
        var pods = (await PodsOfAsync(process, stop)).Where(pod => IsOf(template, pod));
        var statuses = pods.Select(pod => StatusOf(pod, process));
        return statuses.Max(status => (status?.State.Terminated ?? status?.LastState.Terminated)?.ExitCode);
    }

    /// <summary>Only the node can confirm an exit. Like a worker's recovery, this gives up on a lost one.</summary>
    public static bool HasExited(Pod pod) =>
        pod.IsFinished || StopFirst.PresumedExitOf(pod) < TimeProvider.System.GetUtcNow();

    private async Task PrintSuccessAsync(string process, ResourceObject workload, Pod? pod, CancellationToken stop)
    {
        string[] lines = process == Procfile.Release
            ? [$"{process}: succeeded", .. await ReadLogAsync(context, pod, process, stop)]
            : [$"{process}: {workload.As<Deployment>().Replicas} ready"];
        context.Out.WriteLines(lines);
    }

    // Once a migration runs, its own deadline replaces --timeout.
    private static bool HasOwnLimit(Pod? migration) => migration?.Status.Phase is not (null or PodPhase.Pending);

    private async Task<List<Pod>> PodsOfAsync(string process, CancellationToken stop)
    {
        var selector = $"{AppVersion.AppLabel}={app.Name},{AppVersion.ProcessLabel}={process}";
        return [.. await context.Store.Client.ListAsync<Pod>(new ListQuery(app.Namespace, selector), stop)];
    }

    private static bool IsOf(JsonObject? template, Pod pod) => IdentifyingAnnotations.All(key =>
        pod.Metadata.Annotations?.GetValueOrDefault(key) == template.TextOrNull("metadata", "annotations", key));

    private static bool IsStopping(Pod pod) => pod.Metadata.IsBeingDeleted && !pod.IsFinished;

    private string ReasonForNoPod(List<Pod> all) => all.Exists(IsStopping)
        ? "the previous version is still stopping"
        : $"it has no pod; `controlplane get events -n {app.Namespace}` shows why";

    // Returns the details of a failure: the response or the last failed probe, and the log.
    private async Task<List<string>> ExplainAsync(
        Pod? pod, string process, ResponseCheck check, CancellationToken stop)
    {
        var lines = new List<string>();
        if (pod is null) return lines;
        var isRejected = check.Describe(pod) is not null;
        if (isRejected) lines.AddRange(check.LastOf(pod)!.Body.Select(line => $"  {line}"));
        else if (FailureOf(pod, process) is null && await ProbeFailureAsync(pod, stop) is { } probe) lines.Add(probe);
        var log = await ReadLogAsync(context, pod, process, stop);
        if (log.Count > 0) lines.AddRange([$"Last log lines of pod/{pod.Metadata.Name}:", .. log]);
        if (isRejected && FailureOf(pod, process) is null)
        {
            lines.Add($"To check another path, or none, set processes.web.health in {Appfile.FileName}.");
        }

        return lines;
    }

    private Task<string?> ProbeFailureAsync(Pod pod, CancellationToken stop) =>
        LastEventAsync(pod.Metadata.Uid, "Unhealthy", stop);

    private async Task<string?> LastEventAsync(string uid, string reason, CancellationToken stop)
    {
        try
        {
            var query = new ListQuery(app.Namespace, FieldSelector: $"involvedObject.uid={uid}");
            return (await context.Store.Client.ListAsync(Event.Resource, query, stop)).Items
                .OrderBy(one => one.ResourceVersion).Select(one => one.As<Event>())
                .LastOrDefault(one => one.Reason == reason)?.Message;
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            return null;
        }
    }

    private static (bool IsDone, string? Failure) StateOf(Job job) =>
        (job.IsComplete, job.IsFailed ? job.Status.Conditions.Find("Failed")!.Message ?? "its Job failed" : null);

    private static (bool IsDone, string? Failure) StateOf(
        ResourceObject current, ResourceObject written, List<Pod> pods)
    {
        var deployment = current.As<Deployment>();
        var status = deployment.Status;
        var rollout = DeploymentRollout.Of(deployment);
        if (AppVersion.VersionIn(current.ToDocument()) != AppVersion.VersionIn(written.ToDocument()))
        {
            return (false, "another deploy or rollback replaced it");
        }

        if (deployment.Spec.Paused == true) return (false, "its Deployment is paused; run `kubectl rollout resume`");
        if (!rollout.IsObserved) return (false, null);

        // A quota may reject some of the surge pods while the rollout still progresses, and all of them while
        // those of the release before the last one drain.
        var isStuck = status.UpdatedReplicas == 0 && !pods.Exists(IsStopping);
        var rejection = isStuck ? status.Conditions.Find("ReplicaFailure")?.Message : null;
        return (rollout.IsDone, rejection);
    }

    private static ContainerStatus? StatusOf(Pod pod, string process) =>
        pod.Status.ContainerStatuses.FirstOrDefault(container => container.Name == process);

    public static string? FailureOf(Pod pod, string process)
    {
        var end = PodEnd.Of(pod);
        if (pod.Status.Phase == PodPhase.Failed && end.IsImposed) return $"it {end.Summary}";
        if (pod.IsReady || StatusOf(pod, process) is not { } own) return null;
        var status = pod.Status.InitContainerStatuses
            .FirstOrDefault(init => pod.IsFinished && init.State.Terminated is { ExitCode: not 0 }) ?? own;
        if ((status.State.Terminated ?? status.LastState.Terminated) is { } exit)
        {
            if (exit.ExitCode == 0 && process == Procfile.Release) return null;
            var reason = exit.ExitCode == 0 ? "it must keep running in the foreground"
                : exit.Message ?? (exit.Reason is "Error" or "OOMKilled" ? null : exit.Reason);
            return $"it {PodEnd.Of(pod, status).Summary}{(reason is null ? "" : $": {reason}")}";
        }

        return PodObstacle.Of(pod) is { IsFailure: true } obstacle ? obstacle.Describe(pod) : null;
    }

    public static string? WaitingReasonOf(Pod? pod, string process) => pod switch
    {
        null => null,
        { IsBound: false } => $"it is not scheduled: {pod.Status.Conditions.Find("PodScheduled")?.Message}",
        _ when PodObstacle.Of(pod) is { Message: { Length: > 0 } message } => message,
        { Status.Phase: PodPhase.Pending } => $"node {pod.Spec.NodeName} is pulling the image or starting it",
        _ when process == Procfile.Release => "it is still running",
        { IsReady: true } => "the rollout has not finished",
        _ when process == Procfile.Web => "it is not ready; it must listen on 0.0.0.0:$PORT, and respond in time",
        _ => "it is not ready",
    };

    /// <summary>Returns the last lines of a container's log, each indented.</summary>
    public static async Task<List<string>> ReadLogAsync(
        ReleaseContext context, Pod? pod, string process, CancellationToken stop)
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
                await context.Logs.OpenAsync(context.Store.Namespace, pod.Metadata.Name, query, stop));
            while (await log.ReadLineAsync(stop) is { } line) lines.Add(line);
        }
    }
}
