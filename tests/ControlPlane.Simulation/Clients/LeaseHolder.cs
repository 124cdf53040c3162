using System.Text;
using ControlPlane.Replica;
using ControlPlane.Simulation.Checking;
using ControlPlane.Simulation.Clusters;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.Watches;

namespace ControlPlane.Simulation.Clients;

/// <summary>
/// Acquires one lease after another, renews each for a while and lets it expire. An attached key shows when it expires,
/// which must not be before its TTL after the last acknowledged renewal, in simulated time.
/// </summary>
internal sealed class LeaseHolder
{
    private const long MicrosecondsPerSecond = 1_000_000;

    private readonly SimulatedCluster _cluster;
    private readonly Workload _workload;
    private readonly int _number;
    private HeldLease? _holding;
    private int _holdingCount;

    public LeaseHolder(SimulatedCluster cluster, Workload workload, int number)
    {
        _cluster = cluster;
        _workload = workload;
        _number = number;
        cluster.Checkers.States.Changed += OnChange;
    }

    public int RenewalCount { get; private set; }

    /// <summary>True if the last lease has expired or was never granted.</summary>
    public bool IsOver => _holding is not { IsKeyThere: true };

    public void Start() => _cluster.Schedule.After(_cluster.Random.Between(10_000, 1_500_000), () =>
    {
        if (_workload.IsStopped) return;
        // Wait for the previous lease's key to be deleted, so that each deletion belongs to one lease.
        if (!IsOver)
        {
            Start();
            return;
        }

        var holding = _holding = new HeldLease(
            new LeaseId((_number * 1_000) + ++_holdingCount), _cluster.Random.Between(1, 3),
            $"lease{_number}.{_holdingCount}", _cluster.Random.Below(5));
        holding.RenewedAt = _cluster.Schedule.Now;
        var isProposed = _workload.TryPropose(
            Member(), new GrantLease(holding.Lease, holding.TimeToLiveSeconds), outcome =>
        {
            if (outcome is ProposalOutcome.Committed(LeaseResult { Unknown.IsEmpty: true })) PutKey(holding);
            else Start();
        });
        if (!isProposed) Start();
    });

    private void PutKey(HeldLease holding)
    {
        var key = Encoding.UTF8.GetBytes(holding.Key);
        // An expiring lease deletes all its keys in one revision.
        Transaction transaction = new(
            [],
            [
                new Operation.Put(key, key, holding.Lease),
                .. Enumerable.Range(0, _cluster.Random.Below(3))
                    .Select(
                        number =>
                            new Operation.Put(Encoding.UTF8.GetBytes($"{holding.Key}+{number}"), key, holding.Lease))],
            []);
        var isProposed = _workload.TryPropose(Member(), transaction, outcome => Continue(holding));
        if (!isProposed) Start();
    }

    private void Continue(HeldLease holding) =>
        _cluster.Schedule.After(_cluster.Random.Between(100_000, MicrosecondsPerSecond), () =>
    {
        if (_workload.IsStopped) return;
        if (holding.RenewalsLeft-- <= 0)
        {
            Start();
            return;
        }

        var invokedAt = _cluster.Schedule.Now;
        var isProposed = _workload.TryPropose(Member(), new RenewLeases([holding.Lease]), outcome =>
        {
            if (outcome is ProposalOutcome.Committed(LeaseResult { Unknown.IsEmpty: true }))
            {
                RenewalCount++;
                // The renewal took effect between the call and the response, so only the call time is a safe bound.
                holding.RenewedAt = Math.Max(holding.RenewedAt, invokedAt);
                Guarantee.That(
                    holding.EndedAt is not { } ended || ended >= invokedAt, holding,
                    static h => $"a lease that ended is not renewed: {h.Key}");
            }

            Continue(holding);
        });
        if (!isProposed) Continue(holding);
    });

    private void OnChange(Change change)
    {
        if (_holding is not { } holding || Encoding.UTF8.GetString(change.Key.Span) != holding.Key) return;
        holding.IsKeyThere = change.Current is not null;
        if (change.Current is not null) return;
        holding.EndedAt = _cluster.Schedule.Now;
        // A forward clock jump counts time that never passed, so leases may expire early.
        if (_cluster.Plan.HasClockJumps) return;
        var lived = _cluster.Schedule.Now - holding.RenewedAt;
        var least = holding.TimeToLiveSeconds * MicrosecondsPerSecond * (1 - _cluster.Plan.DriftMax);
        Guarantee.That(lived >= least, (holding, lived),
            static it =>
                $"leases are never early: {it.holding.Key} of {it.holding.TimeToLiveSeconds} s ended " +
                $"{it.lived / 1_000_000.0:F3} s after it was renewed");
    }

    private SimulatedMember Member() => _cluster.Random.Pick(_cluster.Members);

    private sealed class HeldLease(LeaseId lease, long timeToLiveSeconds, string key, int renewalCount)
    {
        public LeaseId Lease { get; } = lease;

        public long TimeToLiveSeconds { get; } = timeToLiveSeconds;

        public string Key { get; } = key;

        public int RenewalsLeft { get; set; } = renewalCount;

        public long RenewedAt { get; set; }

        public long? EndedAt { get; set; }

        public bool IsKeyThere { get; set; }
    }
}
