using System.Collections.Immutable;
using System.Runtime.InteropServices;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;

namespace ControlPlane.Placement.Preemption;

/// <summary>
/// Decides whom one pending pod may preempt, from what runs now (ADR 29). Valid until the tree or the table changes.
/// </summary>
/// <remarks>
/// <para>The first rule that applies decides:</para>
/// <list type="number">
/// <item>A critical pod preempts any other, and is no victim of others.</item>
/// <item>Within a queue, the higher priority preempts.</item>
/// <item>A pod within a guarantee is no victim, and one that would be within a guarantee preempts.</item>
/// <item>The victim's queue must keep its guarantee. Then the higher tier preempts.</item>
/// <item>In one tier, the two siblings at which the queues' paths part are compared. The victim's side must be above
/// its equal part in a resource that both pods request. What it keeps without the victim must satisfy
/// <see cref="SideShare.CanTakeFrom"/>.</item>
/// </list>
/// </remarks>
public sealed class PreemptionRule
{
    private readonly QueueTree _tree;
    private readonly PreemptionHistory _history;
    private readonly TierUsage _tier;
    private readonly Dictionary<QueueNode, Rival> _rivals = [];

    // What the victims chosen so far take from each queue. Reservations are counted apart, since they do not run.
    private readonly Dictionary<(QueueNode Queue, int Resource, bool IsReserved), double> _taken = [];

    /// <param name="requests">What its queue gains: the pod's requests, or those of the rest of its gang.</param>
    /// <param name="reservation">The current reservation, or null.</param>
    public PreemptionRule(QueueTree tree, PreemptingPod pod, ImmutableArray<ResourceAmount> requests,
        PreemptionHistory history, Reservation? reservation)
    {
        _tree = tree;
        _history = history;
        _tier = new(tree, pod.Queue.Tier);
        Pod = pod;
        Reservation = reservation;
        Requests = CountedOf(tree, requests);
        Guarantee = pod.Class.IsRevocable ? null : tree.FindGuarantee(pod.Queue, requests);
        Situation = PreemptionHistory.SituationOf(tree, pod.Queue, Requests);
    }

    public PreemptingPod Pod { get; }

    /// <summary>The nearest queue whose guarantee has room for the pod, or null.</summary>
    public QueueNode? Guarantee { get; }

    internal Reservation? Reservation { get; }

    /// <summary>What the pod requests of each resource that counts for shares, which can be 0.</summary>
    internal ImmutableArray<ResourceAmount> Requests { get; }

    /// <summary>Identifies the pod's size and its queue's usage.</summary>
    internal long Situation { get; }

    /// <summary>Returns whether the pod might preempt in any other queue, without looking at single pods.</summary>
    /// <param name="obstacle">If not, the most specific reason.</param>
    public bool HasClaimOnOtherQueues(out Obstacle obstacle)
    {
        obstacle = Obstacle.None;
        if (Pod.IsCritical || Guarantee is not null || (DisplacesRevocable && _tree.HasRevocableUsage)) return true;
        foreach (var queue in _tree.Leaves)
        {
            var isReserving = queue == Reservation?.Queue;
            if (queue == Pod.Queue || !(isReserving || RunsPods(queue))) continue;
            var kind = isReserving ? HolderKind.Reservation : HolderKind.Running;
            // No real pod is easier to preempt than an empty one.
            var found = JudgeBetweenQueues(new VictimCandidate(queue, kind, -1, [], queue, 0), queue);
            if (found == Obstacle.None) return true;
            if (found > obstacle) obstacle = found;
        }

        return false;
    }

    /// <summary>Returns the rule that decides about a victim.</summary>
    public Ground GroundOf(VictimCandidate victim)
    {
        if (victim.Kind == HolderKind.Revocable && DisplacesRevocable) return Ground.Revocable;
        if (victim.Queue == Pod.Queue) return Ground.Priority;
        if (Pod.IsCritical) return Ground.Critical;
        if (Guarantee?.Contains(victim.Queue) == false) return Ground.Guarantee;
        return (victim.Queue?.Tier ?? QueueTier.Standard) == Pod.Queue.Tier ? Ground.Share : Ground.Tier;
    }

