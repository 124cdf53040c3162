using ControlPlane.Api.Rules;
using ControlPlane.Api.Selectors;
using ControlPlane.ApiServer.Live;
using ControlPlane.Applying;
using ControlPlane.Cli.Runtime;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Problems;

namespace ControlPlane.Cli.Objects;

/// <summary>Follows one object for <c>apply --wait</c>, and prints its progress and its problems.</summary>
internal sealed class ApplyWaiter(Cluster cluster, Terminal terminal, ResourceObject applied)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    // The problems lag behind a write, so their absence proves nothing at first.
    private static readonly TimeSpan ProblemLag = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan FirstStatusTimeout = TimeSpan.FromSeconds(10);

    // As for a worker in `deploy`.
    private static readonly TimeSpan UptimeMin = TimeSpan.FromSeconds(3);

    private readonly string _label = ObjectLabel.Of(applied);
    private readonly HashSet<(string Id, string Symptom)> _printedProblems = [];
    private readonly bool _mustStayUp =
        ObjectReadiness.Of(applied, applied)?.IsServing == false && ObjectReadiness.LacksProbe(applied);

    private volatile ObjectReadiness? _watched = ObjectReadiness.Of(applied, applied);
    private ObjectReadiness? _reported;

    private TimeSpan? _readyAt;
    private IReadOnlyList<ReportedProblem> _problems = [];

    private ResourceObject Applied { get; } = applied;

    private bool IsReady => _reported?.State == ReadinessState.Ready;

    private bool HasFailed => _reported?.State == ReadinessState.Failed;

    /// <summary>Waits until all objects are ready, one has failed or the timeout expires.</summary>
    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(Cluster cluster, Terminal terminal, IEnumerable<ResourceObject> objects,
        TimeSpan timeout, CancellationToken cancellationToken)
    {
        var time = TimeProvider.System;
        var started = time.GetTimestamp();
        var open = objects.Select(item => new ApplyWaiter(cluster, terminal, item))
            .Where(waiter => waiter._watched is not null).ToList();
        using var watching = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var watches = open.GroupBy(waiter => (waiter.Applied.Resource, waiter.Applied.Namespace))
            .Select(group => WatchAsync(cluster, terminal, [.. group], watching.Token)).ToList();
        try
        {
            await Poll.UntilAsync(ReportAllAsync, Interval, timeout, time, cancellationToken);
        }
        finally
        {
            await watching.CancelAsync();
            await Task.WhenAll(watches).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        var failed = open.FindAll(waiter => waiter.HasFailed);
        foreach (var waiter in failed.Count > 0 ? failed : open) waiter.PrintFailure(timeout);
        return open.Count == 0 ? ExitCode.Success : ExitCode.Failed;

        async Task<bool> ReportAllAsync()
        {
            if (watches.Find(watch => watch.IsFaulted) is { } broken) await broken;
            var waited = time.GetElapsedTime(started);
            foreach (var waiter in open) await waiter.ReportAsync(waited, cancellationToken);
            open.RemoveAll(waiter => waiter.IsReady);
            return open.Count == 0 || open.Exists(waiter => waiter.HasFailed);
        }
    }

    /// <summary>Requests that failed before the write are no evidence against it, and it may fix them.</summary>
    public static bool IsWaitedFor(ReportedProblem problem) =>
        ProblemOutput.NeedsAttention(problem) && !TrafficProblems.IsSymptom(problem.Symptom);

    // A poll could miss the end of a Job that its TTL deletes at once.
    private static async Task WatchAsync(
        Cluster cluster, Terminal terminal, List<ApplyWaiter> siblings, CancellationToken cancellationToken)
    {
        var byName = siblings.ToLookup(waiter => waiter.Applied.Name);
        var first = siblings.MinBy(waiter => waiter.Applied.ResourceVersion)!.Applied;
        var query = new ListQuery(first.Namespace, null, byName.Count == 1 ? FieldSelector.ForName(first.Name) : null);
        var stream = CommandWatch.Create(terminal);
        stream.Revision = first.ResourceVersion;
        await stream.RunAsync(cluster.Client, first.Resource, query, list =>
        {
            var listed = list.Items.ToDictionary(item => item.Name);
            foreach (var waiter in siblings) waiter.Observe(listed.GetValueOrDefault(waiter.Applied.Name));
        }, (type, item) =>
        {
            foreach (var waiter in byName[item.Name].Where(one => one.Applied.ResourceVersion < item.ResourceVersion))
            {
                waiter.Observe(type == WatchEventType.Deleted ? null : item);
            }
        }, cancellationToken);
    }

    private void Observe(ResourceObject? current)
    {
        var hasEnded = _watched!.State is ReadinessState.Ready or ReadinessState.Failed;
        if (current is not null || !hasEnded) _watched = ObjectReadiness.Of(Applied, current);
    }

    private async Task ReportAsync(TimeSpan waited, CancellationToken cancellationToken)
    {
        var readiness = _watched!;
        if (readiness.State is ReadinessState.Undetermined or ReadinessState.Unreported && waited < ProblemLag) return;
        var hasEnded = readiness is { State: ReadinessState.Ready, IsServing: false };
        var problems = hasEnded ? [] : await ProblemOutput.FindAsync(cluster, Applied.Key, cancellationToken);
        _problems = problems ?? _problems;
        _readyAt = readiness.IsServing ? _readyAt ?? waited : null;
        if (problems is not null) readiness = Resolve(readiness, waited);
        else if (readiness.IsServing) readiness = new(ReadinessState.Progressing, "cannot be checked");
        var isNew = readiness.Detail != _reported?.Detail;
        _reported = readiness;
        if (HasFailed) return;

        if (isNew) terminal.Out.WriteLine($"{_label} {readiness.Detail}");
        foreach (var problem in _problems.Where(IsWorthPrinting))
        {
            ProblemOutput.Print(terminal.Out, problem, indent: "  ");
        }
    }

    // The progress already shows that it is starting.
    private bool IsWorthPrinting(ReportedProblem problem) =>
        problem.Symptom != PodProblem.Starting && _printedProblems.Add((problem.Id, problem.Symptom));

    // A risk or a failed backup has its own ID, and does not keep an object from working.
    private bool IsOwnFault(ReportedProblem problem) => ProblemOutput.NeedsAttention(problem)
        && problem.Id == ObjectProblemId.Format(Applied.Key, ProblemRank.ServiceDown);

    // Combines the object's status with the cluster's verdict.
    private ObjectReadiness Resolve(ObjectReadiness readiness, TimeSpan waited) => readiness.State switch
    {
        ReadinessState.Undetermined or ReadinessState.Unreported when _problems.Any(IsWaitedFor) =>
            new(ReadinessState.Progressing, "has a problem"),
        ReadinessState.Ready when readiness.IsServing && _problems.Any(IsOwnFault) =>
            new(ReadinessState.Progressing, "has a problem"),
        ReadinessState.Ready when _mustStayUp && waited - _readyAt < UptimeMin =>
            new(ReadinessState.Progressing, $"has no probe, and must stay up for {UptimeMin.TotalSeconds} s"),
        ReadinessState.Undetermined when _problems.Any(problem => problem.Symptom != PodProblem.Starting) =>
            new(ReadinessState.Ready, "has a warning"),
        ReadinessState.Undetermined => readiness with { State = ReadinessState.Ready },
        ReadinessState.Unreported when waited >= FirstStatusTimeout =>
            new(ReadinessState.Ready, "still has no status, and is not waited for"),
        _ => readiness,
    };

    private void PrintFailure(TimeSpan timeout)
    {
        var when = HasFailed ? "" : $"after {Durations.Age(timeout)} (--timeout), ";
        terminal.Error.WriteLine($"error: {when}{_label} {_reported?.Detail ?? "is not checked yet"}");
        foreach (var problem in _problems) ProblemOutput.Print(terminal.Error, problem, indent: "  ");
        if (_problems.Count > 0) return;
        var place = Applied.Namespace is null ? "" : $" -n {Applied.Namespace}";
        terminal.Error.WriteLine($"  Next: controlplane describe {_label}{place}");
    }
}
