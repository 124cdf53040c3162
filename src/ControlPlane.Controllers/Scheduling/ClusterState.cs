using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Resources;
using ControlPlane.Client.Informers;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Kernels;
using ControlPlane.Scheduler.Packing;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Controllers.Scheduling;

/// <summary>The cluster as the scheduling loop sees it: nodes as columns, and one record for each pod that waits or
/// holds room. One caller.</summary>
internal sealed class ClusterState
{
    public const string SchedulerName = "default-scheduler";

    // Selections of pods that are kept although no pod may use them any more: each roll-out of a Deployment can bring
    // one. To find those still in use, every pod is looked at.
    private const int SpareSelectionsMax = 1_000;

    private readonly PodClasses _classes;
    private readonly NodePacking _packing;
    private int _selectionsMax = SpareSelectionsMax;

    // Every pod that is counted, by uid. The others find some of them: those on a node (which may be unknown yet), and
    // those whose binding is not settled. Those that wait stand in their queues.
    private readonly Dictionary<string, ScheduledPod> _pods = [];
    private readonly Dictionary<string, HashSet<ScheduledPod>> _podsOn = [];
    private readonly HashSet<ScheduledPod> _unsettled = [];
    private readonly HashSet<ScheduledPod> _leaving = [];
    private long _lastArrival;

    // Whether a claim, a volume or a class of storage has changed since FollowClaims.
    private bool _haveClaimsChanged;

    /// <param name="claims">Null: no pod has claims.</param>
    public ClusterState(ClaimPlaces? claims = null)
    {
        _classes = new(Nodes, claims);
        Gangs = new(Nodes);
        Queues = new(Nodes);
        _packing = new(Nodes);
    }

    public NodeTable Nodes { get; } = new();

    /// <summary>For tests: called with each pod that enters a round, to plant a failure.</summary>
    public Action<ScheduledPod>? OnCandidate { get; init; }

    public QueueMap Queues { get; }

    /// <summary>Raised with every change that a queue's status may show.</summary>
    public long Version { get; private set; }

    public BudgetMap Budgets { get; } = new();

    public GangMap Gangs { get; }

    /// <summary>Pods that hold room on a node and are being stopped.</summary>
    public IReadOnlyCollection<ScheduledPod> Leaving => _leaving;

    /// <summary>The pods without a node, queue by queue, in the order of choosing.</summary>
    public IEnumerable<ScheduledPod> Waiting => Queues.All.SelectMany(queue => queue.Waiting);

    /// <summary>Pods whose binding is on its way, by phase.</summary>
    public List<ScheduledPod> Unsettled(SchedulingPhase phase) => [.. _unsettled.Where(pod => pod.Phase == phase)];

    /// <summary>Takes over one change of a Pod, a Node, a Queue, a Namespace, or a kind of <see cref="ClaimPlaces"/>.
    /// </summary>
    public void Apply(CacheChange change)
    {
        Version++;
        var kind = change.Latest.Resource.Kind;
        if (kind == Node.Resource.Kind) ApplyNode(change);
        else if (kind == Pod.Resource.Kind) ApplyPod(change);
        else if (kind == Queue.Resource.Kind) Queues.Apply(change);
        else if (kind == PodDisruptionBudget.Resource.Kind) Budgets.Apply(change);
        else if (kind == PodGroup.Resource.Kind || kind == CompositePodGroup.Resource.Kind) ApplyGroup(change);
        else if (kind == Namespace.Resource.Kind)
        {
            Queues.Apply(change);
            _classes.Neighbours.Apply(change);
        }
        else
        {
            _haveClaimsChanged = true;
        }
    }

    /// <summary>Follows changed queues, namespaces, claims, and relations between pods: once for many changes. Call it
    /// after them.</summary>
    public void Refresh()
    {
        Queues.Refresh(_pods.Values);
        RefreshNeighbours();
        if (!_haveClaimsChanged) return;
        _haveClaimsChanged = false;
        foreach (var waiting in Waiting) FollowClaims(waiting);
    }