    /// <summary>Returns what keeps the pod from preempting a victim in addition to those already counted.</summary>
    internal Obstacle Judge(VictimCandidate victim)
    {
        var ground = GroundOf(victim);
        if (ground == Ground.Revocable) return Obstacle.None;
        if (ground == Ground.Priority)
        {
            return Pod.Outranks(victim.Priority, victim.IsCritical) ? Obstacle.None : Obstacle.Priority;
        }

        if (victim.IsCritical) return Obstacle.Priority;
        if (ground == Ground.Critical) return Obstacle.None;
        // Regular and revocable shares cannot be compared.
        var isOtherCapacity = victim.Kind == HolderKind.Revocable && !Pod.Class.IsRevocable;
        if (isOtherCapacity) return ground == Ground.Guarantee ? Obstacle.None : Obstacle.Tier;
        // Pods have died for a nomination, so an equal queue waits until the pod runs.
        if (ground == Ground.Share && victim.Kind == HolderKind.Nomination) return Obstacle.Share;
        if (ground == Ground.Share && victim.KeepsTurn) return Obstacle.Share;
        if (victim.Queue is { } queue) return JudgeBetweenQueues(victim, queue);
        return ground == Ground.Guarantee || Pod.Queue.Tier == QueueTier.Production ? Obstacle.None : Obstacle.Tier;
    }

    /// <summary>Returns whether <see cref="Judge"/> depends on the other victims.</summary>
    internal bool DependsOnOthers(VictimCandidate victim) => victim.Queue is { } queue && queue != Pod.Queue
        && (queue.NearestGuaranteed is not null || queue.Tier == Pod.Queue.Tier);

    /// <param name="sign">1 to count a victim as preempted, or -1 to undo that.</param>
    internal void Count(VictimCandidate victim, int sign)
    {
        var isReserved = victim.Kind == HolderKind.Reservation;
        for (var node = victim.Queue; node?.Contains(Pod.Queue) == false; node = node.Parent)
        {
            foreach (var (resource, _) in victim.Requests)
            {
                CollectionsMarshal.GetValueRefOrAddDefault(_taken, (node, resource, isReserved), out _) +=
                    sign * AmountOf(victim, resource);
            }
        }
    }

    /// <summary>
    /// Returns the weighted share of another queue's side in steps of 2%, which rarely change in a large cluster.
    /// </summary>
    internal int LevelOf(QueueNode queue) => RivalOf(queue).Level;

    // Every resource counts, whatever the pod requests. If the measure depended on the pod, two queues could each be
    // the poorer one, and would preempt each other without end.
    private static ImmutableArray<ResourceAmount> CountedOf(QueueTree tree, ImmutableArray<ResourceAmount> requests) =>
    [
        .. tree.Resources.Union(requests.Select(request => request.Resource))
            .Where(resource => tree.Table.TotalOf(resource) > 0)
            .Select(resource => new ResourceAmount(resource, NodeTable.AmountOf(requests, resource))),
    ];

    private bool DisplacesRevocable =>
        !Pod.Class.IsRevocable && (Pod.IsCritical || Pod.Queue.Tier != QueueTier.Preemptible);

    private bool RunsPods(QueueNode queue) => _tree.RunningOf(queue, NodeTable.PodsResource) > 0;

    private Obstacle JudgeBetweenQueues(VictimCandidate victim, QueueNode queue)
    {
        var ground = GroundOf(victim);
        if (ground == Ground.Tier && queue.Tier < Pod.Queue.Tier)
        {
            // The remedy for a tier is a guarantee, which does not help against another guarantee.
            var isProtected = !Pod.Class.IsRevocable && IsGuaranteed(victim, mustKeepAll: false);
            return isProtected ? Obstacle.Guarantee : Obstacle.Tier;
        }

        if (!Pod.Class.IsRevocable && IsGuaranteed(victim, mustKeepAll: ground != Ground.Guarantee))
        {
            return Obstacle.Guarantee;
        }

        var rival = RivalOf(queue);
        if (ground == Ground.Share && !HasSurplus(rival, victim)) return Obstacle.Share;
        return rival.IsHeld && victim.Kind >= HolderKind.Nomination ? Obstacle.Cycle : Obstacle.None;
    }

