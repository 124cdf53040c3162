using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.Workloads;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.Constraints;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Status;

/// <summary>Why a pod is pending, as a value and in words.</summary>
/// <param name="Text">The reason. Stable as long as the cluster does not change much.</param>
/// <param name="Advice">The smallest change that would let the pod run now. May change at any time.</param>
internal sealed record PendingReason(WaitCause Cause, string Text, string Advice)
{
    private const string AboveLimit = "It can never start, because it exceeds that limit by itself.";

    private const string AboveNodes =
        "It can never start on the current nodes, even if they are empty. Request less, or add nodes.";

    /// <summary>Explains why a pod could not be placed.</summary>
    /// <param name="explanations">This round's explanations, cached per pod class.</param>
    /// <param name="obstacles">Adds why nothing is preempted for the pod. Null omits that part.</param>
    public static PendingReason Of(ClusterState state, ScheduledPod pod,
        Dictionary<PodClass, FitDiagnosis> explanations, ObstacleMessages? obstacles = null)
    {
        var reason = CauseOf(state, pod, explanations);
        if (reason.Cause == WaitCause.ExceedsQueueLimit) return reason;
        if (reason.Cause == WaitCause.GangCapacity && pod.Unit.Gang!.IsTooLargeFor(state.Nodes))
        {
            return new(WaitCause.GangTooLarge, reason.Text, AboveNodes);
        }

        if (obstacles?.Of(pod) is not { } obstacle) return reason;
        var isCapacity = reason.Cause is WaitCause.Capacity or WaitCause.PodSlot or WaitCause.GangCapacity;
        var cause = isCapacity && obstacle.Cause != WaitCause.Capacity ? obstacle.Cause : reason.Cause;
        return new(cause, $"{reason.Text} {obstacle.Text}", $"{obstacle.Advice} {reason.Advice}".TrimEnd());
    }

    /// <summary>Explains why a pod that has found victims was pending. It needs no advice, and can start.</summary>
    public static PendingReason OfPreemptor(
        ClusterState state, ScheduledPod pod, Dictionary<PodClass, FitDiagnosis> explanations) =>
        CauseOf(state, pod, explanations) with { Advice = "" };

    private static PendingReason CauseOf(
        ClusterState state, ScheduledPod pod, Dictionary<PodClass, FitDiagnosis> explanations)
    {
        if (pod.Queue.Node is not { } queue)
        {
            if (state.Queues.AwaitedBy(pod.Queue.Name) is { } missing)
            {
                return new(WaitCause.QueueMissing,
                    $"queue \"{pod.Queue.Name}\" is below queue \"{missing}\", which does not exist.",
                    "Create that queue, or change spec.parent.");
            }

            return new(WaitCause.QueueMissing,
                $"namespace \"{pod.Pod.Namespace}\" belongs to queue \"{pod.Queue.Name}\", which does not exist.",
                $"Create the queue, or change the namespace's label {Queue.NamespaceLabel}.");
        }

        if (pod.Unit.Gang is { } gang && pod.Class.FitsEmptyNode(state.Nodes))
        {
            return Of(state, pod.Gang!, gang);
        }

        if (pod.NodeName is not null) return OfHolder(state, pod, queue);
        if (state.Offers.All.Count > 0 && state.Offers.Blocking(pod.Class, queue).FirstOrDefault() is { } offer)
        {
            var framework = offer.Framework.Name.Namespace == pod.Pod.Namespace
                ? $"framework \"{offer.Framework.Name}\"" : "a framework of another namespace";
            return new(WaitCause.Offer, $"the capacity that it needs is offered to {framework}.",
                "The offer ends within seconds, and pending pods get what the framework does not use.");
        }

        if (state.Queues.Tree.FindExceededLimit(queue, pod.Class.Requests) is var (limited, resource))
        {
            return OfLimit(state, pod, limited, resource);
        }

        if (state.Promotion.FindBlockingNode(pod) is { } nodeName)
        {
            return new(WaitCause.Borrower, "it fits only where it would displace a borrower of its queue.",
                $"Wait for a pod on {nodeName} to finish, or raise its priority above the borrower's.");
        }

        if (!explanations.TryGetValue(pod.Class, out var explanation))
        {
            explanations.Add(pod.Class, explanation = FitDiagnosis.Of(state.Nodes, pod.Class));
        }

        return OfNodes(explanation, pod.Class.FitsEmptyNode(state.Nodes));
    }

    private static PendingReason OfHolder(ClusterState state, ScheduledPod pod, QueueNode queue)
    {
        if (state.Queues.Tree.FindOverLimit(queue, pod.Class.Requests) is { } full)
        {
            return new(WaitCause.QueueLimit, $"it would exceed the limit of queue \"{full.Name}\".",
                "It starts once enough pods under the limit finish.");
        }

        return new(WaitCause.Reserving, "no node has enough free capacity.",
            $"It is reserved on {pod.NodeName} as it becomes free.");
    }

    private static PendingReason OfNodes(FitDiagnosis explanation, bool fitsEmptyNode)
    {
        var text = explanation.ToString();
        var advice = AdviceOf(explanation.Nearest);
        if (!fitsEmptyNode && explanation.Nearest is { Shortages.IsEmpty: false })
        {
            advice = $"{advice} It fits no node, even an empty one.".TrimStart();
        }

        if (!explanation.LacksResources && !explanation.LacksPodSlots) return new(WaitCause.Constraints, text, advice);
        if (!fitsEmptyNode) return new(WaitCause.FitsNoNode, text, advice);
        return new(explanation.LacksResources ? WaitCause.Capacity : WaitCause.PodSlot, text, advice);
    }