    /// <summary>Chooses nodes for waiting pods, and counts the choices as taken until <see cref="Settle"/> or the watch
    /// says more.</summary>
    /// <returns>The pods that got a node. Null: no waiting pod could be tried.</returns>
    public List<ScheduledPod>? Place(int placementsMax)
    {
        var candidates = new List<List<ScheduledPod>>();
        var lines = new List<QueueLine>();
        var reordered = new List<(PodQueue Queue, Overtaking Overtaking)>();
        foreach (var queue in Queues.All)
        {
            if (queue.Node is not { } node) continue;
            var gangs = new Dictionary<int, GangShape>();
            var waiting = queue.Waiting.Where(pod => pod.Gang?.StartsWith is not null || CanTry(pod));
            if (queue.OvertakingMax > 0)
            {
                var overtaking = new Overtaking(queue.OvertakingMax, pod => pod.Class.FitsBadly(_packing));
                reordered.Add((queue, overtaking));
                waiting = overtaking.Order(waiting);
            }

            var pods = CandidatesOf(waiting, placementsMax, gangs);
            if (pods.Count == 0) continue;
            if (OnCandidate is not null) pods.ForEach(OnCandidate);
            candidates.Add(pods);
            lines.Add(new(node, [.. pods.Select(pod => pod.Class)]) { Gangs = gangs });
        }

        if (lines.Count == 0) return null;
        var placed = Place(lines, candidates, placementsMax);
        foreach (var (queue, overtaking) in reordered) overtaking.Count(placed.Where(pod => pod.Queue == queue));
        return placed;
    }

    /// <param name="candidates">The pods of each line.</param>
    private List<ScheduledPod> Place(List<QueueLine> lines, List<List<ScheduledPod>> candidates, int placementsMax)
    {
        Round.Place(Nodes, Queues.Tree, lines, placementsMax, _packing);
        var placed = new List<ScheduledPod>();
        for (var line = 0; line < lines.Count; line++)
        {
            foreach (var (index, row, gpus) in lines[line].Placed)
            {
                var pod = candidates[line][index];
                pod.Gpus = gpus;
                Move(pod, SchedulingPhase.Assumed, Nodes.FactsOf(row)!.Name, isRoomTaken: true);
                placed.Add(pod);
            }
        }

        for (var line = 0; line < lines.Count; line++)
        {
            foreach (var index in lines[line].RefusedGangs) candidates[line][index].Gang!.StartsWith!.Refuse(this);
        }

        return placed;
    }

    /// <summary>The first pods of a queue that choose in a round. A gang stands where its first pod does.</summary>
    /// <param name="gangs">Out: see <see cref="QueueLine.Gangs"/>.</param>
    private List<ScheduledPod> CandidatesOf(
        IEnumerable<ScheduledPod> waiting, int countMax, Dictionary<int, GangShape> gangs)
    {
        var pods = new List<ScheduledPod>();
        foreach (var pod in waiting)
        {
            if (pods.Count >= countMax) break;
            if (pod.Gang?.StartsWith is not { } gang)
            {
                pods.Add(pod);
                continue;
            }

            if (gang.First != pod || gang.IsRefused(this) || !gang.IsReady) continue;
            if (gang.Starters(CanTry) is not var (together, shape)) continue;
            gangs.Add(pods.Count, shape);
            pods.AddRange(together);
        }

        return pods;
    }

    private bool CanTry(ScheduledPod pod) =>
        !pod.Class.IsHopeless(Nodes) && Queues.Tree.LimitAgainst(pod.Queue.Node!, pod.Class.Requests) is null;

    /// <summary>The pods that hold room on a node.</summary>
    public IReadOnlyCollection<ScheduledPod> PodsOn(string nodeName) => _podsOn.GetValueOrDefault(nodeName) ?? [];

    /// <summary>Says whether the scheduler is stopping a pod for another one.</summary>
    public void SetVictim(ScheduledPod pod, bool isVictim)
    {
        pod.IsVictim = isVictim;
        FollowLeaving(pod);
    }

    /// <summary>Keeps the room for a waiting pod that others on the node must leave first.</summary>
    public void Nominate(ScheduledPod pod, int row) =>
        Move(pod, SchedulingPhase.Nominated, Nodes.FactsOf(row)!.Name);

    /// <summary>Keeps room for a pod until there is enough for its whole gang.</summary>
    public void Keep(ScheduledPod pod, int row)
    {
        Nominate(pod, row);
        pod.Gang!.StartsWith!.Kept.Add(pod);
    }