    /// <param name="mustKeepAll">Whether a pod that is only partly within the guarantee is protected too.</param>
    private bool IsGuaranteed(VictimCandidate victim, bool mustKeepAll)
    {
        var node = victim.Queue!.NearestGuaranteed;
        for (; node?.Contains(Pod.Queue) == false; node = node.Parent?.NearestGuaranteed)
        {
            if (!Guarantees.AppliesTo(node, victim.Requests)) continue;
            var fill = 0.0;
            foreach (var (resource, amount) in victim.Requests)
            {
                if (amount == 0) continue;
                var used = (double)_tree.RunningOf(node, resource) + ChangeOf(node, resource, victim);
                if (mustKeepAll) used -= AmountOf(victim, resource);
                fill = Math.Max(fill, Guarantees.FillOf(_tree.Table, node, resource, used));
            }

            if (mustKeepAll ? fill < 1 - Guarantees.Rounding : fill <= 1 + Guarantees.Rounding) return true;
        }

        return false;
    }

    private bool HasSurplus(Rival rival, VictimCandidate victim)
    {
        var share = 0.0;
        var isAboveEqualPart = false;
        for (var index = 0; index < Requests.Length; index++)
        {
            var resource = Requests[index].Resource;
            var change = ChangeOf(rival.Side, resource, victim);
            var lost = victim.UnitSize * AmountOf(victim, resource);
            var left = (double)_tree.RunningOf(rival.Side, resource) + change - lost;
            share = Math.Max(share, left / (double)_tree.Table.TotalOf(resource));
            // An empty victim stands for any pod.
            var isHeld = victim.Requests.IsEmpty || NodeTable.AmountOf(victim.Requests, resource) > 0;
            if (isAboveEqualPart || Requests[index].Amount == 0 || !isHeld) continue;
            var equalPart = _tier.PoolOf(rival.Side.Parent!, resource) * _tier.FractionOf(rival.Side, rival.OwnSide);
            isAboveEqualPart = _tier.UsedBy(rival.Side, resource) + change > equalPart * (1 + Guarantees.Rounding);
        }

        return isAboveEqualPart && rival.OwnShare.CanTakeFrom(share / rival.Side.Settings.Weight);
    }

    // A reservation is judged as if it ran. It never counts against the running pods of its queue.
    private double ChangeOf(QueueNode queue, int resource, VictimCandidate victim)
    {
        var change = -_taken.GetValueOrDefault((queue, resource, false));
        if (victim.Kind != HolderKind.Reservation) return change;
        var reserved = NodeTable.AmountOf(Reservation!.Requests, resource);
        return change + reserved - _taken.GetValueOrDefault((queue, resource, true));
    }

    // What the pod does not need of a rescinded offer is offered again.
    private double AmountOf(VictimCandidate victim, int resource)
    {
        var amount = NodeTable.AmountOf(victim.Requests, resource);
        if (victim.Kind != HolderKind.Offer) return amount;
        return Math.Min(amount, NodeTable.AmountOf(Pod.Class.Requests, resource));
    }

    private Rival RivalOf(QueueNode queue)
    {
        if (_rivals.TryGetValue(queue, out var known)) return known;
        var (ownSide, side) = Pod.Queue.SidesWith(queue);
        var level = (int)(32 * Math.Log2(Math.Max(ShareOf(side, podCount: 0), Guarantees.Rounding)));
        var isHeld = _history.IsHeld(Pod.Queue, Situation, queue);
        var ownShare = new SideShare(ShareOf(ownSide, podCount: 0), ShareOf(ownSide, podCount: 1));
        return _rivals[queue] = new(side, ownSide, ownShare, level, isHeld);
    }

    private double ShareOf(QueueNode side, int podCount)
    {
        var share = 0.0;
        foreach (var (resource, amount) in Requests)
        {
            var used = (double)_tree.RunningOf(side, resource) + ((double)podCount * amount);
            share = Math.Max(share, used / (double)_tree.Table.TotalOf(resource));
        }

        return share / side.Settings.Weight;
    }

    private sealed record Rival(QueueNode Side, QueueNode OwnSide, SideShare OwnShare, int Level, bool IsHeld);
}
