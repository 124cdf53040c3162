using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Scheduler.Preemption;

/// <summary>
/// Determines which running pods of a queue are covered by its entitlement and which are borrowing from other queues.
/// </summary>
/// <remarks>
/// Pods are ordered by descending priority, then by start time. In that order, each pod that still fits in the
/// entitlement is covered. A new pod comes last within its priority, so it never uncovers a pod of equal or higher
/// priority.
/// </remarks>
public sealed class Coverage<T>
    where T : notnull
{
    // The tolerance for summed fractions. It is far below the smallest pod's share of a cluster.
    private const double Rounding = 1e-9;

    private readonly NodeTable _table;
    private readonly QueueNode _queue;
    private readonly double[] _shares;
    private readonly HashSet<T> _borrowers = [];

    // The cumulative usage of covered pods down to each priority, highest first, with one element per resource.
    private readonly List<(int Priority, double[] Used)> _steps = [];
    private readonly double[] _all;

    /// <param name="share">The queue's entitlement, as a dominant share from 0 to 1.</param>
    /// <param name="ordered">The assigned pods that are not terminating, in the order described above.</param>
    /// <param name="caps">Lower shares for single resources. See <see cref="CoverageCaps"/>.</param>
    public Coverage(
        QueueTree tree, QueueNode queue, double share, IEnumerable<(T Pod, PodClass Class, int Priority)> ordered,
        IEnumerable<(int Resource, double Share)>? caps = null)
    {
        _table = tree.Table;
        _queue = queue;
        _shares = new double[tree.Table.ResourceCount];
        Array.Fill(_shares, share + Rounding);
        foreach (var (resource, cap) in caps ?? []) _shares[resource] = cap + Rounding;
        _all = new double[_table.ResourceCount];
        var covered = new double[_table.ResourceCount];
        var last = int.MaxValue;
        foreach (var (pod, wanted, priority) in ordered)
        {
            Invariant.That(priority <= last);
            if (priority < last && last != int.MaxValue) _steps.Add((last, [.. covered]));
            last = priority;
            if (Fits(covered, wanted)) Add(covered, wanted);
            else _borrowers.Add(pod);
            Add(_all, wanted);
        }

        _steps.Add((last, covered));
    }

    public bool HasBorrowers => _borrowers.Count > 0;

    public bool IsBorrowing(T pod) => _borrowers.Contains(pod);

    /// <summary>Determines whether a pending pod of the queue would be covered.</summary>
    public PreemptingPod PreemptorOf(PodClass wanted, int priority)
    {
        var step = _steps.FindLastIndex(step => step.Priority >= priority);
        return new(wanted, _queue, priority)
        {
            IsCovered = Fits(step < 0 ? new double[_all.Length] : _steps[step].Used, wanted),
            IsWithinShare = Fits(_all, wanted),
        };
    }

    /// <summary>Incrementally applies a placement and its victims from the same queue.</summary>
    /// <returns>False if the queue has or would have borrowers, in which case the coverage must be rebuilt.</returns>
    public bool TryReplace(IEnumerable<(PodClass Class, int Priority)> removed, PodClass added, int priority)
    {
        if (HasBorrowers) return false;
        // All pods are covered, so their order does not matter.
        foreach (var (wanted, level) in removed) Add(wanted, level, -1);
        var at = _steps.FindIndex(step => step.Priority <= priority);
        if (at < 0 || _steps[at].Priority < priority)
        {
            if (at < 0) at = _steps.Count;
            _steps.Insert(at, (priority, at == 0 ? new double[_all.Length] : [.. _steps[at - 1].Used]));
        }

        Add(added, priority, 1);
        for (var resource = 0; resource < _all.Length; resource++)
        {
            if (!_table.IsHostPort(resource) && _all[resource] > _shares[resource]) return false;
        }

        return true;
    }

    private void Add(PodClass wanted, int priority, int sign)
    {
        Add(_all, wanted, sign);
        foreach (var (level, used) in _steps)
        {
            if (level <= priority) Add(used, wanted, sign);
        }
    }

    private bool Fits(double[] used, PodClass wanted)
    {
        foreach (var (resource, amount) in wanted.Dimensions)
        {
            if (_table.IsHostPort(resource)) continue;
            if (PartOf(resource, amount) + used[resource] > _shares[resource]) return false;
        }

        return true;
    }

    private void Add(double[] used, PodClass wanted, int sign = 1)
    {
        foreach (var (resource, amount) in wanted.Dimensions) used[resource] += sign * PartOf(resource, amount);
    }

    // A resource that no node has does not count toward a share.
    private double PartOf(int resource, long amount) =>
        _table.TotalOf(resource) is var total && total > 0 ? amount / (double)total : 0;
}
