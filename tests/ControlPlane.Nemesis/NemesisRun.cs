using System.Diagnostics;
using ControlPlane.Harness;
using ControlPlane.Harness.Histories;
using ControlPlane.Nemesis.Faults;
using ControlPlane.Nemesis.Targets;
using ControlPlane.Nemesis.Workloads;

namespace ControlPlane.Nemesis;

/// <summary>
/// One run: starts the servers and their clients, injects a sequence of faults and checks the result.
/// </summary>
internal sealed class NemesisRun : IAsyncDisposable
{
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(120);
    private static readonly TimeSpan WatchTimeout = TimeSpan.FromSeconds(30);

    // Enough watches to keep the stream's writer busy when the next revision arrives.
    private const int WatchesOfBusyStream = 5;

    private readonly RunOptions _options;
    private readonly Scratch _scratch;
    private readonly List<FaultSpan> _faults = [];
    private readonly CancellationTokenSource _callsEnd = new();
    private readonly CancellationTokenSource _watchesEnd = new();
    private readonly List<Watcher> _watchers = [];
    private readonly List<Task> _working = [];
    private readonly List<Task> _watching = [];
    private readonly List<Call> _reads = [];

    private NemesisRun(RunOptions options, Scratch scratch, Members members)
    {
        _options = options;
        _scratch = scratch;
        Members = members;
        Journal = new();
        Group = new(members, Journal);
        Runner = new(members, Group, new Random(options.Seed));
    }

    public Members Members { get; }

    public Group Group { get; }

    public Journal Journal { get; }

    public FaultRunner Runner { get; }

    /// <summary>Starts the cluster and completes when every member responds and reports a leader.</summary>
    public static async Task<NemesisRun> StartAsync(ITarget target, RunOptions options)
    {
        var scratch = new Scratch();
        var layout = Layout.Create(scratch, options.MemberCount, target.ChangesMembers ? 2 : 0);
        var run = new NemesisRun(options, scratch, await Nemesis.Members.StartAsync(target, layout));
        try
        {
            await run.WaitForLeaderAsync();
            return run;
        }
        catch
        {
            await run.DisposeAsync();
            throw;
        }
    }

    /// <summary>Starts clients and watchers on every member. They run until <see cref="FinishAsync"/>.</summary>
    public void StartWork()
    {
        var random = new Random(_options.Seed);
        IReadOnlyList<MemberClient> Clients() => [.. Group.Members.Select(member => Group.Clients[member])];
        var count = _options.Workload.WriterCount + _options.Workload.ReaderCount;
        for (var number = 0; number < count; number++)
        {
            var caller = new Caller(number,
                number < _options.Workload.WriterCount, Clients, Journal, _options.Workload, new Random(random.Next()));
            _working.Add(Task.Run(() => caller.RunAsync(_callsEnd.Token)));
        }

        if (!Members.Target.KeepsHistory) return;
        var batches = new BatchWriter(Clients, Journal, _options.Workload, new Random(random.Next()));
        _working.Add(Task.Run(() => batches.RunAsync(_callsEnd.Token)));
        for (var member = 0; member < Members.FirstCount; member++)
        {
            foreach (var (prefix, watchCount)
                in new[] { (Caller.Prefix, 1), (Caller.ListPrefix, 1), (BatchWriter.Prefix, WatchesOfBusyStream) })
            {
                var watcher = new Watcher($"{Layout.NameOf(member)} {prefix}",
                    prefix, watchCount, member, Clients, new Random(random.Next()));
                _watchers.Add(watcher);
                _watching.Add(Task.Run(() => watcher.RunAsync(_watchesEnd.Token)));
            }
        }
    }

    /// <summary>Injects random faults for the duration of the run.</summary>
    public async Task InjectAsync()
    {
        var clock = Stopwatch.StartNew();
        var random = new Random(_options.Seed);
        var schedule = new Schedule(
            random, new(Members.HasFaultLibrary, Members.Target.KeepsHistory, Members.Target.ChangesMembers));
        await Task.Delay(TimeSpan.FromSeconds(2));
        while (clock.Elapsed < _options.Span)
        {
            var fault = schedule.Next(Group.Members, await Group.LeaderAsync());
            if (random.Next(4) > 0) await InjectAsync(fault);
            else await Task.WhenAll(InjectAsync(fault), InjectAsync(schedule.Next(Group.Members, null)));
            await Task.Delay(schedule.NextDelay());
            Runner.RestartExited();
        }
    }

    /// <summary>Injects one fault and completes when it is healed.</summary>
    public async Task InjectAsync(Fault fault)
    {
        Group.Log(FaultFormatter.Of(fault));
        var from = Journal.Now;
        await Runner.RunAsync(fault, CancellationToken.None);
        lock (_faults) _faults.Add(new(from, Journal.Now, fault.KeepsMajority(Group.Members.Count)));
    }

    /// <summary>Stops the workload and waits for in-flight calls.</summary>
    public async Task StopWorkAsync()
    {
        await _callsEnd.CancelAsync();
        await Task.WhenAll(_working);
    }

    /// <summary>Reads the current contents of these members and adds the reads to the history.</summary>
    public async Task ReadAtAsync(IEnumerable<int> members) =>
        _reads.AddRange(await new ConvergenceCheck(Members, Group, Journal).ReadAllAsync(members));

