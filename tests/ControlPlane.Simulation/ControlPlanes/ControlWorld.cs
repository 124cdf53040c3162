using System.Globalization;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Clients;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Simulation.Checking;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>
/// A whole control plane on an in-memory store, with the real API pipeline, controllers, scheduler and agents. It runs
/// under one seed's faults, and must converge after they stop.
/// </summary>
internal sealed class ControlWorld
{
    // Longer than any controller backoff, and than the eviction timeout of a lost node.
    private static readonly TimeSpan ConvergenceTimeout = TimeSpan.FromMinutes(30);

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan IdlePeriod = TimeSpan.FromMinutes(3);

    private const int QuietPolls = 6;
    private const int KeptLines = 150;

    private readonly NodeLossTimes _nodeLoss = new()
    {
        GracePeriod = TimeSpan.FromSeconds(20),
        NotReadyTolerationSeconds = 15,
        UnreachableTolerationSeconds = 15,
    };

    private readonly SimulatedTime _time = new();
    private readonly SeededRandom _random;
    private readonly LocalStore _store = new();
    private readonly ApiPipeline _pipeline;
    private readonly InProcessClient _api;
    private readonly ObjectLedger _ledger = new();
    private readonly List<SimulatedHost> _machines = [];
    private readonly Queue<string> _log = new();
    private readonly HashSet<string> _idleUsageWrites = [];
    private readonly bool _keepsLog;
    private readonly SilenceFaults? _silence;
    private SimulatedServer? _leader, _follower;
    private ReleaseTenant? _releases;
    private Task _prepared = Task.CompletedTask;
    private Task _worked = Task.CompletedTask;
    private Task _framework = Task.CompletedTask;
    private Task _faults = Task.CompletedTask;
    private Task _crash = Task.CompletedTask;
    private TimeSpan _nextPoll;
    private TimeSpan _readAt;
    private TimeSpan? _idleSince;
    private string? _missing;
    private int _loggedCount;
    private bool _hasBegun;
    private Exception? _bug;
    private int _quietPollCount;

    /// <param name="directories">One data directory per host.</param>
    public ControlWorld(ulong seed, IReadOnlyList<string> directories, bool keepsLog)
    {
        _keepsLog = keepsLog;
        _random = new SeededRandom(seed);
        Plan = ControlPlan.Generate(_random) with { HasWorkflows = seed % 3 == 2, HasBorrowers = seed % 4 == 3 };
        Plan = Plan with { IsMixed = seed % 4 == 0 };
        _pipeline = new ApiPipeline(
            _store, KindTable.Served, _time, new SeededIds(_random), _nodeLoss, NullLogger.Instance);
        _api = new InProcessClient(_pipeline);
        for (var number = 0; number < Plan.NodeCount; number++)
        {
            _machines.Add(new SimulatedHost(number, directories[number], _api, _time, _random, _nodeLoss, Log)
            {
                IsMixed = Plan.IsMixed,
            });
        }

        // Pings wake the leader every second, which would slow down all seeds.
        if (seed % 5 == 1) _silence = new(_api, _machines, _time, _random);
    }

    public ControlPlan Plan { get; }

    public TimeSpan Elapsed => _time.Elapsed;

    /// <summary>A fingerprint that is equal for two runs of one seed by the same binary.</summary>
    public ulong RunFingerprint => _ledger.RunFingerprint;

    public int WriteCount => _ledger.WriteCount;

    public IEnumerable<string> EventLog => _log.Concat(_ledger.Written.Skip(_loggedCount).Where(IsWork));

