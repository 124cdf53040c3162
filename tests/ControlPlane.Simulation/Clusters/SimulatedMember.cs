using ControlPlane.Raft;
using ControlPlane.Replica;
using ControlPlane.Replica.Core;
using ControlPlane.Replica.Disks;
using ControlPlane.Simulation.Checking;
using ControlPlane.Simulation.Disks;
using ControlPlane.Wal.Logs;
using ControlPlane.Wal.Members;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Simulation.Clusters;

/// <summary>
/// A member with a directory that survives crashes and a drifting clock. While it is up, it runs the real replica core
/// and WAL on that directory.
/// </summary>
internal sealed class SimulatedMember
{
    public const int ElectionTicks = 10;
    public const int SlowPeerTicks = 30;
    public const int TickMicroseconds = 100_000;

    private static readonly LogOptions SmallSegments = new() { SegmentBytes = 8 << 10, SpareSegmentsMax = 1 };

    private readonly SimulatedCluster _cluster;
    private readonly ClusterIdentity _identity;
    private readonly List<ReplicaInput> _inbox = [];
    private readonly List<ReplicaInput> _batch = [];
    private readonly long _tickMicroseconds;
    private bool _isIterationScheduled;
    private bool _isTickDue;

    public SimulatedMember(SimulatedCluster cluster, ClusterIdentity identity)
    {
        _cluster = cluster;
        _identity = identity;
        Directory = new SimulatedDirectory($"/simulated/{identity.Self.Name}", cluster.Random);
        var drift = cluster.Plan.DriftMax;
        _tickMicroseconds = (long)(TickMicroseconds * (1 - drift + 2 * drift * cluster.Random.Fraction()));
    }

    public ReplicaId Id => new(_identity.Self.MemberId);

    public string Name => _identity.Self.Name;

    public SimulatedDirectory Directory { get; }

    public DurableRecord Durable { get; } = new();

    /// <summary>The running process, or null while the member is down.</summary>
    public SimulatedProcess? Running { get; private set; }

    /// <summary>The time until which the process is paused.</summary>
    public long PausedUntil { get; private set; }

    /// <summary>The extra latency of each disk operation until <see cref="StalledUntil"/>.</summary>
    public long StallMicroseconds { get; private set; }

    public long StalledUntil { get; private set; }

    /// <summary>The time before which no disk operation completes.</summary>
    public long HangsUntil { get; private set; }

    /// <summary>True once the member has learned of its removal and its host is gone.</summary>
    public bool IsRetired { get; private set; }

    private bool HasStarted { get; set; }

    public void Start()
    {
        if (Running is not null || IsRetired) return;
        var plan = _cluster.Nemesis.IsCalm ? null : _cluster.Plan;
        if (plan is { HasCrashes: true } or { HasPowerCuts: true } && _cluster.Random.NextBool(0.1))
        {
            Directory.CrashAfterOperations = _cluster.Random.Below(30);
        }

        try
        {
            var storage = MemberStorage.Open(Directory, SmallSegments);
            _identity.Claim(storage, Directory.Path);
            var incarnation = IncarnationFile.Increment(Directory, HasStarted ? (ulong)_cluster.Schedule.Now : 0);
            var process = new SimulatedProcess(_cluster, this, new MemberDisk(storage), _identity, incarnation);
            if (!HasStarted) Durable.ResetFrom(process.Core.Node);
            else if (Durable.CheckRecovery(process.Core.Node) is { } problem)
            {
                throw new GuaranteeViolationException($"{Name} must recover what was on its disk: {problem}");
            }

            Guarantee.That(
                process.Core.Node.TermAt(process.Core.Node.LastIndex) <= process.Core.Node.Term, this,
                static m => $"{m.Name} starts in a term older than its last entry's");
            HasStarted = true;
            Directory.AcceptLoss();
            Running = process;
            process.OnStarted();
            _cluster.Trace.EventLog?.Add(
                $"{Name} starts: term {process.Core.Node.Term}, log " +
                $"{process.Core.Node.CompactedTo}..{process.Core.Node.LastIndex}");
            PlanTick(process);
        }
        catch (CrashException)
        {
            // A crash during startup must leave the disk recoverable.
            Crash(IsPowerCut());
        }
        catch (Exception rejection) when (rejection is DamagedException or InvalidDataException
            or UnusableDataDirectoryException)
        {
            // A corrupt disk may fail recovery. The simulated operator then restores the sector from a mirror.
            Guarantee.That(Directory.IsCorrupt, $"{Name} must start after a crash: {rejection.Message}");
            Guarantee.That(
                !Directory.IsRedundant(Durable.NewestReceived.Value),
                $"{Name} must recover from its older snapshot and the log: {rejection.Message}");
            _cluster.Trace.EventLog?.Add($"{Name} fails to start: {rejection.Message}");
            Directory.Heal();
            PlanStart();
        }
        catch (Exception failure) when (failure is StorageFullException or StorageFailedException or IOException)
        {
            Guarantee.That(
                Directory.IsFull || Directory.HasFailed, $"{Name} must start on a healthy disk: {failure.Message}");
            Crash(isPowerCut: false);
        }
    }

