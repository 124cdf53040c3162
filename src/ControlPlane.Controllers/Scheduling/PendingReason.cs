using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.Workloads;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Controllers.Scheduling;

/// <summary>A human-readable explanation of why a pod is pending.</summary>
/// <param name="Text">The reason. Stable as long as the cluster does not change much.</param>
/// <param name="Advice">The smallest change that would let the pod run now. May change at any time.</param>
internal sealed record PendingReason(string Text, string Advice)
{
    /// <summary>Explains why a pod could not be placed.</summary>
    /// <param name="explanations">This round's explanations, cached per pod class.</param>
    /// <param name="shares">Used to report that other queues take precedence. Null omits that part.</param>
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
                $"It uses {Show(name, used)}, and the pod requests {Show(name, asked)}.");
        }

        if (!explanations.TryGetValue(pod.Class, out var explanation))
        {
            explanations.Add(pod.Class, explanation = Explanation.Of(state.Nodes, pod.Class));
        }

        var others = shares?.HasShareWithout(pod) == true
            ? $" Queue \"{pod.Queue.Name}\" has its share of the cluster, and other queues need the rest." : "";
        return new(explanation + others, AdviceOf(explanation.Nearest));
    }

    /// <param name="own">The pod's own group.</param>
    /// <param name="whole">The gang with which the pod starts.</param>
    private static PendingReason Of(Gang own, Gang whole)
    {
        if (whole.Group is null) return new($"{whole} does not exist.", "Create it.");
        if (whole.IsInCircle) return new($"{whole} is its own ancestor.", "Recreate it without a parent.");
        if (own.IsTooDeep)
        {
            return new($"{own} is nested more than {Workload.LevelsMax} levels deep.", "Recreate it higher up.");
        }

        var lacking = own.Upwards.FirstOrDefault(gang => !gang.HasStarted && gang.WaitingMemberCount < gang.MinCount);
        if (whole.Kept.Count == 0 && lacking is not null)
        {
            var state = lacking.IsComposite ? " with enough pods" : "";
            return new($"{Start(lacking)} has {lacking.WaitingMemberCount}{state}.", "");
        }

        var places = own.Upwards.Where(gang => gang.Together is not null)
            .Select(gang => $" in one {gang.Together!.Label}");
        return new($"{Start(whole)} there is not enough capacity{string.Concat(places)}.",
            whole.Kept.Count > 0 ? "Capacity is reserved for it as it becomes free." : "");

        static string Start(Gang gang) => $"{gang} must start {gang.MinCount} {gang.Members} at once, and";
    }

    public override string ToString() => Advice.Length == 0 ? Text : $"{Text} {Advice}";

    private static string AdviceOf(NearestFit? nearest)
    {
        if (nearest is null) return "";
        if (nearest.Refusal is not null)
        {
            return nearest.Shortages.IsEmpty
                ? $"{nearest.NodeName} has enough capacity but {OfOne(nearest.Refusal)}."
                : "";
        }

        // If none of the resource is free, a smaller request would not help.
        var shortages = nearest.Shortages;
        if (shortages.IsEmpty || shortages.Any(shortage => shortage.Free <= 0)) return "";
        var wishes = shortages.Select(shortage => $"{shortage.Resource} {Show(shortage.Resource, shortage.Free)}");
        var facts = shortages.Select(shortage => $"requests {Show(shortage.Resource, shortage.Asked)}, "
            + $"the largest node has {Show(shortage.Resource, shortage.Largest)}");
        return $"It would run on {nearest.NodeName} with {string.Join(" and ", wishes)} ({string.Join("; ", facts)}).";
    }

    // Converts the "node(s)" wording of Kubernetes to the singular.
    private static string OfOne(string refusal) => refusal
        .Replace("node(s) ", "", StringComparison.Ordinal).Replace("were ", "was ", StringComparison.Ordinal);

    private static string Show(string resource, Int128 amount) => PodDemand.QuantityOf(resource, amount).ToString();
}
