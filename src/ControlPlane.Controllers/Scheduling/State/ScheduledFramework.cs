using System.Collections.Immutable;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Quantities;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Kernels;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Controllers.Scheduling.State;

/// <summary>The scheduling loop's state for one framework: its demand, usage, declined nodes and backoff.</summary>
internal sealed class ScheduledFramework(ObjectName name, NodeTable nodes)
{
    // The most that one framework has on offer at a time.
    private const int OfferedNodesMax = 16, OfferedTasksMax = 1000;

    // An offer costs three writes, so unused ones are limited to ten a second after a burst of a hundred.
    private static readonly TimeSpan UnusedOfferCost = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan UnusedOfferBurst = TimeSpan.FromSeconds(10);

    private readonly Dictionary<string, Refusal> _refused = [];
    private readonly List<HeldOffer> _offers = [];
    private PodClass? _size;
    private PodClass? _unit;
    private TimeSpan _paidUntil;
    private TimeSpan _backoffUntil;
    private int _missedCount;
    private long _revivedAt;

    public ObjectName Name => name;

    /// <summary>Null if it is deleted, or if its tasks or offers were observed first.</summary>
    public Framework? View { get; private set; }

    public bool IsWholeNode => View?.Spec.WholeNode == true;

    public IReadOnlyList<HeldOffer> Offers => _offers;

    public int TaskCount { get; private set; }

    /// <summary>The resources of its tasks and offers.</summary>
    public Dictionary<int, Int128> Used { get; } = [];

    /// <summary>The reason why it gets no offers for now, or null.</summary>
    public string? Backoff { get; private set; }

    /// <summary>Whether its last offer ended without a task.</summary>
    public bool IsDeclining { get; private set; }

    public int RefusedCount => _refused.Count;

    /// <summary>The number of further tasks, or whole nodes, to offer capacity for.</summary>
    public int WantedCount
    {
        get
        {
            if (View is null || Backoff is not null) return 0;
            var most = _missedCount > 0 ? 1 : IsWholeNode ? OfferedNodesMax : OfferedTasksMax;
            var offered = IsWholeNode ? _offers.Count : _offers.Sum(offer => offer.Count);
            return Math.Max(0, Math.Min(most, View.Spec.Tasks - TaskCount) - offered);
        }
    }

    /// <summary>The class of one task. Requires <see cref="View"/>.</summary>
    public PodClass Size => _size!;

    /// <summary>That class without the nodes that must not be offered now.</summary>
    public PodClass Unit
    {
        get
        {
            if (_unit is not null) return _unit;
            HashSet<string> excluded = [.. _refused.Keys, .. IsWholeNode ? _offers.Select(one => one.NodeName) : []];
            return _unit = excluded.Count == 0 ? Size
                : new(Size.Requests, Size.Constraints with { ExcludedNodes = excluded }, Size.IsSpreading);
        }
    }

    public void Update(Framework? view, PodClass? size, long revision)
    {
        if (view?.Spec.ReviveToken != View?.Spec.ReviveToken)
        {
            _refused.Clear();
            _revivedAt = revision;
        }

        (View, _size, _unit) = (view, size, null);
    }

    /// <param name="sign">1 to add a task, or -1 to remove it.</param>
    public void CountTask(ImmutableArray<ResourceAmount> requests, int sign)
    {
        TaskCount += sign;
        Count(requests, sign);
    }

    public void Add(HeldOffer offer)
    {
        _offers.Add(offer);
        Count(offer.Requests, 1);
        _unit = null;
    }

    /// <summary>Applies the outcome of an offer whose resources have been released on its node.</summary>
    public void Remove(HeldOffer offer, TimeSpan now)
    {
        _offers.Remove(offer);
        Count(offer.Requests, -1);
        _unit = null;
        if (offer.Response is { } response)
        {
            _missedCount = 0;
            if (response.RefuseSeconds is > 0 and var seconds && offer.RespondedAt > _revivedAt)
            {
                _refused[offer.NodeName] = new(now + Saturating.Seconds((long)seconds), FreeOn(offer.NodeName));
            }
        }
        else if (offer.End == OfferEnd.Rescinded) return;
        else if (offer.End == OfferEnd.Expired && Backoff is null)
        {
            _missedCount = Math.Min(_missedCount + 1, 4);
            BackOff(now + (TimeSpan.FromSeconds(4) * (1 << _missedCount)),
                "An offer expired without a response. Accept or decline each offer promptly, or set spec.tasks to 0.");
        }

        IsDeclining = offer.Response?.Tasks is null or 0;
        if (!IsDeclining) return;
        _paidUntil = (_paidUntil > now ? _paidUntil : now) + UnusedOfferCost;
        if (_paidUntil - UnusedOfferBurst <= now || Backoff is not null) return;
        BackOff(_paidUntil - UnusedOfferBurst,
            "It declines more than ten offers a second. Raise refuseSeconds, or set spec.tasks to 0 while it is idle.");
    }

    public void BackOff(TimeSpan until, string reason) => (_backoffUntil, Backoff) = (until, reason);

    /// <summary>Ends the backoff and the refusals that are due. As in Mesos, a larger offer passes a refusal.</summary>
    /// <returns>Whether anything changed.</returns>
    public bool Tick(TimeSpan now)
    {
        var before = (Backoff, _refused.Count);
        if (_backoffUntil <= now) Backoff = null;
        foreach (var (node, (until, refused)) in _refused)
        {
            var free = IsWholeNode ? FreeOn(node) : refused;
            if (until <= now || free.Cpu > refused.Cpu || free.Memory > refused.Memory) _refused.Remove(node);
        }

        if (_refused.Count != before.Count) _unit = null;
        return before != (Backoff, _refused.Count);
    }

    private (long Cpu, long Memory) FreeOn(string node) => nodes.RowOf(node) is var row and not BestFit.None
        ? (nodes.FreeOf(row, nodes.ResourceId("cpu")), nodes.FreeOf(row, nodes.ResourceId("memory"))) : default;

    private void Count(ImmutableArray<ResourceAmount> requests, int sign)
    {
        foreach (var (resource, amount) in requests) Used[resource] = Used.GetValueOrDefault(resource) + sign * amount;
    }

    private sealed record Refusal(TimeSpan Until, (long Cpu, long Memory) Free);
}