    /// <summary>Keeps no more room for a gang. Its pods wait again.</summary>
    public void Release(Gang gang)
    {
        foreach (var pod in gang.Kept.ToList()) Release(pod);
    }

    /// <summary>Keeps no more room for a pod. It waits again.</summary>
    public void Release(ScheduledPod pod) => Move(pod, SchedulingPhase.Waiting, null);

    /// <summary>Lets gangs go on for which enough room has come free; their pods are to be bound.</summary>
    public List<ScheduledPod> TakeKept()
    {
        var ready = new List<ScheduledPod>();
        foreach (var gang in Gangs.All)
        {
            if (gang.Kept.Count == 0 || gang.IsRefused(this)) continue;
            // All of it is tried anew: room may have come free elsewhere.
            var before = Nodes.RoomVersion;
            var places = gang.Kept.ConvertAll(pod => (Pod: pod, Row: Nodes.RowOf(pod.NodeName!)));
            Release(gang);
            if (!gang.IsReady || gang.First!.Queue.Node is not { } queue) continue;
            if (gang.Starters(pod => pod.Class.IsPossible(Nodes)) is not var (pods, shape)) continue;
            var line = new QueueLine(queue, [.. pods.Select(pod => pod.Class)])
            {
                Gangs = new Dictionary<int, GangShape> { [0] = shape },
            };
            ready.AddRange(Place([line], [pods], pods.Count));
            if (gang.HasStarted || places.Exists(place => place.Row == BestFit.None)) continue;
            foreach (var (pod, row) in places) Keep(pod, row);
            Nodes.RoomVersion = before;
            gang.Refuse(this);
        }

        return ready;
    }

    /// <summary>Lets go on those nominated pods for which the others have left; they are to be bound. Those that would
    /// wait in vain wait for any node again.</summary>
    public List<ScheduledPod> TakeNominated()
    {
        var ready = new List<ScheduledPod>();
        foreach (var pod in Unsettled(SchedulingPhase.Nominated))
        {
            if (pod.Gang?.Upwards.Any(gang => gang.Kept.Count > 0) == true) continue;
            var row = Nodes.RowOf(pod.NodeName!);
            var isPossible = row != BestFit.None && pod.Class.IsAdmittedBy(Nodes, row);
            // The others may have left other GPUs than it counted on.
            if (isPossible) pod.Gpus = Nodes.ChooseGpus(row, pod.Class.Requests, pod.Gpus);
            if (isPossible && !pod.Class.IsOvercommitted(Nodes, row)
                && !(pod.Queue.Node is { } queue && Queues.Tree.IsOverLimit(queue, pod.Class.Requests)))
            {
                Move(pod, SchedulingPhase.Assumed, pod.NodeName);
                ready.Add(pod);
            }
            else if (!isPossible || !PodsOn(pod.NodeName!).Any(other => other.IsLeaving))
            {
                Move(pod, SchedulingPhase.Waiting, null);
            }
        }

        return ready;
    }

    /// <summary>Takes over how the write of a binding ended, unless the watch was faster.</summary>
    /// <param name="next"><see cref="SchedulingPhase.Waiting"/>: it was refused, and its room is free again. In the
    /// other phases the room stays taken, because the binding may be stored.</param>
    public void Settle(ScheduledPod pod, SchedulingPhase next)
    {
        if (!_unsettled.Contains(pod)) return;
        Move(pod, next, next == SchedulingPhase.Waiting ? null : pod.NodeName);
        // Its claims may have got their node while the binding was on its way.
        if (next == SchedulingPhase.Waiting) FollowClaims(pod);
    }

    /// <summary>Settles a doubted binding by what the server has now.</summary>
    /// <param name="current">The pod, read after the binding was refused. Null: it is gone.</param>
    public void SettleDoubt(ScheduledPod pod, ResourceObject? current)
    {
        if (pod.Phase != SchedulingPhase.Doubted) return;
        if (current is null || current.Uid != pod.Pod.Uid) Move(pod, SchedulingPhase.Uncounted, null);
        else Take(current, isProof: true);
    }

    private PodClass ClassOf(Pod pod) => _classes.Of(pod, Gangs.Of(pod));

