using System.Collections.Concurrent;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.Apps.Releases;
using ControlPlane.Cli.Apps.Operations;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;
using ControlPlane.Client.Http;
using ControlPlane.Client.Informers;

namespace ControlPlane.Cli.Jobs;

/// <summary>Prints a job's output to standard output, and what happens to it to standard error.</summary>
internal sealed class JobWatcher(Cluster cluster, Terminal terminal, string name)
{
    // Each read of the log asks every node. A change of a pod shortens the wait to the minimum.
    private static readonly TimeSpan IntervalMin = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan IntervalMax = TimeSpan.FromSeconds(1);

    // After the loss of a server, an agent with the last lines needs a moment to reconnect.
    private const int FinalReadsMax = 20;

    private readonly HashSet<string?> _missingNodes = [];
    private readonly JobStore _store = new(cluster.Client, cluster.Namespace);
    private readonly HashSet<string> _reported = [];
    private readonly HashSet<string> _attached = [];
    private readonly ConcurrentQueue<Pod> _deletedPods = new();
    private bool _hasShownOutput;

    /// <summary>The tasks whose output is printed, or null for all.</summary>
    public IndexSet? Indexes { get; init; }

    public bool IsJson { get; init; }

    public PortForwarder? Ports { get; init; }

    /// <summary>Whether to connect this process's streams to the task.</summary>
    public bool Attaches { get; init; }

    public bool HasTty { get; init; }

    private string Arguments => cluster.HasExplicitNamespace ? $"{name} -n {cluster.Namespace}" : name;

    /// <summary>Prints the name for a script, and the next steps for a user.</summary>
    public int Detach()
    {
        PrintNextSteps();
        terminal.Out.WriteLine(name);
        return ExitCode.Success;
    }

    /// <summary>Prints the output of every attempt.</summary>
    public async Task<int> PrintLogsAsync(bool follows, CancellationToken stop)
    {
        var job = await _store.GetAsync(name, stop);
        if (Indexes?.Except(job.Indexes) is { Count: > 0 } unknown)
        {
            throw new InputException($"--index: job {name} has no task {unknown}; choose from {job.Indexes}");
        }

        foreach (var attempt in job.Attempts.SkipLast(follows ? 1 : 0))
        {
            await PrinterOf(job).PrintAsync(QueryOf(attempt), follows: false, stop);
        }

        return follows ? await FollowAsync(stop) : ExitCode.Success;
    }

    /// <summary>Follows the latest attempt to its end, through any outage.</summary>
    /// <returns>The exit code of the first task that failed, or 0.</returns>
    public async Task<int> FollowAsync(CancellationToken stop)
    {
        try
        {
            return PrintOutcome(await WatchAsync(stop));
        }
        catch (Exception failure) when (failure is not UserException)
        {
            terminal.Error.WriteLine($"Stopped following; job {name} goes on.");
            PrintNextSteps();
            throw;
        }
    }

