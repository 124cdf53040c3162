using System.Collections.Immutable;
using ControlPlane.Store.Trees;

namespace ControlPlane.Store.Leases;

/// <summary>An immutable table of the leases and the keys attached to each.</summary>
internal sealed class LeaseTable
{
    public static readonly LeaseTable Empty = new(ImmutableSortedDictionary<long, LeaseEntry>.Empty, 0, 0);

    private readonly ImmutableSortedDictionary<long, LeaseEntry> _entries;

    private LeaseTable(ImmutableSortedDictionary<long, LeaseEntry> holdings, long renewals, ulong sum)
    {
        _entries = holdings;
        Renewals = renewals;
        Sum = sum;
    }

    /// <summary>
    /// The number of grants and renewals so far. Each takes the next number, so renewal numbers are unique.
    /// </summary>
    public long Renewals { get; }

    /// <summary>The wrapping sum of the leases' hashes.</summary>
    public ulong Sum { get; }

    public int Count => _entries.Count;

    public IEnumerable<Lease> Leases => _entries.Values.Select(holding => holding.Lease);

    public Lease? Find(LeaseId id) => _entries.GetValueOrDefault(id.Value)?.Lease;

    public RecordTree KeysOf(LeaseId id) => _entries.TryGetValue(id.Value, out var holding) ? holding.Keys : default;

    /// <summary>Builds the table from a snapshot.</summary>
    /// <exception cref="ArgumentException">A lease is duplicated, or its renewal number exceeds the total.</exception>
    public static LeaseTable Restore(IEnumerable<Lease> leases, long renewals)
    {
        var holdings = ImmutableSortedDictionary.CreateBuilder<long, LeaseEntry>();
        ulong sum = 0;
        foreach (var lease in leases)
        {
            if (lease.Renewal > renewals)
            {
                throw new ArgumentException(
                    $"lease {lease.Id} has renewal number {lease.Renewal}, above the total {renewals}", nameof(leases));
            }

            if (!holdings.TryAdd(lease.Id.Value, new LeaseEntry(lease, default)))
            {
                throw new ArgumentException($"duplicate lease {lease.Id}", nameof(leases));
            }

            sum += lease.Hash;
        }

        return new LeaseTable(holdings.ToImmutable(), renewals, sum);
    }

    public LeaseTable Grant(LeaseId id, long timeToLiveSeconds)
    {
        var lease = new Lease(id, timeToLiveSeconds) { Renewal = Renewals + 1 };
        return new LeaseTable(_entries.Add(id.Value, new LeaseEntry(lease, default)), Renewals + 1, Sum + lease.Hash);
    }

    /// <summary>Imports a lease from a mirrored store. An existing lease keeps its attached keys.</summary>
    public LeaseTable Adopt(LeaseId id, long timeToLiveSeconds) => Find(id) is null
        ? Grant(id, timeToLiveSeconds)
        : With(new Lease(id, timeToLiveSeconds) { Renewal = Renewals + 1 }, Renewals + 1);

    /// <summary>Resets a lease to its full TTL.</summary>
    public LeaseTable Renew(Lease lease) =>
        With(lease with { RemainingSeconds = lease.TimeToLiveSeconds, Renewal = Renewals + 1 }, Renewals + 1);

    /// <summary>Records the remaining TTL of a lease.</summary>
    public LeaseTable Checkpoint(Lease lease, long remainingSeconds) =>
        With(lease with { RemainingSeconds = remainingSeconds }, Renewals);

    public LeaseTable Remove(Lease lease) => new(_entries.Remove(lease.Id.Value), Renewals, Sum - lease.Hash);

    /// <summary>Detaches a changed key from its previous lease and attaches it to its current one.</summary>
    public LeaseTable OnKeyChanged(Record? previous, Record? current)
    {
        var holdings = _entries;
        if (previous is not null && previous.Lease != LeaseId.None && previous.Lease != current?.Lease)
        {
            var left = holdings[previous.Lease.Value];
            holdings = holdings.SetItem(
                previous.Lease.Value, left with { Keys = left.Keys.Remove(previous.Key.Span, out _) });
        }

        if (current is not null && current.Lease != LeaseId.None)
        {
            var entered = holdings[current.Lease.Value];
            holdings = holdings.SetItem(current.Lease.Value, entered with { Keys = entered.Keys.Put(current, out _) });
        }

        return ReferenceEquals(holdings, _entries) ? this : new LeaseTable(holdings, Renewals, Sum);
    }

    private LeaseTable With(Lease lease, long renewals)
    {
        var before = _entries[lease.Id.Value];
        return new LeaseTable(
            _entries.SetItem(lease.Id.Value, before with { Lease = lease }), renewals,
            Sum - before.Lease.Hash + lease.Hash);
    }

    private sealed record LeaseEntry(Lease Lease, RecordTree Keys);
}
