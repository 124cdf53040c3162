using ControlPlane.Placement.Preemption;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Preemption;

// The searches for frameworks and borrowers. They follow Choose, and each may do as much work.
internal sealed partial class VictimSelector
{
    // A task's priority is unknown until it is launched, so a framework preempts nothing in its own queue.
    private const int TaskPriority = int.MinValue;

    private readonly HashSet<SearchRecord> _revocableFailures = [];
    private (long Epoch, long Capacity) _revocableVersion;

    /// <summary>Nominates the unmet demand of frameworks, as far as they may preempt.</summary>
    public List<TaskPreemption> ChooseForFrameworks(ClusterState state)
    {
        var chosen = new List<TaskPreemption>();
        var tree = state.Queues.Tree;
        var turns = new PriorityQueue<(ScheduledFramework, PreemptingPod, SearchRecord), (long, double)>();
        foreach (var framework in state.Demanding) Enqueue(framework);
        Pass.ResetWork();
        while (Pass.CanSearch && turns.TryDequeue(out var turn, out _))
        {
            var (framework, task, record) = turn;
            if (HasFailed(state, record)) continue;
            if (SearchFor(state, task) is not { Found: { } found } result)
            {
                Record(state, record, new(Obstacle.None));
                continue;
            }

            var nomination = new TaskNomination(
                framework, task.Class, state.Nodes.AttributesOf(found.Row)!.Name, result.Rule.Guarantee?.Name);
            chosen.Add(new(nomination, Pass.Preempt(result)));
            state.Nominations.Add(nomination);
            Record(state, record, null);
            Enqueue(framework);
        }

        HasMore |= turns.Count > 0;
        return chosen;

        void Enqueue(ScheduledFramework framework)
        {
            if (!framework.MayPreempt || state.Queues.Of(framework.Name.Namespace!).Node is not { } queue) return;
            var task = new PreemptingPod(framework.DemandUnit, queue, TaskPriority);
            var record = state.Searches.Use(task);
            var share = tree.DominantShareOf(framework.Used)
                + (framework.NominatedCount * tree.DominantShareOf(task.Class.Requests));
            turns.Enqueue((framework, task, record), (TurnOf(record), share));
        }
    }

    /// <summary>Nominates pending pods on revocable capacity, which queues share by the same rule.</summary>
    public List<PreemptionDecision> ChooseRevocable(ClusterState state)
    {
        var chosen = new List<PreemptionDecision>();
        var nodes = state.Nodes;
        if (!state.Revocable.Queues.Any() || !state.Queues.Tree.HasRevocableUsage) return chosen;
        state.Revocable.Refresh();
        // Agents report all the time, so this is not part of the epoch.
        if (_revocableVersion != (state.Searches.Epoch, nodes.RevocableVersion)) _revocableFailures.Clear();
        _revocableVersion = (state.Searches.Epoch, nodes.RevocableVersion);
        Pass.ResetWork();
        using var scope = nodes.ShareRevocable();
        var candidates =
            from queue in state.Revocable.Queues
            from pod in state.Revocable.CandidatesOf(queue, _ => true)
            let preemptor = pod.AsPreemptor with { Class = pod.Class.AsRevocable(nodes) }
            where preemptor.MayEvict
            let record = state.Searches.Use(preemptor)
            orderby TurnOf(record)
            select (pod, preemptor, record);
        foreach (var (pod, preemptor, record) in candidates.ToList())
        {
            if (_revocableFailures.Contains(record)) continue;
            HasMore |= !Pass.CanSearch;
            if (!Pass.CanSearch) break;
            var rule = Pass.RuleFor(preemptor, preemptor.Class.Requests);
            var result = HasClaim(rule, pod.Queue, out _) ? Pass.Search(rule, includesOffers: false) : null;
            if (result?.Found is null) _revocableFailures.Add(record);
            else chosen.Add(Nominate(state, pod, result));
            Record(state, record, result?.Found is null ? new(Obstacle.None) : null);
        }

        return chosen;
    }

    private SearchResult? SearchFor(ClusterState state, PreemptingPod task)
    {
        var rule = Pass.RuleFor(task, task.Class.Requests);
        if (!task.Class.FitsEmptyNode(state.Nodes) || !rule.HasClaimOnOtherQueues(out _)) return null;
        var result = Pass.Search(rule, includesOffers: false);
        // Capacity that is free already is left to the round, which respects the framework's refusals.
        var isFree = result.Found is { Victims.Count: 0 } found && task.Class.FitsOn(state.Nodes, found.Row)
            && state.Queues.Tree.FindExceededLimit(task.Queue, task.Class.Requests) is null;
        return isFree ? null : result;
    }
}