    /// <summary>Crashes the process. A kill keeps all written data, and a power loss discards unsynced data.</summary>
    public void Crash(bool isPowerCut)
    {
        var ended = Running;
        Running = null;
        _inbox.Clear();
        _isTickDue = false;
        Directory.CrashAfterOperations = null;
        if (isPowerCut) Directory.CutPower();
        _cluster.Hints.OnCrashed(this, isPowerCut);
        _cluster.Trace.EventLog?.Add($"{Name} {(isPowerCut ? "loses power" : "is killed")}");
        // Corrupt the disk only after a successful start. If a power loss took the last record's durable mark and the
        // record is corrupted before it is marked again, it looks like a torn write.
        if (ended is not null && !isPowerCut && !_cluster.Nemesis.IsCalm && _cluster.Plan.HasBitRot
            && !Directory.IsCorrupt && _cluster.Random.NextBool(0.3))
        {
            var where = _cluster.Random.NextBool(0.2) ? Directory.Lose() : Directory.Corrupt();
            _cluster.Trace.EventLog?.Add($"{Name}'s disk rots: {where}");
        }

        if (ended is not null) _cluster.OnProcessExited(ended);
        PlanStart();
    }

    public void Retire()
    {
        IsRetired = true;
        if (Running is not { } ended) return;
        Running = null;
        _inbox.Clear();
        _cluster.OnProcessExited(ended);
    }

    public void Pause(long microseconds) => PausedUntil = _cluster.Schedule.Now + microseconds;

    public void Hang(long microseconds) => HangsUntil = _cluster.Schedule.Now + microseconds;

    public void Stall(long eachMicroseconds, long microseconds)
    {
        StallMicroseconds = eachMicroseconds;
        StalledUntil = _cluster.Schedule.Now + microseconds;
    }

    /// <summary>Simulates a forward clock jump by delivering several ticks at once.</summary>
    public void JumpAhead(int ticks)
    {
        for (var i = 0; i < ticks; i++) _cluster.Schedule.After(i * 1_000, () => Post(ReplicaInput.Tick.One));
    }

    /// <summary>Cancels planned faults and ends active ones.</summary>
    public void ClearFaults()
    {
        PausedUntil = 0;
        StalledUntil = 0;
        HangsUntil = 0;
        Directory.CrashAfterOperations = null;
        Directory.FailAfterOperations = null;
        Directory.IsFull = false;
        Start();
    }

    public void Post(ReplicaInput input)
    {
        if (Running is null) return;
        if (input is ReplicaInput.Tick) _isTickDue = true;
        else _inbox.Add(input);
        if (_isIterationScheduled) return;
        _isIterationScheduled = true;
        _cluster.Schedule.After(_cluster.Random.Between(0, 300), RunIteration);
    }

    /// <summary>Schedules work that runs only in this process, and not while it is paused.</summary>
    public void After(SimulatedProcess process, long microseconds, Action work) =>
        _cluster.Schedule.After(microseconds, () =>
    {
        if (Running != process) return;
        if (PausedUntil > _cluster.Schedule.Now) After(process, PausedUntil - _cluster.Schedule.Now, work);
        else Guard(work);
    });

    /// <summary>Runs disk or loop work. A crash or disk failure inside it terminates the process.</summary>
    public void Guard(Action work)
    {
        try
        {
            work();
        }
        catch (CrashException)
        {
            Crash(IsPowerCut());
        }
        catch (StorageFailedException failure)
        {
            // The disk contents are unknown, so the host stops the process instead of retrying the fsync.
            Guarantee.That(Directory.HasFailed || Directory.IsFull, $"{Name}'s disk works: {failure.Message}");
            _cluster.Trace.EventLog?.Add($"{Name} stops: {failure.Message}");
            Crash(isPowerCut: false);
        }
    }

    private bool IsPowerCut() =>
        _cluster.Plan.HasPowerCuts && (!_cluster.Plan.HasCrashes || _cluster.Random.NextBool(0.5));

    private void PlanStart() =>
        _cluster.Schedule.After(_cluster.Random.Between(1_000, _cluster.Nemesis.IsCalm ? 100_000 : 3_000_000), Start);

    private void PlanTick(SimulatedProcess process) =>
        _cluster.Schedule.After(_tickMicroseconds + _cluster.Random.Below(2_000), () =>
    {
        if (Running != process) return;
        Post(ReplicaInput.Tick.One);
        PlanTick(process);
    });

    private void RunIteration()
    {
        _isIterationScheduled = false;
        if (Running is not { } process || (_inbox.Count == 0 && !_isTickDue)) return;
        if (PausedUntil > _cluster.Schedule.Now)
        {
            _isIterationScheduled = true;
            _cluster.Schedule.After(PausedUntil - _cluster.Schedule.Now, RunIteration);
            return;
        }

        // Like the host, process messages first and coalesce late ticks.
        _batch.Clear();
        _batch.AddRange(_inbox);
        _inbox.Clear();
        var isTick = _isTickDue;
        if (isTick) _batch.Add(ReplicaInput.Tick.One);
        _isTickDue = false;
        process.BeforeIteration(_batch, isTick);
        Guard(() => process.Core.RunIteration(_batch));
        if (Running == process) _cluster.Checkers.AfterIteration(this, process, isTick);
    }
}