    /// <summary>Called when no task is runnable. Checks the new writes and advances time to the next event.</summary>
    /// <returns>False if the run is over.</returns>
    /// <exception cref="GuaranteeViolationException">An invariant was violated.</exception>
    public bool Advance()
    {
        if (!_hasBegun)
        {
            Start();
            return true;
        }

        if (_bug is not null) throw _bug;
        Guarantee.That(_follower?.HasWrittenAsFollower != true, this, static _ => "a follower tries to write");
        var progressCount = _ledger.Workflows.ProgressCount;
        if (Plan.IsMixed) CheckGangs();
        _ledger.Read(_store.Latest);
        foreach (var task in (Task[])[_prepared, _worked, _framework, _faults, _crash, _pipeline.Feeds.Completion])
        {
            if (task.IsFaulted) throw task.Exception.GetBaseException();
        }

        foreach (var written in _ledger.Written.Skip(_loggedCount).Where(IsWork)) Log(written);
        _loggedCount = _ledger.Written.Count;
        if (_ledger.Workflows.ProgressCount > progressCount && TryCrashBetweenSteps()) return true;
        if (_time.Elapsed >= _nextPoll && !Poll()) return false;
        _time.Advance(_nextPoll);
        return true;
    }

    private void CheckGangs()
    {
        var canLeaderAct = _leader?.Line is { IsDead: false, IsCut: false } line && line.StalledUntil <= _readAt;
        _ledger.Gangs.Advance(_time.Elapsed - _readAt, canLeaderAct);
        _readAt = _time.Elapsed;
    }

    // No time has passed since the write, so the leader has not even received its response.
    private bool TryCrashBetweenSteps()
    {
        if (_faults.IsCompleted || _ledger.HasTwoLeaders || _leader!.Line.IsDead) return false;
        if (!_random.NextBool(0.2)) return false;
        _crash = Task.Run(() =>
        {
            Log("the leader crashes between two steps");
            Elect();
        });
        return true;
    }

    private void Elect()
    {
        _leader!.Crash();
        Lead();
    }

    private void Start()
    {
        _hasBegun = true;
        _prepared = Task.Run(async () =>
        {
            await new Bootstrap(_pipeline, static () => "", new(), NullLogger.Instance)
                .RunAsync(CancellationToken.None);
            foreach (var machine in _machines) machine.Start();
            Lead();
            _worked = new Tenant(_api, EvictAsync, _time, _random, Log)
                .WorkAsync(Plan.FaultDuration, Plan.HasWorkflows);
            if (Plan.HasBorrowers)
            {
                _worked = Task.WhenAll(
                    _worked, new BorrowerTenant(_api, _machines, _time, _random).WorkAsync(Plan.FaultDuration));
            }

            if (Plan.IsMixed) _worked = Task.WhenAll(_worked, RunMixedTenantsAsync());
            _faults = InjectFaultsAsync();
            if (_silence is not null) _faults = Task.WhenAll(_faults, _silence.FollowAsync(_faults));
            if (!Plan.HasFramework) return;
            var batch = """{"metadata":{"name":"batch","labels":{"controlplane.dev/queue":"batch"}}}"""u8.ToArray();
            await _api.CreateAsync(Queue.Resource, null, batch, new(), default);
            await _api.CreateAsync(Namespace.Resource, null, batch, new(), default);
            _framework = new MesosTenant(() => _leader!, _time, _random, Log).WorkAsync(Plan.FaultDuration);
        });
        _nextPoll = PollInterval;
    }

    private Task RunMixedTenantsAsync()
    {
        var client = ClientOf("default");
        _releases = new ReleaseTenant(_api, client, _random);
        return Task.WhenAll(
            _releases.WorkAsync(Plan.FaultDuration),
            new ServiceTenant(client, _random).WorkAsync(Plan.FaultDuration),
            new GpuTenant(ClientOf, Plan.NodeCount, _random).WorkAsync(Plan.FaultDuration),
            new NodeDrainer(_api, client, EvictAsync, _time, _random).WorkAsync(Plan.FaultDuration, _machines));

        TenantClient ClientOf(string @namespace) => new(_api, @namespace, _time, _random, Log);
    }

    private Task EvictAsync(ResourceKey pod) =>
        _pipeline.EvictAsync(pod, new(Caller.Server, null, null, null, null, DryRun: false, []), default);

