using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Scheduling.State;
using ControlPlane.Controllers.Scheduling.Status;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Preemption;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Controllers.Scheduling.Preemption;

// The searches that the feature `reclaim` adds. They follow Choose, and each has the same budget.
internal sealed partial class VictimSelector
{
    // A task's priority is unknown until it is launched, so a framework preempts nothing in its own queue.
    private const int TaskPriority = int.MinValue;

    /// <summary>Nominates the unmet demand of frameworks, as far as their queues' entitlements cover it.</summary>
    public List<(TaskNomination Task, IReadOnlyList<ScheduledPod> Victims)> ChooseForFrameworks(ClusterState state)
    {
        var chosen = new List<(TaskNomination, IReadOnlyList<ScheduledPod>)>();
        var tree = state.Queues.Tree;
        var turns = new PriorityQueue<ScheduledFramework, double>(state.Demanding.Select(one => (one, ShareOf(one))));
        QueueShares? shares = null;
        _scannedCount = 0;
        while (CanSearch(state) && turns.TryDequeue(out var framework, out _))
        {
            var queue = state.Queues.Of(framework.Name.Namespace!);
            var wanted = framework.DemandUnit;
            if (!framework.MayPreempt || queue.Node is not { } node
                || _failures.Contains((queue, wanted, TaskPriority)))
            {
                continue;
            }

            shares ??= new(state);
            var preemptor = new PreemptingPod(wanted, node, TaskPriority)
            {
                IsCovered = true,
                IsWithinShare = true,
                Guarantee = state.IsolatesTenants ? tree.FindGuarantee(node, wanted.Requests) : null,
            };
            // Capacity that is free already is left to the round, which respects the framework's refusals.
            if (!shares.Of(queue)!.PreemptorOf(WithHeld(state, queue, wanted), TaskPriority).IsWithinShare
                || SearchWithinBudget(state, shares, preemptor) is not { } found
                || (found.Victims.IsEmpty && tree.FindExceededLimit(node, wanted.Requests) is null
                    && wanted.FitsOn(state.Nodes, found.Row)))
            {
                _failures.Add((queue, wanted, TaskPriority));
                continue;
            }

            var task = new TaskNomination(
                framework, wanted, state.Nodes.AttributesOf(found.Row)!.Name, preemptor.Guarantee?.Name);
            SetVictims(state, found.Victims);
            state.Nominations.Add(task);
            chosen.Add((task, found.Victims));
            turns.Enqueue(framework, ShareOf(framework));
        }

        return chosen;

        double ShareOf(ScheduledFramework framework) => tree.DominantShareOf(framework.Used)
            + (framework.NominatedCount * tree.DominantShareOf(framework.DemandUnit.Requests));
    }

    /// <summary>Nominates pending pods on the revocable capacity that other queues use beyond their share.</summary>
    public List<PreemptionDecision> ChooseRevocable(ClusterState state)
    {
        var chosen = new List<PreemptionDecision>();
        var nodes = state.Nodes;
        if (!state.Revocable.Queues.Any() || !state.Queues.Tree.HasRevocableUsage) return chosen;
        state.Revocable.Refresh();
        _scannedCount = 0;
        var explanations = new Dictionary<PodClass, FitDiagnosis>();
        using var scope = nodes.ShareRevocable();
        var shares = new QueueShares(state);
        foreach (var queue in state.Revocable.Queues.ToList())
        {
            foreach (var pod in state.Revocable.CandidatesOf(queue, _ => true).ToList())
            {
                if (!CanSearch(state) || (shares.Entitled.Count < 2 && pod.Priority <= queue.LowestPriority)) break;
                var wanted = pod.Class.AsRevocable(nodes);
                if (pod.Pod.As<Pod>().Spec.PreemptionPolicy == "Never"
                    || _failures.Contains((queue, wanted, pod.Priority)))
                {
                    continue;
                }

                var preemptor = shares.Of(queue)!.PreemptorOf(wanted, pod.Priority);
                if ((!preemptor.IsCovered && pod.Priority <= queue.LowestPriority)
                    || state.Queues.Tree.FindExceededLimit(queue.Node!, wanted.Requests) is not null
                    || SearchWithinBudget(state, shares, preemptor) is not { } found)
                {
                    _failures.Add((queue, wanted, pod.Priority));
                    continue;
                }

                chosen.Add(new(pod, PendingReason.Of(state, pod, explanations).Text, found.Victims));
                SetVictims(state, found.Victims);
                queue.ChangeClass(pod, wanted);
                state.Nominate(pod, found.Row);
                shares.Replace(found.Victims, pod);
            }
        }

        return chosen;
    }

    // A coverage counts only pods, so the queue's offers and nominations are added to the task.
    private static PodClass WithHeld(ClusterState state, PodQueue queue, PodClass task)
    {
        var offered = state.Offers.All.Where(offer => !offer.IsRevocable && state.Offers.QueueOf(offer) == queue.Node)
            .SelectMany(offer => offer.Requests);
        var nominated = state.Nominations.All.Where(other => other.Queue == queue.Node)
            .SelectMany(other => other.Size.Requests);
        var totals = offered.Concat(nominated).Concat(task.Requests)
            .AggregateBy(request => request.Resource, 0L, (sum, request) => sum + request.Amount);
        return new([.. totals.Select(total => new ResourceAmount(total.Key, total.Value))], task.Constraints, false);
    }
}
