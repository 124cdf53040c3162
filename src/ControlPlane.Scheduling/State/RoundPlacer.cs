using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Packing;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Scheduling.State;

/// <summary>Selects the pods and frameworks for a scheduling round, runs it, and records its placements.</summary>
internal sealed class RoundPlacer(ClusterState state, NodePacking packing)
{
    /// <inheritdoc cref="ClusterState.Place"/>
    public List<ScheduledPod>? Place(int placementsMax)
    {
        var frameworks = state.Frameworks.All;
        var returning = state.Offers.Returning;
        // Frameworks that decline or have just returned capacity sit out one round. They have the smallest shares, and
        // would otherwise pass it around among themselves forever.
        var placed = returning.Count == 0 ? null
            : PlaceWith([.. frameworks.Where(one => !one.IsDeclining && !returning.Contains(one))], placementsMax);
        returning.Clear();
        return placed ?? PlaceWith(frameworks, placementsMax);
    }

    private List<ScheduledPod>? PlaceWith(IReadOnlyCollection<ScheduledFramework> frameworks, int placementsMax)
    {
        state.Promotion.BeforeRounds();
        var offers = frameworks.Count == 0 ? null : new OfferRound(state, frameworks);
        var placed = Place(placementsMax, offers, out var hasTakenBack);
        while (hasTakenBack && placed!.Count == 0)
        {
            placed = Place(placementsMax, offers: null, out hasTakenBack) ?? placed;
        }

        state.Promotion.AfterRounds();
        return placed?.Count > 0 || !state.Revocable.IsOpen ? placed
            : PlaceRevocable(frameworks, placementsMax) ?? placed;
    }

    /// <summary>Runs a round on revocable capacity, for the pods and frameworks that found no regular one.</summary>
    private List<ScheduledPod>? PlaceRevocable(IEnumerable<ScheduledFramework> frameworks, int placementsMax)
    {
        var nodes = state.Nodes;
        var pool = state.Revocable;
        var queues = pool.Queues.ToHashSet();
        var asking = frameworks.Where(one => one is { View.Spec.Revocable: true, WantedCount: > 0 }
            && one.Unit.IsKnownUnschedulable(nodes) && pool.Admits(one.Size, state.Queues.Of(one.Name.Namespace!)))
            .ToList();
        if (queues.Count + asking.Count == 0) return null;
        pool.Refresh();
        using var scope = nodes.ShareRevocable();
        var offers = new OfferRound(state, asking, isRevocable: true);
        var lines = new List<QueueBacklog>();
        var candidates = new List<List<ScheduledPod>>();
        foreach (var queue in state.Queues.All)
        {
            if (queue.Node is not { } node) continue;
            var pods = !queues.Contains(queue) ? [] : pool.CandidatesOf(queue, wanted => CanBorrow(wanted, queue))
                .Take(placementsMax).ToList();
            var line = offers.Extend(queue, new(node, [.. pods.Select(pod => pod.Class.AsRevocable(nodes))]));
            if (line.Pods.IsEmpty) continue;
            candidates.Add(pods);
            lines.Add(line);
        }

        if (lines.Count == 0) return null;
        var placed = Place(lines, candidates, placementsMax);
        offers.Finish();
        return placed;
    }

    private bool CanBorrow(PodClass wanted, PodQueue queue) =>
        (wanted.IsKnownUnschedulable(state.Nodes) || state.Promotion.HoldsBack(queue, wanted))
        && state.CanTry(wanted.AsRevocable(state.Nodes), queue);

    /// <param name="hasTakenBack">Whether a pod has yielded to a borrower, so that another round may differ.</param>
    private List<ScheduledPod>? Place(int placementsMax, OfferRound? offers, out bool hasTakenBack)
    {
        hasTakenBack = false;
        var candidates = new List<List<ScheduledPod>>();
        var lines = new List<QueueBacklog>();
        var reordered = new List<(PodQueue Queue, Overtaking Overtaking)>();
        foreach (var queue in state.Queues.All)
        {
            if (queue.Node is not { } node) continue;
            var gangs = new Dictionary<int, GangShape>();
            var waiting = queue.Turns.Order(TriableIn(queue));
            if (queue.OvertakingMax > 0)
            {
                var overtaking = new Overtaking(queue.OvertakingMax, pod => pod.Class.FitsBadly(packing));
                reordered.Add((queue, overtaking));
                waiting = overtaking.Order(waiting);
            }

            var pods = CandidatesOf(waiting, placementsMax, gangs);
            if (pods.Count == 0 && offers is null) continue;
            var line = new QueueBacklog(node, [.. pods.Select(pod => pod.Class)]) { Gangs = gangs };
            line = offers?.Extend(queue, line) ?? line;
            if (line.Pods.IsEmpty) continue;
            candidates.Add(pods);
            lines.Add(line);
        }

        if (lines.Count == 0) return null;
        // If pods were left out, a longer round would give their turns to the frameworks.
        if (offers is not null && candidates.Sum(pods => pods.Count) < placementsMax)
        {
            placementsMax += OfferRound.UnitsMax;
        }

        var placed = Place(lines, candidates, placementsMax);
        offers?.Finish();
        hasTakenBack = state.Promotion.Protect(placed);
        foreach (var (queue, overtaking) in reordered) overtaking.Count(placed.Where(pod => pod.Queue == queue));
        return placed;
    }