    private async Task<SubmittedJob> WatchAsync(CancellationToken stop)
    {
        var job = await _store.GetAsync(name, stop);
        var first = job.Latest;
        var printer = PrinterOf(job);
        var labeled = _store.QueryOf(JobMarkers.NameOf(first.Metadata));
        await using var informers = new InformerGroup(cluster.Client, TimeProvider.System)
        {
            OnInterrupted = (_, error) => Report($"reconnecting: {error.Message}"),
        };
        var jobs = informers.Watch(Job.Resource, labeled);
        var pods = informers.Watch(Pod.Resource, labeled);
        using var deletions = pods.OnChange(change => KeepIfDeleted(change, first));
        var events = informers.Watch(Event.Resource, _store.FailedCreates);
        var notes = informers.Watch(Event.Resource, _store.TaskEvents);
        await informers.WhenSynced(stop);
        var finalReadCount = 0;
        while (true)
        {
            // Before the log is read, so that the last read has all of it.
            job = AttemptIn(jobs.Views<Job>(), pods.Views<Pod>());
            await ConnectToTaskAsync(job, stop);
            var isRead = await TryPrintOutputAsync(job, printer, QueryOf(first), stop);
            var isWhole = !job.Pods.Any(pod => _missingNodes.Contains(pod.Spec.NodeName));
            ReportFiles(job, notes.Views<Event>());
            while (_deletedPods.TryDequeue(out var deleted)) ReportDisruption(deleted);
            if (job.Latest.IsFinished && isRead)
            {
                finalReadCount++;
                if (isWhole || finalReadCount == FinalReadsMax) break;
            }

            ReportProgress(job, events.Views<Event>());
            await Task.Delay(IntervalMin, TimeProvider.System, stop);
            await informers.WaitAsync(IntervalMax - IntervalMin, stop);
        }

        // The watch of the pods can be behind that of the Job.
        if (job.Latest.IsComplete && job.Pods.All(pod => pod.IsFinished)) return job;
        return AttemptIn(job.Attempts, await cluster.Client.ListAsync<Pod>(labeled, stop));

        SubmittedJob AttemptIn(IEnumerable<Job> attempts, List<Pod> tasks)
        {
            var followed = attempts.Where(one => SubmittedJob.RetryOf(one) <= SubmittedJob.RetryOf(first));
            return SubmittedJob.Group(followed, tasks).Find(one => one.Latest.Metadata.Uid == first.Metadata.Uid)
                ?? throw new UserException($"job {name} was deleted");
        }
    }

    // Forwarded ports and the terminal lead to the running task with the lowest index.
    private async Task ConnectToTaskAsync(SubmittedJob job, CancellationToken stop)
    {
        var running = job.Pods.Where(pod => pod.Status.Phase == PodPhase.Running).MinBy(JobMarkers.IndexOf);
        Ports?.Target = running;
        if (Attaches && running is not null) await AttachAsync(running, stop);
    }

    /// <returns>False if there is a log to print, and it could not be read.</returns>
    private async Task<bool> TryPrintOutputAsync(
        SubmittedJob job, HistoryPrinter printer, HistoryQuery query, CancellationToken stop)
    {
        _missingNodes.Clear();
        var hasOutput = job.Latest.IsFinished || job.Latest.Status.Failed > 0 || job.Pods.Any(pod => pod.IsBound);
        var isShownByAttach = _hasShownOutput || (Attaches && !job.Latest.IsFinished);
        if (!hasOutput || isShownByAttach) return true;
        return await printer.TryPrintNewAsync(query, stop);
    }

    // A pod can be disrupted and deleted between two looks at the cache.
    private void KeepIfDeleted(CacheChange change, Job attempt)
    {
        if (!change.IsDeleted) return;
        var pod = change.Latest.As<Pod>();
        if (pod.Metadata.ControllerRef?.Uid == attempt.Metadata.Uid) _deletedPods.Enqueue(pod);
    }

    private async Task AttachAsync(Pod pod, CancellationToken stop)
    {
        if (!_attached.Add(pod.Metadata.Uid)) return;
        if (HasTty) terminal.Error.WriteLine($"Running on {pod.Spec.NodeName}; press Enter for a prompt.");
        var store = new AppStore(cluster.Client, cluster.Namespace, name);
        try
        {
            await AppRun.OnTerminalAsync(new AppSession(cluster, store, terminal, Timeout.InfiniteTimeSpan),
                (task, input, output) => task.ExecAsync(pod.ToKey(), JobManifest.Container, [], input, output, stop),
                HasTty);
            _hasShownOutput = true;
        }
        catch (UserException lost)
        {
            terminal.Error.WriteLine($"warning: {lost.Summary}");
            terminal.Error.WriteLine($"  if it runs: kubectl attach -it {pod.Metadata.Name} -n {cluster.Namespace}");
        }
    }

    private void ReportFiles(SubmittedJob job, List<Event> notes)
    {
        var notesOf = notes.ToLookup(note => note.InvolvedObject.Uid);
        foreach (var pod in job.Pods)
        {
            var task = $"task {JobMarkers.IndexOf(pod)}";
            foreach (var note in notesOf[pod.Metadata.Uid]) Report($"{task}: {note.Message}");
            if (pod.Status.Conditions.Find(JobMarkers.FilesNotKept) is not { } lost) continue;
            Report($"warning: {task}: not kept: {lost.Message}");
        }
    }

