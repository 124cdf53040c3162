using System.Threading.Channels;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Http;
using ControlPlane.Client.Informers;

namespace ControlPlane.Cli.Runtime.Follow;

/// <summary>
/// Prints the progress of applied objects: Jobs (including those of CronJobs), their pods, their logs and any warning
/// events.
/// </summary>
internal sealed class JobFollower
{
    // Only this many pods per Job are shown in detail. The rest appear only in the Job's progress.
    private const int DetailedPodsMax = 8;

    // Bounds the buffered log lines, so that a blocked terminal applies backpressure instead of exhausting memory.
    private const int LogLinesMax = 1024;

    // The time to wait for a finished pod's remaining log lines. Bounded, so that a lost log cannot block completion.
    private static readonly TimeSpan LogTimeout = TimeSpan.FromSeconds(5);

    private readonly IResourceClient _client;
    private readonly ILogSource _logs;
    private readonly TimeProvider _time;
    private readonly FollowPrinter _printer;
    private readonly Channel<Input> _inputs = Channel.CreateUnbounded<Input>();
    private readonly SemaphoreSlim _logSlots = new(LogLinesMax);
    private readonly Dictionary<string, FollowedJob> _jobs = [];
    private readonly Dictionary<string, FollowedPod> _pods = [];
    private readonly HashSet<string> _cronJobs = [];
    private readonly HashSet<string> _warnings = [];
    private readonly List<Task> _readers = [];
    private readonly List<Informer> _podInformers = [];
    private bool _isInterrupted;

    private JobFollower(IResourceClient client, ILogSource logs, Terminal terminal, TimeProvider time)
    {
        _client = client;
        _logs = logs;
        _time = time;
        _printer = new(terminal, time);
    }