    /// <summary>Runs a round for some single pods, which are in the order of their queues.</summary>
    public List<ScheduledPod> PlaceOnly(List<ScheduledPod> pods, int placementsMax)
    {
        var candidates = pods.Where(CanTry).GroupBy(pod => pod.Queue)
            .Select(line => line.Key.Turns.Order(line).ToList()).ToList();
        if (candidates.Count == 0) return [];
        var lines = candidates.ConvertAll(
            line => new QueueBacklog(line[0].Queue.Node!, [.. line.Select(pod => pod.Class)]));
        var placed = Place(lines, candidates, placementsMax);
        state.Promotion.Protect(placed);
        return placed;
    }

    /// <summary>Runs a round for one pod, or for the initial pods of one gang. Does not protect borrowers.</summary>
    /// <param name="shape">Null for a single pod.</param>
    /// <returns>The pods with which it starts. Empty if it does not fit.</returns>
    public List<ScheduledPod> PlaceUnit(List<ScheduledPod> pods, GangShape? shape = null)
    {
        var line = new QueueBacklog(pods[0].Queue.Node!, [.. pods.Select(pod => pod.Class)]);
        if (shape is not null) line = line with { Gangs = new Dictionary<int, GangShape> { [0] = shape } };
        return Place([line], [pods], pods.Count);
    }

    /// <param name="candidates">The pods of each line.</param>
    private List<ScheduledPod> Place(List<QueueBacklog> lines, List<List<ScheduledPod>> candidates, int placementsMax)
    {
        if (state.OnCandidate is not null) candidates.ForEach(pods => pods.ForEach(state.OnCandidate));
        state.RefreshTurns();
        Round.Place(state.Nodes, state.Queues.Tree, lines, placementsMax, state.Nodes.SharesRevocable ? null : packing);
        var placed = new List<ScheduledPod>();
        for (var line = 0; line < lines.Count; line++)
        {
            foreach (var (index, row, gpus) in lines[line].Placed)
            {
                if (index >= candidates[line].Count) break;
                var pod = candidates[line][index];
                if (state.Nodes.SharesRevocable) pod.Queue.ChangeClass(pod, lines[line].Pods[index]);
                pod.Gpus = gpus;
                state.Assume(pod, row);
                placed.Add(pod);
            }
        }

        for (var line = 0; line < lines.Count; line++)
        {
            foreach (var index in lines[line].RejectedGangs)
            {
                candidates[line][index].Unit.Gang!.MarkUnschedulable(state);
            }
        }

        placed.ForEach(ChoosePorts);
        return placed;
    }

    /// <summary>Chooses the dynamic host ports of a pod that is about to be bound.</summary>
    public void ChoosePorts(ScheduledPod pod) =>
        pod.NewPorts = FreePorts.On(state, pod.NodeName!, DynamicPorts.UnassignedCount(pod.Pod.As<Pod>()));

    /// <summary>
    /// Returns the first pods of a queue to try in a round. A gang takes the position of its first pod.
    /// </summary>
    /// <param name="gangs">Receives the gangs. See <see cref="QueueBacklog.Gangs"/>.</param>
    private List<ScheduledPod> CandidatesOf(
        IEnumerable<ScheduledPod> waiting, int countMax, Dictionary<int, GangShape> gangs)
    {
        var pods = new List<ScheduledPod>();
        foreach (var pod in waiting)
        {
            if (pods.Count >= countMax) break;
            if (pod.Unit.Gang is not { } gang)
            {
                pods.Add(pod);
                continue;
            }

            if (gang.First != pod || gang.IsUnschedulable(state) || !gang.IsReady) continue;
            if (gang.InitialPods(CanTry) is not var (together, shape)) continue;
            gangs.Add(pods.Count, shape);
            pods.AddRange(together);
        }

        return pods;
    }

    // Every change in the cluster starts a round, which must not visit each pod of a backlog that cannot start.
    private IEnumerable<ScheduledPod> TriableIn(PodQueue queue)
    {
        if (queue.GroupedCount == 0 && !queue.Classes.Keys.Any(wanted => state.CanTry(wanted, queue))) return [];
        return queue.Waiting.Where(pod => pod.Unit.IsGang || CanTry(pod));
    }

    private bool CanTry(ScheduledPod pod) =>
        state.CanTry(pod.Class, pod.Queue) && state.Promotion.FindBlockingNode(pod) is null;
}