    private void ReportProgress(SubmittedJob job, List<Event> events)
    {
        foreach (var pod in job.Pods) ReportDisruption(pod);
        ReportFailures(job);

        // Some tasks of a sweep always wait, with ever new counts in their messages.
        if (job.Latest.IsFinished || job.Pods.Any(pod => pod.IsReady) && !job.IsGang) return;
        var reason = TaskNotes.WaitOf(job) ?? TaskMessages.WaitOf(job, events, TimeProvider.System.GetUtcNow());
        if (reason is null) return;
        Report($"waiting: {reason}", string.Concat(reason.Where(char.IsLetter)));
    }

    private void ReportDisruption(Pod pod)
    {
        if (TaskMessages.DisruptionOf(pod) is not { } cause) return;
        if (TaskNotes.IsRejected(pod)) Report($"node {pod.Spec.NodeName} cannot start a task: {cause}");
        else if (pod.Status.Reason == JobMarkers.RedirectedReason) Report(cause);
        else Report($"task {JobMarkers.IndexOf(pod)} was interrupted: {cause}", pod.Metadata.Uid);
    }

    private int PrintOutcome(SubmittedJob job)
    {
        ReportFiles(job, []);
        var fetch = $"  results:   controlplane job fetch {Arguments}";
        if (job.Latest.IsComplete)
        {
            terminal.Error.WriteLines([$"Job {name} succeeded", fetch]);
            return ExitCode.Success;
        }

        ReportFailures(job);
        if (TaskNotes.FailureWithoutTaskOf(job) is { } cause) Report(cause);
        var tasks = job.Indexes.Count > 1 && !job.IsGang ? $": tasks {job.Unfinished}" : "";
        var summary = job.IsCanceled ? $"Job {name} was canceled{TaskNotes.CancelerOf(job)}"
            : $"Job {name} failed{tasks}";
        terminal.Error.WriteLines([summary, fetch, $"  try again: controlplane job retry {Arguments}"]);
        return job is { IsCanceled: false, FirstFailure: { } first } ? first.ExitCode : ExitCode.Failed;
    }

    private void ReportFailures(SubmittedJob job)
    {
        if (job.FirstFailure is { } first) Report(first.Message);
        foreach (var pod in job.FailedPods) Report(TaskFailure.Of(pod).Message);
    }

    private void PrintNextSteps() => terminal.Error.WriteLines([
        $"  follow it: controlplane job logs -f {Arguments}",
        $"  stop it:   controlplane job cancel {Arguments}",
    ]);

    // Prints each subject once. The informers call it too.
    private void Report(string message, string? subject = null)
    {
        lock (_reported)
        {
            if (_reported.Add(subject ?? message)) terminal.Error.WriteLine(message);
        }
    }

    // Nodes may still have the log of a deleted job of this name.
    private HistoryQuery QueryOf(Job attempt) => new(cluster.Namespace)
    {
        Owner = $"Job/{attempt.Metadata.Name}",
        Since = attempt.Metadata.CreationTimestamp,
    };

    private HistoryPrinter PrinterOf(SubmittedJob job)
    {
        var history = new LogHistoryClient(cluster.Connection);
        var format = new LogFormat(HasTimestamps: false, IsJson);
        return new(terminal, (query, stop) => history.ReadAsync(query, stop).Where(IsWanted), format)
        {
            HasLabels = (Indexes ?? job.Indexes).Count > 1,
        };
    }

    // A task's pod is named JOB-INDEX-SUFFIX.
    private bool IsWanted(HistoryLine line)
    {
        if (line.Kind == HistoryKind.MissingNode) _missingNodes.Add(line.Label);
        if (line.Kind != HistoryKind.Output) return line.Kind != HistoryKind.Event;
        if (Indexes is null) return true;
        return line.Pod?.Split('-') is [.., var text, _] && int.TryParse(text, out var at) && Indexes.Contains(at);
    }
}