    /// <summary>
    /// Follows the objects until canceled or, with <paramref name="untilComplete"/>, until every applied Job has
    /// finished (immediately if there are none).
    /// </summary>
    /// <param name="applied">The objects as returned by the server. Only names, namespaces and UIDs are used.</param>
    /// <param name="isClusterStopping">
    /// Whether cancellation also stops the cluster, in which case the caller prints the message.
    /// </param>
    /// <returns>
    /// 0 if all applied Jobs completed or the caller ended an open-ended follow, 1 if a Job failed or was deleted, and
    /// 130 if canceled while waiting for completion.
    /// </returns>
    public static async Task<int> RunAsync(
        IResourceClient client, ILogSource logs, IEnumerable<ResourceObject> applied,
            Terminal terminal, bool untilComplete, CancellationToken cancellationToken, TimeProvider? time = null,
        bool isClusterStopping = false)
    {
        var follow = new JobFollower(client, logs, terminal, time ?? TimeProvider.System);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var namespaces = follow.Start(applied);
        var informers = namespaces.SelectMany(@namespace => follow.Watch(@namespace, stop.Token)).ToList();
        try
        {
            return await follow.ProcessAsync(untilComplete, stop.Token);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            if (!untilComplete) return ExitCode.Success;
            if (!isClusterStopping)
            {
                follow._printer.PrintMessage("Stopped following; the applied objects keep running.", Color.Yellow);
            }

            return ExitCode.Interrupted;
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(informers.Concat(follow._readers))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private List<string> Start(IEnumerable<ResourceObject> applied)
    {
        var namespaces = new HashSet<string>(StringComparer.Ordinal);
        foreach (var item in applied)
        {
            if (item.Resource.Kind == Job.Resource.Kind) _jobs[item.Uid] = new(item.Name, IsApplied: true);
            else if (item.Resource.Kind == CronJob.Resource.Kind) _cronJobs.Add(item.Uid);
            else if (item.Resource.Kind == Pod.Resource.Kind) _pods[item.Uid] = new(item.Name, null);
            else continue;
            if (item.Namespace is not null) namespaces.Add(item.Namespace);
        }

        return [.. namespaces];
    }

    private IEnumerable<Task> Watch(string @namespace, CancellationToken cancellationToken)
    {
        foreach (var resource in (ResourceDescriptor[])[Job.Resource, Pod.Resource, Event.Resource])
        {
            var informer = new Informer(_client, resource, new(@namespace), time: _time)
            {
                OnInterrupted = error => _inputs.Writer.TryWrite(new Interrupted(error.Message)),
            };
            informer.OnChange(change => _inputs.Writer.TryWrite(new ObjectChanged(change)));
            if (resource == Pod.Resource) _podInformers.Add(informer);
            yield return informer.RunAsync(cancellationToken);
        }
    }

    private async Task<int> ProcessAsync(bool untilComplete, CancellationToken cancellationToken)
    {
        Task<Input>? next = null;
        while (true)
        {
            ReportFinished();
            if (untilComplete && _jobs.Values.Where(job => job.IsApplied).All(job => job.IsReported))
            {
                return ExitCodeOf();
            }

            next ??= _inputs.Reader.ReadAsync(cancellationToken).AsTask();
            // A timer is needed only while a finished object is waiting for its last log lines.
            if (_pods.Values.Any(pod => pod.IsFinishing) || _jobs.Values.Any(job => job.IsFinishing))
            {
                await Task.WhenAny(next, Task.Delay(TimeSpan.FromMilliseconds(200), _time, cancellationToken));
                cancellationToken.ThrowIfCancellationRequested();
                if (!next.IsCompleted) continue;
            }

            var input = await next;
            next = null;
            switch (input)
            {
                case ObjectChanged(var change):
                    _isInterrupted = false;
                    OnChange(change, cancellationToken);
                    break;
                case LogLine(var source, var text):
                    _logSlots.Release();
                    _printer.Log(source, text);
                    break;
                case LogEnded(var uid):
                    if (_pods.TryGetValue(uid, out var pod)) pod.OpenLogs--;
                    break;
                case Interrupted(var error) when !_isInterrupted:
                    _isInterrupted = true;
                    _printer.PrintStatus("server", $"{error}; retrying", Color.Yellow);
                    break;
            }
        }
    }

    private int ExitCodeOf() =>
        _jobs.Values.Any(job => job is { IsApplied: true, HasFailed: true }) ? ExitCode.Failed : ExitCode.Success;

    private void OnChange(CacheChange change, CancellationToken cancellationToken)
    {
        var kind = change.Latest.Resource.Kind;
        if (kind == Job.Resource.Kind) OnJob(change, cancellationToken);
        else if (kind == Pod.Resource.Kind) OnPod(change, cancellationToken);
        else OnEvent(change);
    }

    private void OnJob(CacheChange change, CancellationToken cancellationToken)
    {
        var now = change.Latest.As<Job>();
        if (!_jobs.TryGetValue(change.Latest.Uid, out var job))
        {
            // Follow a CronJob's Jobs from their start, and ignore those that have already finished.
            if (now.Metadata.ControllerRef is not { } owner
                || !_cronJobs.Contains(owner.Uid) || (change.IsAdded && now.IsFinished))
            {
                return;
            }

            _jobs[change.Latest.Uid] = job = new(change.Latest.Name, IsApplied: false);
        }

        if (change.IsDeleted)
        {
            if (!job.IsReported) _printer.PrintStatus(job.Label, "deleted", Color.Yellow);
            job.IsReported = job.HasFailed = true;
            return;
        }

        var isFirst = job.Last is null;
        if (JobMessages.Between(job.Last, now) is var (what, color)) _printer.PrintStatus(job.Label, what, color);
        job.Last = now;
        if (now.IsFinished && job.FinishSeenAt is null) job.FinishSeenAt = _time.GetTimestamp();
        // Its pods may have been observed before the Job.
        if (!isFirst) return;
        foreach (var pod in _podInformers.SelectMany(informer => informer.Cache.OwnedBy(change.Latest.Uid)))
        {
            OnPod(new(null, pod), cancellationToken);
        }
    }

    private void OnPod(CacheChange change, CancellationToken cancellationToken)
    {
        var now = change.Latest.As<Pod>();
        var uid = change.Latest.Uid;
        if (!_pods.TryGetValue(uid, out var pod))
        {
            if (now.Metadata.ControllerRef is not { } owner || !_jobs.TryGetValue(owner.Uid, out var job)) return;
            _pods[uid] = pod = new(change.Latest.Name, owner.Uid);
            pod.IsQuiet = ++job.PodCount > DetailedPodsMax;
            if (job.PodCount == DetailedPodsMax + 1)
            {
                _printer.PrintStatus(
                    job.Label, "more pods are running; only the job's progress is shown for them", Color.Gray);
            }
        }

        // Already processed from a cache that was ahead of its change notifications.
        if (!change.IsDeleted && change.Latest.ResourceVersion <= pod.LastVersion) return;
        pod.LastVersion = change.Latest.ResourceVersion;
        if (change.IsDeleted)
        {
            if (!pod.IsReported && !pod.IsQuiet) _printer.PrintStatus(pod.Name, "deleted", Color.Gray);
            pod.IsReported = true;
            return;
        }

        if (!pod.IsQuiet)
        {
            foreach (var (what, color) in PodMessages.Between(pod.Last, now)) _printer.PrintStatus(
                pod.Name, what, color);
            FollowLogs(uid, pod, now, cancellationToken);
        }

        pod.Last = now;
        if (now.IsFinished && pod.FinishSeenAt is null) pod.FinishSeenAt = _time.GetTimestamp();
    }

    private void FollowLogs(string uid, FollowedPod pod, Pod now, CancellationToken cancellationToken)
    {
        foreach (var status in now.Status.ContainerStatuses)
        {
            var hasOutput = status.State.Running is not null || status.State.Terminated is not null;
            // Each run of a container has its own log.
            if (!hasOutput || !pod.LogsOpened.Add($"{status.Name}#{status.RestartCount}")) continue;
            pod.OpenLogs++;
            var source = now.Spec.Containers.Length > 1 ? $"{pod.Name}/{status.Name}" : pod.Name;
            _readers.Add(ReadLogAsync(uid, source, now, status.Name, cancellationToken));
        }
    }

    private async Task ReadLogAsync(
        string uid, string source, Pod pod, string container, CancellationToken cancellationToken)
    {
        try
        {
            await using var log = await _logs.OpenAsync(pod.Metadata.Namespace
                ?? "default", pod.Metadata.Name, new(container, Follow: true), cancellationToken);
            using var lines = new StreamReader(log);
            while (await lines.ReadLineAsync(cancellationToken) is { } line)
            {
                await _logSlots.WaitAsync(cancellationToken);
                _inputs.Writer.TryWrite(new LogLine(source, line));
            }
        }
        catch (Exception lost) when (lost is Api.Errors.ApiException or IOException or HttpRequestException)
        {
            // Report the error and continue without the log.
            await _logSlots.WaitAsync(cancellationToken);
            _inputs.Writer.TryWrite(new LogLine(source, $"(log not available: {lost.Message})"));
        }

        _inputs.Writer.TryWrite(new LogEnded(uid));
    }

    private void OnEvent(CacheChange change)
    {
        if (change.IsDeleted) return;
        var warning = change.Latest.As<Event>();
        var uid = warning.InvolvedObject.Uid ?? "";
        if (warning.Type != "Warning"
            || !(_jobs.ContainsKey(uid) || (_pods.TryGetValue(uid, out var pod) && !pod.IsQuiet)))
        {
            return;
        }

        // Skip repeated warnings, and BackOff, which the pod's status already shows.
        if (warning.Reason == "BackOff" || !_warnings.Add($"{uid} {warning.Reason} {warning.Message}")) return;
        var source = _jobs.TryGetValue(uid, out var job) ? job.Label : warning.InvolvedObject.Name ?? "";

        // The event of a failed container ends with its last lines, which the followed log has too.
        var message = warning.Reason == "Failed" && warning.Message?.Split('\n') is [var first, .., var last]
            ? $"{first} {last}" : warning.Message;
        _printer.PrintStatus(source, $"{warning.Reason}: {message}", Color.Yellow);
    }

    private void ReportFinished()
    {
        foreach (var pod in _pods.Values.Where(
            pod => pod.IsFinishing && (pod.OpenLogs <= 0 || HasWaited(pod.FinishSeenAt))))
        {
            pod.IsReported = true;
            if (pod.IsQuiet) continue;
            var (what, color) = PodMessages.Outcome(pod.Last!);
            _printer.PrintStatus(pod.Name, what, color);
        }

        foreach (var (uid, job) in _jobs.Where(pair => pair.Value.IsFinishing).ToList())
        {
            // The Job's completion may be observed before that of its pods. Print their final output first anyway.
            var isEarly = job.PodCount < job.Last!.Status.Succeeded + job.Last.Status.Failed
                || _pods.Values.Any(pod => pod.JobUid == uid && !pod.IsReported);
            if (isEarly && !HasWaited(job.FinishSeenAt)) continue;
            job.IsReported = true;
            job.HasFailed = job.Last.IsFailed;
            var (what, color) = JobMessages.Outcome(job.Last);
            _printer.PrintStatus(job.Label, what, color);
            if (job.HasFailed)
            {
                _printer.PrintStatus(job.Label, $"for details, run: controlplane describe job/{job.Name} "
                    + $"-n {job.Last.Metadata.Namespace}", Color.Gray);
            }
        }
    }

    private bool HasWaited(long? since) => since is { } start && _time.GetElapsedTime(start) >= LogTimeout;

    private closed record Input;

    private sealed record ObjectChanged(CacheChange Change) : Input;

    private sealed record LogLine(string Source, string Text) : Input;

    private sealed record LogEnded(string PodUid) : Input;

    private sealed record Interrupted(string Error) : Input;

    private sealed record FollowedJob(string Name, bool IsApplied)
    {
        public string Label => $"job/{Name}";

        public Job? Last { get; set; }

        public int PodCount { get; set; }

        public long? FinishSeenAt { get; set; }

        public bool IsReported { get; set; }

        public bool HasFailed { get; set; }

        public bool IsFinishing => FinishSeenAt is not null && !IsReported;
    }

    private sealed record FollowedPod(string Name, string? JobUid)
    {
        public Pod? Last { get; set; }

        public long LastVersion { get; set; }

        public HashSet<string> LogsOpened { get; } = [];

        public int OpenLogs { get; set; }

        public long? FinishSeenAt { get; set; }

        public bool IsQuiet { get; set; }

        public bool IsReported { get; set; }

        public bool IsFinishing => FinishSeenAt is not null && !IsReported;
    }
}