    private void ApplyGroup(CacheChange change)
    {
        if (change.New?.Uid == change.Old?.Uid)
        {
            Gangs.Apply(change);
            return;
        }

        // The tree changes. Pods may have come before their group, or stay after it.
        var gang = Gangs.Of(change.Latest.Key);
        var top = gang.Upwards.Last();
        foreach (var pod in Unsettled(SchedulingPhase.Nominated))
        {
            if (pod.Gang?.Upwards.Last() == top) Release(pod);
        }

        var concerned = (top.IsInCircle ? top : gang).Pods.ToList();
        Gangs.Apply(change);
        foreach (var pod in concerned) Reclassify(pod);
    }

    private void RefreshNeighbours()
    {
        var neighbours = _classes.Neighbours;
        if (neighbours.Count > _selectionsMax)
        {
            _classes.Clear();
            foreach (var pod in _pods.Values) Reclassify(pod);
            _selectionsMax = (2 * neighbours.Count) + SpareSelectionsMax;
        }

        while (neighbours.HasChanged)
        {
            foreach (var pod in neighbours.TakeChanged(_pods.Values)) Reclassify(pod);
        }
    }

    /// <summary>Finds out anew what a pod is to others.</summary>
    private void Reclassify(ScheduledPod pod)
    {
        var next = ClassOf(pod.Pod.As<Pod>());
        if (pod.NodeName is null)
        {
            if (pod.Phase == SchedulingPhase.Waiting) pod.Queue.Change(pod, next);
            else pod.Class = next;
            return;
        }

        // Once a pod has its node, only its requests and the selections that it is in matter.
        if (next.Neighbours.Sets.SequenceEqual(pod.Class.Neighbours.Sets)
            && next.Requests.SequenceEqual(pod.Class.Requests))
        {
            return;
        }

        var row = Nodes.RowOf(pod.NodeName);
        if (row != BestFit.None) pod.Leave(Nodes, row);
        if (pod.Queue.Node is { } queue)
        {
            Queues.Tree.Give(queue, pod.Class.Requests);
            Queues.Tree.Take(queue, next.Requests);
        }

        pod.Class = next;
        if (row != BestFit.None) pod.Enter(Nodes, row);
    }

    private void FollowClaims(ScheduledPod waiting)
    {
        var pod = waiting.Pod.As<Pod>();
        if (ClaimPlaces.HasClaims(pod)) waiting.Queue.Change(waiting, ClassOf(pod));
    }

    private void ApplyNode(CacheChange change)
    {
        var name = change.Latest.Name;
        var pods = _podsOn.GetValueOrDefault(name) ?? [];
        if (change.IsDeleted)
        {
            if (Nodes.RowOf(name) is var old and not BestFit.None)
            {
                foreach (var pod in pods) pod.Leave(Nodes, old);
            }

            Nodes.Remove(name);
            return;
        }

        var node = change.Latest.As<Node>();
        var isNew = Nodes.RowOf(name) == BestFit.None;
        var row = Nodes.Set(NodeMirror.FactsOf(node), NodeMirror.AllocatableOf(node, Nodes));
        if (!isNew) return;
        foreach (var pod in pods) pod.Enter(Nodes, row);
    }

    private void ApplyPod(CacheChange change)
    {
        var item = change.Latest;
        // A name that was deleted and made anew between two looks is two pods.
        if (change.Old is { } old && old.Uid != item.Uid) Forget(old.Uid);
        if (change.IsDeleted) Forget(item.Uid);
        else Take(item, isProof: false);
    }

    /// <param name="isProof">The state was read after the binding in doubt was refused. What a watch brings may be
    /// older than that binding, and an unbound pod in it proves nothing.</param>
    private void Take(ResourceObject item, bool isProof)
    {
        var view = item.As<Pod>();
        var pod = _pods.GetValueOrDefault(item.Uid);
        if (item.ResourceVersion < pod?.Pod.ResourceVersion) return;
        if (view.IsFinished)
        {
            if (view.IsBound) Gangs.End(view);
            Forget(item.Uid);
        }
        else if (view.IsBound)
        {
            pod ??= New(item, view);
            Follow(pod, item);
            Move(pod, SchedulingPhase.Bound, view.Spec.NodeName);
        }
        else if (pod?.NodeName is not null && !isProof && (pod.Phase != SchedulingPhase.Nominated || IsOurs(view)))
        {
            // Its binding is on its way. The watch or the answer will tell.
            Follow(pod, item);
        }
        else if (!IsOurs(view))
        {
            Forget(item.Uid);
        }
        else
        {
            // Its place in the order may change with it.
            if (pod is not null)
            {
                Move(pod, SchedulingPhase.Uncounted, null);
                pod.Renew(item, ClassOf(view));
            }

            Move(pod ?? New(item, view), SchedulingPhase.Waiting, null);
        }
    }