    /// <summary>Checks for convergence. Returns true if the run continues.</summary>
    private bool Poll()
    {
        _nextPoll = _time.Elapsed + PollInterval;
        if (!_worked.IsCompleted || !_faults.IsCompleted || _leader is null) return true;
        var busy = _ledger.Written.Find(IsWork);
        // Replicas move minutes after a node has returned. The cluster must then converge again, by the same deadline.
        if (_ledger.HasReplicaMove) _idleSince = null;
        CheckUsageWrites();
        _ledger.ClearWritten();
        _loggedCount = 0;
        _missing = _framework.IsCompleted
            ? ConvergenceCheck.Missing(_store.Latest, Plan.NodeCount) ?? _releases?.Missing(_store.Latest)
            : "the framework still waits for an update";
        if (_idleSince is { } since)
        {
            Guarantee.That(busy is null, busy, static busy => $"the cluster has converged but still writes: {busy}");
            return _time.Elapsed - since < IdlePeriod;
        }

        // The last events and status counts may follow shortly after the last pod change.
        _quietPollCount = _missing is null && busy is null ? _quietPollCount + 1 : 0;
        if (_quietPollCount == QuietPolls)
        {
            Log("the cluster has converged");
            _idleSince = _time.Elapsed;
        }

        Guarantee.That(
            _time.Elapsed < Plan.FaultDuration + ConvergenceTimeout, this,
            static world =>
                $"the cluster does not converge: {world._missing ?? "something is written all the time"}");
        return true;
    }

    // A queue's usage is stored every five minutes, which is longer than the idle period.
    private void CheckUsageWrites()
    {
        if (_idleSince is null)
        {
            _idleUsageWrites.Clear();
            return;
        }

        foreach (var written in _ledger.Written.Where(IsUsage))
        {
            Guarantee.That(_idleUsageWrites.Add(written), written, static write => $"an idle cluster repeats: {write}");
        }
    }

    private static bool IsUsage(string written) => written.Contains("/queueusages/");

    // An idle cluster only writes node heartbeats and the queues' usage, and deletes expired events. No proxy ever
    // reports here, so the Ingress repeats its event about that.
    private static bool IsWork(string written) =>
        !written.Contains("/leases/") && !written.Contains("/core/nodes/") && !IsUsage(written)
        && !written.Contains($"/events/default/{ServiceTenant.Ingress}.")
        && !written.StartsWith("deleted /registry/core/events/", StringComparison.Ordinal);

    private void Lead()
    {
        _leader = (_follower ?? StartServer()).Elect();
        // Without a follower, the next leader starts cold, as after a restart of all servers.
        _follower = _random.NextBool(0.75) ? StartServer() : null;
        Log("another server leads");
    }

    private SimulatedServer StartServer()
    {
        var server = new SimulatedServer(
            _api, _store, _time, _random, _nodeLoss, new LineLogger(OnLogLine, OnControllerError),
            servesMesos: Plan.HasFramework, pings: _silence?.OfLeader, recoversReleases: Plan.IsMixed);
        Degrade(server.Line);
        return server;
    }

    // Faults interrupt watches constantly, and those messages would flood the log.
    private void OnLogLine(string line)
    {
        if (!line.StartsWith("the watch of", StringComparison.Ordinal)) Log(line);
    }

    // API errors and timeouts are expected. Any other exception in a controller is a bug.
    private void OnControllerError(Exception met)
    {
        if (met is not ApiException and not OperationCanceledException) _bug ??= met;
    }

    private async Task InjectFaultsAsync()
    {
        foreach (var machine in _machines) Degrade(machine.Line);
        while (_time.Elapsed < Plan.FaultDuration)
        {
            var pause = Plan.FaultInterval > TimeSpan.Zero
                ? Plan.FaultInterval * (0.5 + _random.Fraction())
                : Plan.FaultDuration;
            await PauseAsync(pause);
            if (Plan.FaultInterval > TimeSpan.Zero) await FailAsync();
        }

        foreach (var machine in _machines)
        {
            machine.Start();
            Heal(machine.Line!);
        }

        Heal(_leader!.Line);
        _follower?.Crash();

        // A silence may still be ending, and the leader may crash until then.
        _follower = null;
        Log("faults stop");
    }

