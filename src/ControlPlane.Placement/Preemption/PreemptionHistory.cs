using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;

namespace ControlPlane.Placement.Preemption;

/// <summary>Records which queue preempted which, and delays a preemption that would repeat a cycle.</summary>
/// <remarks>
/// The rule alone can loop, because a preemption by priority inside a queue changes its share. In a loop, a queue
/// returns to the same usage and preempts the same queue for a pod of the same size, after that queue has preempted it,
/// directly or through others. Queues are identified by name, since the tree is rebuilt whenever one changes.
/// </remarks>
public sealed class PreemptionHistory
{
    // The delay grows by this factor each time that the same cycle returns.
    private const int DelayFactor = 4;

    private static readonly TimeSpan FirstDelay = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan GuaranteeDelayMax = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan DelayMax = TimeSpan.FromHours(4);

    // How long an entry outlives its delay. A cycle that takes longer is not detected.
    private static readonly TimeSpan Retention = TimeSpan.FromMinutes(30);

    private readonly Dictionary<(string Taker, long Situation, string Victim), Entry> _entries = [];

    // For each queue, the queues that it has preempted, with the latest sequence number.
    private readonly Dictionary<string, Dictionary<string, long>> _victimsOf = [];
    private TimeSpan _now;
    private TimeSpan _nextExpiry = TimeSpan.MaxValue;
    private long _sequence;

    /// <summary>Advances the clock.</summary>
    /// <returns>Whether a delay that held back a pod has ended.</returns>
    public bool Advance(TimeSpan now)
    {
        _now = now;
        foreach (var (key, entry) in _entries)
        {
            if (entry.At + entry.Delay + Retention < now) _entries.Remove(key);
        }

        if (_entries.Count == 0) _victimsOf.Clear();
        if (now < _nextExpiry) return false;
        _nextExpiry = TimeSpan.MaxValue;
        return true;
    }

    /// <summary>Records that a pod preempts a running or nominated pod.</summary>
    public void Record(PreemptionRule rule, VictimCandidate victim)
    {
        var ground = rule.GroundOf(victim);
        if (ground < Ground.Guarantee || victim.Queue is null) return;
        var taker = rule.Pod.Queue.Name;
        var key = (taker, rule.Situation, victim.Queue.Name);
        // One return can be chance, so only the second is delayed.
        var delay = _entries.TryGetValue(key, out var last) ? last.Delay : TimeSpan.Zero;
        if (last is not null && HasPreempted(victim.Queue.Name, taker, last.Sequence))
        {
            delay = delay == TimeSpan.Zero ? FirstDelay : delay * DelayFactor;
        }

        var delayMax = ground == Ground.Guarantee ? GuaranteeDelayMax : DelayMax;
        _entries[key] = new(++_sequence, _now, delay < delayMax ? delay : delayMax);
        if (!_victimsOf.TryGetValue(taker, out var victims)) _victimsOf.Add(taker, victims = []);
        victims[victim.Queue.Name] = _sequence;
    }

    /// <summary>Hashes a pod's requests and its queue's usage of them. The result is the same in any process.</summary>
    internal static long SituationOf(QueueTree tree, QueueNode queue, ImmutableArray<ResourceAmount> requests)
    {
        const long Prime = 1_000_000_007;
        var hash = 0L;
        foreach (var (resource, amount) in requests)
        {
            var used = long.CreateTruncating(tree.RunningOf(queue, resource));
            hash = unchecked((((((hash * Prime) + resource) * Prime) + amount) * Prime) + used);
        }

        return hash;
    }

    internal bool IsHeld(QueueNode taker, long situation, QueueNode victim)
    {
        if (!_entries.TryGetValue((taker.Name, situation, victim.Name), out var last)) return false;
        var end = last.At + last.Delay;
        if (end <= _now || !HasPreempted(victim.Name, taker.Name, last.Sequence)) return false;
        if (end < _nextExpiry) _nextExpiry = end;
        return true;
    }

    // Follows the preemptions after a sequence number from one queue to another.
    private bool HasPreempted(string from, string to, long since)
    {
        HashSet<string> seen = [from];
        var open = new Stack<string>(seen);
        while (open.TryPop(out var queue))
        {
            foreach (var (victim, sequence) in _victimsOf.GetValueOrDefault(queue) ?? [])
            {
                if (sequence > since && seen.Add(victim)) open.Push(victim);
            }
        }

        return seen.Contains(to);
    }

    private sealed record Entry(long Sequence, TimeSpan At, TimeSpan Delay);
}