    /// <summary>Takes over the new state of a pod that has a node.</summary>
    private void Follow(ScheduledPod pod, ResourceObject item)
    {
        var (before, now) = (pod.Pod.As<Pod>().Metadata, item.As<Pod>().Metadata);
        pod.Renew(item);
        FollowLeaving(pod);
        // The spec has changed, perhaps by a resize.
        if (before.Generation != now.Generation) Reclassify(pod);
        // Its labels may be others, and when it is being deleted it counts no more for some.
        if (_classes.Neighbours.Count == 0) return;
        if (before.IsBeingDeleted != now.IsBeingDeleted || !(before.Labels ?? []).SequenceEqual(now.Labels ?? []))
        {
            Reclassify(pod);
        }
    }

    private void FollowLeaving(ScheduledPod pod)
    {
        if (pod.NodeName is not null && pod.IsLeaving) _leaving.Add(pod);
        else _leaving.Remove(pod);
    }

    private ScheduledPod New(ResourceObject item, Pod view)
    {
        var wanted = ClassOf(view);
        wanted.Arrive(Nodes, _packing);
        return new(item, wanted) { Queue = Queues.Of(item.Namespace!), Gang = Gangs.Of(view) };
    }

    private static bool IsOurs(Pod pod) => !pod.Metadata.IsBeingDeleted && pod.Spec.SchedulingGates.IsEmpty
        && (pod.Spec.SchedulerName ?? SchedulerName) == SchedulerName;

    private void Forget(string uid)
    {
        if (!_pods.TryGetValue(uid, out var pod)) return;
        Move(pod, SchedulingPhase.Uncounted, null);
        Gangs.Trim(pod.Gang);
    }

    /// <summary>The one place where a pod changes its phase: keeps the indexes, and the room of its node and its queue,
    /// right.</summary>
    /// <param name="isRoomTaken">The round has taken the room already.</param>
    private void Move(ScheduledPod pod, SchedulingPhase next, string? nodeName, bool isRoomTaken = false)
    {
        var before = pod.NodeName;
        Version++;
        if (pod.Phase == SchedulingPhase.Waiting) pod.Queue.Remove(pod);
        if (before is null && nodeName is not null) pod.Arrive(ref _lastArrival);
        var phase = pod.Phase;
        pod.MoveTo(next, nodeName);
        pod.Gang?.Follow(pod, phase, next);
        if (next == SchedulingPhase.Waiting) pod.Queue.Add(pod);
        if (next == SchedulingPhase.Uncounted) _pods.Remove(pod.Pod.Uid);
        else _pods[pod.Pod.Uid] = pod;
        var isSettled = next is SchedulingPhase.Uncounted or SchedulingPhase.Waiting or SchedulingPhase.Bound;
        if (isSettled) _unsettled.Remove(pod);
        else _unsettled.Add(pod);
        if (nodeName == before) return;

        FollowLeaving(pod);
        if (before is not null)
        {
            _podsOn[before].Remove(pod);
            if (_podsOn[before].Count == 0) _podsOn.Remove(before);
            pod.Queue.Release(pod);
            if (Nodes.RowOf(before) is var old and not BestFit.None) pod.Leave(Nodes, old);
            pod.Gpus = default;
            if (pod.Queue.Node is { } queue) Queues.Tree.Give(queue, pod.Class.Requests);
        }

        if (nodeName is null) return;
        if (!_podsOn.TryGetValue(nodeName, out var pods)) _podsOn.Add(nodeName, pods = []);
        pods.Add(pod);
        pod.Queue.Hold(pod);
        if (isRoomTaken) return;
        if (Nodes.RowOf(nodeName) is var row and not BestFit.None) pod.Enter(Nodes, row);
        if (pod.Queue.Node is { } home) Queues.Tree.Take(home, pod.Class.Requests);
    }
}