    private async Task FailAsync()
    {
        if (_silence is not null && _random.NextBool(0.5))
        {
            await _silence.InjectAsync(Elect, Log);
            return;
        }

        var machine = _random.Pick(_machines);
        switch (_random.Below(Plan.HasClockJumps ? 8 : 7))
        {
            case 0 or 1:
                // The next leader's caches are then stale.
                if (_follower is not null && _random.NextBool(0.5))
                {
                    StallCaches(_follower.Line, Pod.Resource.Kind, 20_000);
                    await PauseAsync(TimeSpan.FromSeconds(5));
                }

                Log("the leader crashes");
                _leader!.Crash();
                await PauseAsync(TimeSpan.FromMilliseconds(_random.Between(1, 5_000)));
                Lead();
                break;
            case 2:
                // The old leader learns late that it was deposed.
                Log("the leader is deposed");
                var deposed = _leader!;
                deposed.IsFenced = _random.NextBool(0.5);
                _ledger.HasTwoLeaders = !deposed.IsFenced;
                Lead();
                // The old leader keeps writing, and the new one sees some of those writes late.
                var late = _random.Pick<GroupVersionKind?>([null, Job.Resource.Kind, Pod.Resource.Kind]);
                StallCaches(_leader!.Line, late, 5_000);
                await PauseAsync(TimeSpan.FromMilliseconds(_random.Between(1, 1_000)));
                deposed.Crash();

                // The ledger reads the writes after this step.
                await PauseAsync(TimeSpan.FromMilliseconds(1));
                _ledger.HasTwoLeaders = false;
                break;
            case 3:
                Log("an agent crashes");
                machine.Crash();
                await PauseAsync(TimeSpan.FromMilliseconds(_random.Between(1, 60_000)));
                machine.Start();
                Degrade(machine.Line);
                break;
            case 4:
                Log("an agent is cut off");
                machine.Line!.IsCut = true;
                await PauseAsync(TimeSpan.FromMilliseconds(_random.Between(1, 60_000)));
                machine.Line!.IsCut = false;
                break;
            case 5:
                Log("the leader cannot reach its store");
                var line = _leader!.Line;
                line.IsCut = true;
                await PauseAsync(TimeSpan.FromMilliseconds(_random.Between(1, 20_000)));
                line.IsCut = false;
                break;
            case 6:
                StallCaches(_leader!.Line, null, 20_000);
                break;
            default:
                _time.Jump += TimeSpan.FromSeconds(_random.Between(1, 600));
                Log($"the clocks jump; it is {_time.GetUtcNow():HH:mm:ss} now");
                break;
        }
    }

    // A null kind stalls all caches.
    private void StallCaches(FaultyApiClient line, GroupVersionKind? kind, int millisecondsMax)
    {
        var stall = TimeSpan.FromMilliseconds(_random.Between(1, millisecondsMax));
        var which = kind is { } one ? $" of {one.Kind}s" : "";
        Log($"a server's caches{which} stall for {stall.TotalSeconds:F1} s");
        line.StalledKind = kind;
        line.StalledUntil = _time.Elapsed + stall;
    }

    private Task PauseAsync(TimeSpan span) => _time.PauseAsync(span, CancellationToken.None);

    private void Degrade(FaultyApiClient? line)
    {
        if (line is null || _time.Elapsed >= Plan.FaultDuration) return;
        line.LossRate = Plan.LossRate;
        line.LatencyMillisecondsMax = Plan.LatencyMillisecondsMax;
        line.LagMillisecondsMax = Plan.LagMillisecondsMax;
    }

    private static void Heal(FaultyApiClient line)
    {
        line.LossRate = 0;
        line.LatencyMillisecondsMax = 2;
        line.LagMillisecondsMax = 0;
        line.IsCut = false;
    }

    private void Log(string line)
    {
        if (!_keepsLog) return;
        _log.Enqueue(string.Create(CultureInfo.InvariantCulture, $"{_time.Elapsed.TotalSeconds,9:F3} s  {line}"));
        if (_log.Count > KeptLines) _log.Dequeue();
    }
}