    /// <summary>Heals all faults, waits for the cluster to converge, and runs the checks.</summary>
    /// <returns>The violations.</returns>
    public async Task<IReadOnlyList<string>> FinishAsync()
    {
        Members.Network.Heal();
        foreach (var member in Group.Members)
        {
            Members.Disk(member).Heal();
            Members.Resume(member);
        }

        Runner.RestartExited();
        var violations = new List<string>();
        var settlement = new ConvergenceCheck(Members, Group, Journal);
        long? last = null;
        try
        {
            await settlement.ConvergeAsync();
            await StopWorkAsync();
            (var revision, var lastOfLists) = await settlement.ConvergeAsync();
            last = revision;
            await ReadAtAsync(Group.Members);
            if (await settlement.CompareHashesAsync(revision) is { } differ) violations.Add(differ);
            await WaitForWatchersAsync(lastOfLists);
        }
        catch (GuaranteeViolationException promise)
        {
            violations.Add(promise.Message);
        }

        await _callsEnd.CancelAsync();
        await _watchesEnd.CancelAsync();
        await Task.WhenAll([.. _working, .. _watching]);
        if (last is { } end && Members.Target.KeepsHistory)
        {
            violations.AddRange(await settlement.CheckReconnectingWatchAsync(end));
        }

        Check(violations, last);
        return violations;
    }

    public async ValueTask DisposeAsync()
    {
        await _callsEnd.CancelAsync();
        await _watchesEnd.CancelAsync();
        await Task.WhenAll([.. _working, .. _watching]);
        Group.Dispose();
        await Members.DisposeAsync();
        _scratch.Dispose();
        _callsEnd.Dispose();
        _watchesEnd.Dispose();
    }

    private void Check(List<string> violations, long? last)
    {
        var clock = Stopwatch.StartNew();
        var calls = Journal.Calls.SelectMany(client => client).Concat(_reads).ToList();
        var verdict = LinearizabilityChecker.Check(calls);
        if (verdict is not Verdict.Linearizable) violations.Add(verdict.ToString()!);
        var watchedCount = 0;
        if (_watchers.Count > 0)
        {
            var watches = _watchers.SelectMany(watcher => watcher.RecordsThrough(last)).ToList();
            var (history, contradictions) = Findings.Merge(watches);
            violations.AddRange(contradictions);
            // Changes that no watcher received, because it lagged or they were compacted, are checked only by reads.
            var coverages = new[] { Caller.Prefix, BatchWriter.Prefix }.Select(prefix => (Prefix: prefix,
                Watched: new WatchCoverage(watches.Where(watch => watch.KeyPrefix == prefix)))).ToList();
            var watched = Journal.Acknowledged.Select(acknowledged => acknowledged.Change)
                .Where(change => coverages.Any(coverage => change.Key.StartsWith(
                    coverage.Prefix, StringComparison.Ordinal) && coverage.Watched.Includes(change.Revision))).ToList();
            watchedCount = watched.Count;
            violations.AddRange(Findings.LostWrites(watched, history));
            violations.AddRange(Findings.Watches(watches,
                history, Members.Target.ForgetsHistoryWithSnapshots ? long.MaxValue : Group.CompactedRevision));
        }

        var outages = new Outages(Journal.Acknowledged.Select(acknowledged => acknowledged.Microseconds), _faults);
        int Count(Func<Outcome, bool> isMeant) => calls.Count(call => isMeant(call.Outcome));
        Console.WriteLine($"calls                   {calls.Count}: {outages.AcknowledgedCount} "
            + $"acknowledged changes, {Count(outcome => outcome is Outcome.Found or Outcome.Listed)} reads, "
            + $"{Count(outcome => outcome is Outcome.Unknown)} unknown, {Count(outcome => outcome is Outcome.Rejected)} "
            + "refused");
        Console.WriteLine(
            $"watchers                {_watchers.Count}, resumed {_watchers.Sum(watcher => watcher.ResumptionCount)} "
            + $"times, compacted {_watchers.Sum(watcher => watcher.CompactionCount)} times; {watchedCount} "
            + "of the acknowledged changes watched");
        Console.WriteLine($"faults                  {_faults.Count}");
        Console.WriteLine($"no write acknowledged   longest {outages.DescribeLongest(8)}");
        Console.WriteLine($"  with a majority       {Outages.Describe(outages.WithMajority())}");
        Console.WriteLine($"  without               {Outages.Describe(outages.WithoutMajority())}");
        Console.WriteLine($"verdict                 {(verdict is Verdict.Linearizable ? verdict : "see below")}, "
            + $"found in {clock.Elapsed.TotalSeconds:0.0} s");
        foreach (var promise in violations.Take(10)) Console.WriteLine($"BROKEN: {promise}");
        Console.WriteLine(
            violations.Count == 0 ? "all checks passed" : $"{violations.Count} violations; seed {_options.Seed}");
    }

    private async Task WaitForWatchersAsync(long revision)
    {
        var clock = Stopwatch.StartNew();
        while (_watchers.Any(watcher => watcher.Reached < revision) && clock.Elapsed < WatchTimeout)
        {
            await Task.Delay(50);
        }
    }

    private async Task WaitForLeaderAsync()
    {
        var clock = Stopwatch.StartNew();
        while (true)
        {
            var responses = await Group.StatusAsync();
            if (responses.Count == Members.FirstCount && responses.All(response => response.Status.Leader != 0)) return;
            if (clock.Elapsed > StartTimeout
                || Enumerable.Range(0, Members.FirstCount).Any(member => Members.ExitOf(member) is not null))
            {
                var state = string.Join('\n', Enumerable.Range(0, Members.FirstCount)
                    .Select(member => $"{Layout.NameOf(member)}:\n{Members.LastLines(member)}"));
                throw new GuaranteeViolationException(
                    $"the cluster did not start in {StartTimeout.TotalSeconds} s\n{state}");
            }

            await Task.Delay(100);
        }
    }
}
