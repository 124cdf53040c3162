using System.Collections.Immutable;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Quantities;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Scheduling.State;

/// <summary>The scheduling loop's state for one framework: its demand, usage, declined nodes and backoff.</summary>
internal sealed class ScheduledFramework(ObjectName name, NodeTable nodes)
{
    // The most that one framework has on offer at a time.
    private const int OfferedNodesMax = 16, OfferedTasksMax = 1000;

    // An offer costs three writes, so unused ones are limited to ten a second after a burst of a hundred.
    private static readonly TimeSpan UnusedOfferCost = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan UnusedOfferBurst = TimeSpan.FromSeconds(10);

    // After an unused offer, its demand is ignored for this long, so that it does not preempt pods for nothing.
    private static readonly TimeSpan DemandPause = TimeSpan.FromMinutes(5);

    private readonly Dictionary<(string Node, bool IsRevocable), Refusal> _refused = [];
    private readonly List<HeldOffer> _offers = [];
    private PodClass? _size;
    private (PodClass? Regular, PodClass? Revocable) _units;
    private PodClass? _wholeNodeDemand;
    private ImmutableArray<ResourceAmount> _lastTask = [];
    private TimeSpan? _demandPausedUntil;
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

    public int RefusedCount => _refused.Keys.DistinctBy(key => key.Node).Count();

    /// <summary>The number of its tasks in <see cref="TaskNominations"/>.</summary>
    public int NominatedCount { get; set; }

    /// <summary>The number of further tasks, or whole nodes, to offer capacity for.</summary>
    public int WantedCount
    {
        get
        {
            if (View is null || Backoff is not null) return 0;
            var offeredMax = IsWholeNode ? OfferedNodesMax : OfferedTasksMax;
            var most = _missedCount > 0 ? 1 : offeredMax;
            return Math.Max(0, Math.Min(most, View.Spec.Tasks - TaskCount) - HeldCount);
        }
    }

    /// <summary>The class of one task. Requires <see cref="View"/>.</summary>
    public PodClass Size => _size!;

    /// <summary>That class without the nodes that must not be offered now.</summary>
    public PodClass Unit => _units.Regular ??= UnitOf(isRevocable: false);

    /// <summary>The counterpart of <see cref="Unit"/> for revocable offers.</summary>
    public PodClass RevocableUnit => _units.Revocable ??= UnitOf(isRevocable: true).AsRevocable(nodes);

    /// <summary>The number of tasks of <see cref="DemandUnit"/> that count as pending in its queue.</summary>
    public int DemandCount => View is null || Backoff is not null || _demandPausedUntil is not null ? 0
        : Math.Max(0, Math.Min(IsUnbounded || IsDeclining ? 1 : int.MaxValue, View.Spec.Tasks - TaskCount) - HeldCount);

    /// <summary>The class of a pending task. With whole nodes, it is as large as the latest task.</summary>
    public PodClass DemandUnit => !IsWholeNode ? Unit : _wholeNodeDemand ??= new(
        [
            .. Size.Requests.Concat(_lastTask.Select(one => one with { Resource = nodes.RegularOf(one.Resource) })
                    .Where(one => one.Resource is NodeTable.CpuResource or NodeTable.MemoryResource))
                .GroupBy(one => one.Resource, (_, alike) => alike.MaxBy(one => one.Amount)),
        ],
        Size.Constraints, Size.IsSpreading);

    /// <summary>Whether to preempt for one more task. A whole node may fit many, so those go one at a time.</summary>
    public bool MayPreempt => DemandCount > 0 && WantedCount > 0 && !(IsWholeNode && HeldCount > 0);

    // A Mesos framework asks for everything, whether it has work or not.
    private bool IsUnbounded => View?.Spec.Tasks == int.MaxValue;

    private int HeldCount => NominatedCount + (IsWholeNode ? _offers.Count : _offers.Sum(offer => offer.Count));

    /// <summary>Returns whether a nomination can still become an offer.</summary>
    public bool StillWants(PodClass size, string nodeName) => View?.Spec.Tasks - TaskCount >= NominatedCount
        && Size.Requests.All(request => request.Amount <= NodeTable.AmountOf(size.Requests, request.Resource))
        && !(IsWholeNode && _offers.Exists(offer => offer.NodeName == nodeName));