    private static PendingReason OfLimit(ClusterState state, ScheduledPod pod, QueueNode limited, int resource)
    {
        var name = state.Nodes.ResourceName(resource);
        var limit = limited.Settings.Limit.First(amount => amount.Resource == resource).Amount;
        var used = state.Queues.Tree.LimitedUsageOf(limited, resource);
        var requested = pod.Class.Requests.First(amount => amount.Resource == resource).Amount;
        var text = $"queue \"{limited.Name}\" has reached its limit of {name}: {Format(name, limit)}.";
        var advice = $"It uses {Format(name, used)}, and the pod requests {Format(name, requested)}.";
        if (requested <= limit) return new(WaitCause.QueueLimit, text, advice);
        return new(WaitCause.ExceedsQueueLimit, text, $"{advice} {AboveLimit} Request less, or raise the limit.");
    }

    /// <param name="own">The pod's own group.</param>
    /// <param name="whole">The gang with which the pod starts.</param>
    private static PendingReason Of(ClusterState state, Gang own, Gang whole)
    {
        if (whole.Group is null) return new(WaitCause.GangInvalid, $"{whole} does not exist.", "Create it.");
        if (whole.IsInCycle)
        {
            return new(WaitCause.GangInvalid, $"{whole} is its own ancestor.", "Recreate it without a parent.");
        }

        if (own.IsTooDeep)
        {
            return new(WaitCause.GangInvalid, $"{own} is nested more than {Workload.LevelsMax} levels deep.",
                "Recreate it higher up.");
        }

        var lacking = own.SelfAndAncestors.FirstOrDefault(
            gang => !gang.HasStarted && gang.WaitingMemberCount < gang.MinCount);
        if (whole.Held.Count == 0 && lacking is not null)
        {
            var suffix = lacking.IsComposite ? " with enough pods" : "";
            return new(WaitCause.GangIncomplete, $"{Start(lacking)} has {lacking.WaitingMemberCount}{suffix}.", "");
        }

        if (LimitOf(state, whole) is { } limited)
        {
            var text = $"{Start(whole)} that would exceed the limit of queue \"{limited.Name}\".";
            if (whole.Held.Count == 0 && whole.ExceedsLimitOf(limited))
            {
                return new(WaitCause.ExceedsQueueLimit, text, $"{AboveLimit} Raise the limit.");
            }

            return new(WaitCause.QueueLimit, text,
                whole.Held.Count > 0 ? "It starts once enough pods under the limit finish." : "Raise the limit.");
        }

        var places = own.SelfAndAncestors.Where(gang => gang.Together is not null)
            .Select(gang => $" in one {gang.Together!.Label}");
        var shortage = $"{Start(whole)} there is not enough capacity{string.Concat(places)}.";
        if (whole.Held.Count > 0)
        {
            return new(WaitCause.Reserving, shortage, "Capacity is reserved for it as it becomes free.");
        }

        return new(WaitCause.GangCapacity, shortage, "");

        static string Start(Gang gang) => $"{gang} must start {gang.MinCount} {gang.Members} at once, and";
    }

    private static QueueNode? LimitOf(ClusterState state, Gang gang)
    {
        var tree = state.Queues.Tree;
        if (gang.Held is [{ Queue.Node: { } reserving } first, ..])
        {
            return tree.FindOverLimit(reserving, first.Class.Requests);
        }

        if (gang.IsComposite || gang.First is not { Queue.Node: { } queue } next) return null;
        // The pods of a group are usually alike, and adding them up for each of them would be quadratic.
        var requests = next.Class.Requests.Select(one => one with { Amount = Total(one.Amount) });
        return tree.FindExceededLimit(queue, [.. requests])?.Queue;

        long Total(long amount) => long.CreateSaturating(Math.BigMul(amount, gang.MinCount));
    }

    public override string ToString() => Advice.Length == 0 ? Text : $"{Text} {Advice}";

    private static string AdviceOf(NearestFit? nearest)
    {
        if (nearest is null) return "";
        if (nearest.Rejection is not null)
        {
            return nearest.Shortages.IsEmpty
                ? $"{nearest.NodeName} has enough capacity but {ToSingular(nearest.Rejection)}."
                : "";
        }

        // If none of the resource is free, a smaller request would not help.
        var shortages = nearest.Shortages;
        if (shortages.IsEmpty || shortages.Any(shortage => shortage.Free <= 0)) return "";
        var suggestions = shortages.Select(
            shortage => $"{shortage.Resource} {Format(shortage.Resource, shortage.Free)}");
        var facts = shortages.Select(shortage => $"requests {Format(shortage.Resource, shortage.Requested)}, "
            + $"the largest node has {Format(shortage.Resource, shortage.Largest)}");
        return $"It would run on {nearest.NodeName} with {string.Join(" and ", suggestions)} "
            + $"({string.Join("; ", facts)}).";
    }

    // Converts the "node(s)" wording of Kubernetes to the singular.
    private static string ToSingular(string rejection) => rejection
        .Replace("node(s) ", "", StringComparison.Ordinal).Replace("were ", "was ", StringComparison.Ordinal);

    private static string Format(string resource, Int128 amount) => PodDemand.QuantityOf(resource, amount).ToString();
}
