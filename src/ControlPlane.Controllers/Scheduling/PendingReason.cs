using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.Workloads;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Controllers.Scheduling;

/// <summary>Why a pod waits, in words.</summary>
/// <param name="Text">The reason. It stays the same as long as the cluster is about the same.</param>
/// <param name="Advice">The smallest change that would let the pod run now; it may be another a moment later.</param>
internal sealed record PendingReason(string Text, string Advice)
{
    /// <summary>The reason of a pod that could not be placed.</summary>
    /// <param name="explanations">Explanations of this round, which are made once for each class of pods.</param>
    /// <param name="shares">To say that other queues come first. Null: it is left out.</param>
    public static PendingReason Of(ClusterState state, ScheduledPod pod,
        Dictionary<PodClass, Explanation> explanations, QueueShares? shares = null)
    {
        if (pod.Queue.Node is not { } queue)
        {
            return new(
                $"namespace \"{pod.Pod.Namespace}\" belongs to queue \"{pod.Queue.Name}\", which does not exist.",
                $"Create the queue, or change the namespace's label {Queue.NamespaceLabel}.");
        }

        if (pod.Gang?.StartsWith is { } gang && pod.Class.IsPossible(state.Nodes)) return Of(pod.Gang, gang);
        if (state.Queues.Tree.LimitAgainst(queue, pod.Class.Requests) is var (limited, resource))
        {
            var name = state.Nodes.ResourceName(resource);
            var limit = limited.Terms.Limit.First(amount => amount.Resource == resource).Amount;
            var used = state.Queues.Tree.UseOf(limited, resource);
            var asked = pod.Class.Requests.First(amount => amount.Resource == resource).Amount;
            return new(
                $"queue \"{limited.Name}\" has reached its limit of {name}: {Show(name, limit)}.",
                $"It uses {Show(name, used)}, and the pod asks for {Show(name, asked)}.");
        }

        if (!explanations.TryGetValue(pod.Class, out var explanation))
        {
            explanations.Add(pod.Class, explanation = Explanation.Of(state.Nodes, pod.Class));
        }

        var others = shares?.HasShareWithout(pod) == true
            ? $" Queue \"{pod.Queue.Name}\" has its share of the cluster, and other queues want the rest." : "";
        return new(explanation + others, AdviceOf(explanation.Nearest));
    }

    /// <param name="own">The pod's own group.</param>
    /// <param name="whole">The gang with which it starts.</param>
    private static PendingReason Of(Gang own, Gang whole)
    {
        if (whole.Group is null) return new($"{whole} does not exist.", "Create it.");
        if (whole.IsInCircle) return new($"{whole} is a part of itself.", "Create it again without a parent.");
        if (own.IsTooDeep)
        {
            return new($"{own} lies deeper than {Workload.LevelsMax} levels of groups.", "Create it again higher up.");
        }

        var lacking = own.Upwards.FirstOrDefault(gang => !gang.HasStarted && gang.WaitingMemberCount < gang.MinCount);
        if (whole.Kept.Count == 0 && lacking is not null)
        {
            var state = lacking.IsComposite ? " with enough pods" : "";
            return new($"{Start(lacking)} has {lacking.WaitingMemberCount}{state}.", "");
        }

        var places = own.Upwards.Where(gang => gang.Together is not null)
            .Select(gang => $" in one {gang.Together!.Label}");
        return new($"{Start(whole)} there is not enough room{string.Concat(places)}.",
            whole.Kept.Count > 0 ? "Room that comes free is kept for it." : "");

        static string Start(Gang gang) => $"{gang} starts with {gang.MinCount} {gang.Members} at once, and";
    }

    public override string ToString() => Advice.Length == 0 ? Text : $"{Text} {Advice}";

    private static string AdviceOf(NearestFit? nearest)
    {
        if (nearest is null) return "";
        if (nearest.Refusal is not null)
        {
            return nearest.Shortages.IsEmpty ? $"{nearest.NodeName} has room but {OfOne(nearest.Refusal)}." : "";
        }

        // Nothing is free there: to ask for less would not help.
        var shortages = nearest.Shortages;
        if (shortages.IsEmpty || shortages.Any(shortage => shortage.Free <= 0)) return "";
        var wishes = shortages.Select(shortage => $"{shortage.Resource} {Show(shortage.Resource, shortage.Free)}");
        var facts = shortages.Select(shortage => $"asks for {Show(shortage.Resource, shortage.Asked)}, "
            + $"the largest node has {Show(shortage.Resource, shortage.Largest)}");
        return $"It would run on {nearest.NodeName} with {string.Join(" and ", wishes)} ({string.Join("; ", facts)}).";
    }

    // Kubernetes speaks of "node(s)".
    private static string OfOne(string refusal) => refusal
        .Replace("node(s) ", "", StringComparison.Ordinal).Replace("were ", "was ", StringComparison.Ordinal);

    private static string Show(string resource, Int128 amount) => PodDemand.QuantityOf(resource, amount).ToString();
}