    public void Update(Framework? view, PodClass? size, long revision)
    {
        if (view?.Spec.ReviveToken != View?.Spec.ReviveToken)
        {
            _refused.Clear();
            _revivedAt = revision;
        }

        View = view;
        _size = size;
        _units = default;
        _wholeNodeDemand = null;
        _demandPausedUntil = null;
    }

    /// <param name="sign">1 to add a task, or -1 to remove it.</param>
    public void CountTask(ImmutableArray<ResourceAmount> requests, int sign)
    {
        TaskCount += sign;
        if (sign > 0 && requests != _lastTask)
        {
            _lastTask = requests;
            _wholeNodeDemand = null;
        }

        Count(requests, sign);
    }

    public void Add(HeldOffer offer)
    {
        _offers.Add(offer);
        Count(offer.Requests, 1);
        _units = default;
    }

    /// <summary>Applies the outcome of an offer whose resources have been released on its node.</summary>
    public void Remove(HeldOffer offer, TimeSpan now)
    {
        _offers.Remove(offer);
        Count(offer.Requests, -1);
        _units = default;
        if (offer.Response is { } response)
        {
            _missedCount = 0;
            // It holds one offer per node, so the regular one must pause for the revocable one to get a turn.
            var least = IsWholeNode && View?.Spec.Revocable == true && response.Tasks is null or 0 ? 1 : 0;
            if (Math.Max(least, response.RefuseSeconds ?? 0) is > 0 and var seconds && offer.RespondedAt > _revivedAt)
            {
                var key = (offer.NodeName, offer.IsRevocable);
                _refused[key] = new(now + Saturating.Seconds((long)seconds), FreeOn(key));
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
        if (!IsDeclining)
        {
            _demandPausedUntil = null;
            return;
        }

        if (View is not null && (offer.Response is null || offer.RespondedAt > _revivedAt)
            && DemandUnit.Requests.All(request => request.Amount <= offer.AmountOf(request.Resource)))
        {
            _demandPausedUntil = IsUnbounded ? TimeSpan.MaxValue : now + DemandPause;
        }

        _paidUntil = (_paidUntil > now ? _paidUntil : now) + UnusedOfferCost;
        if (_paidUntil - UnusedOfferBurst <= now || Backoff is not null) return;
        BackOff(_paidUntil - UnusedOfferBurst,
            "It declines more than ten offers a second. Raise refuseSeconds, or set spec.tasks to 0 while it is idle.");
    }

    public void BackOff(TimeSpan until, string reason)
    {
        _backoffUntil = until;
        Backoff = reason;
    }

    /// <summary>Ends the backoff and the refusals that are due. As in Mesos, a larger offer passes a refusal.</summary>
    /// <returns>Whether anything changed.</returns>
    public bool Tick(TimeSpan now)
    {
        var before = (Backoff, _refused.Count, _demandPausedUntil);
        if (_demandPausedUntil <= now) _demandPausedUntil = null;
        if (_backoffUntil <= now) Backoff = null;
        foreach (var (node, (until, refused)) in _refused)
        {
            var free = IsWholeNode ? FreeOn(node) : refused;
            if (until <= now || free.Cpu > refused.Cpu || free.Memory > refused.Memory) _refused.Remove(node);
        }

        if (_refused.Count != before.Count) _units = default;
        return before != (Backoff, _refused.Count, _demandPausedUntil);
    }

    private PodClass UnitOf(bool isRevocable)
    {
        var excluded = _refused.Keys.Where(key => key.IsRevocable == isRevocable).Select(key => key.Node).ToHashSet();
        if (IsWholeNode) excluded.UnionWith(_offers.Select(offer => offer.NodeName));
        return excluded.Count == 0 ? Size
            : new(Size.Requests, Size.Constraints with { ExcludedNodes = excluded }, Size.IsSpreading);
    }

    private (long Cpu, long Memory) FreeOn((string Node, bool IsRevocable) key)
    {
        var row = nodes.RowOf(key.Node);
        return row == BestFit.None ? default : (FreeOf(NodeTable.CpuResource), FreeOf(NodeTable.MemoryResource));

        long FreeOf(int resource) => nodes.FreeOf(row, key.IsRevocable ? nodes.RevocableOf(resource) : resource);
    }

    private void Count(ImmutableArray<ResourceAmount> requests, int sign)
    {
        foreach (var (resource, amount) in requests) Used[resource] = Used.GetValueOrDefault(resource) + sign * amount;
    }

    private sealed record Refusal(TimeSpan Until, (long Cpu, long Memory) Free);
}
