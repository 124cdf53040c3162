using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Health.Objects;

/// <summary>Why a pod has no node, in a few words. Derived from what the scheduler has stored.</summary>
/// <param name="Cause">What a queued pod waits for, or else what is wrong.</param>
/// <param name="IsQueued">False if waiting cannot fix it.</param>
/// <param name="IsTooLarge">Whether the cause compares its requests with a bound.</param>
internal sealed record PodWait(string Cause, bool IsQueued, bool IsTooLarge = false)
{
    public const string Turn = "its queue's turn";

    public static string? MessageOf(Pod pod) => pod.Status.Conditions.Find("PodScheduled")?.Message;

    /// <summary>Judges by the pod alone.</summary>
    public static PodWait Of(Pod pod)
    {
        if (!string.IsNullOrEmpty(pod.Status.NominatedNodeName)) return new("preempted pods to stop", true);
        if (MessageOf(pod) is not { } message) return new("the scheduler", true);
        return WaitCauses.Of(pod) switch
        {
            WaitCause.Capacity or WaitCause.Borrower => new("free capacity", true),
            WaitCause.PodSlot => new("a free pod slot", true),
            WaitCause.QueueLimit => new("capacity under its queue's limit", true),
            WaitCause.QueueTurn => new(Turn, true),
            WaitCause.Reserving => new("the rest of its reservation", true),
            WaitCause.Reserved => new("another's reservation to end", true),
            WaitCause.Offer => new("the end of an offer", true),
            WaitCause.GangCapacity or WaitCause.GangIncomplete => new("capacity for the whole gang", true),
            WaitCause.FitsNoNode => new("fits no node", false),
            WaitCause.GangTooLarge => new("its gang does not fit the nodes, even empty ones", false),
            WaitCause.ExceedsQueueLimit => new("requests more than its queue's limit", false),
            _ => new(message, false),
        };
    }

    /// <summary>Also compares the requests with the largest node, the pool and the limits of its queues.</summary>
    public static PodWait Of(Pod pod, ClusterSnapshot cluster)
    {
        var cause = WaitCauses.Of(pod);
        var requests = ComputeAmounts.Of(PodTotals.Requests(pod.Spec));
        var members = cluster.QueuedByGroup[(pod.Metadata.Namespace, pod.Spec.SchedulingGroup?.PodGroupName)];
        foreach (var resource in ComputeResource.All)
        {
            var own = resource.Of(requests);
            if (cluster.Pool is { } pool)
            {
                var largest = resource.Of(pool.LargestNode);
                if (own > largest) return Excess(own, "the largest node has", largest);
                var total = TotalIf(WaitCause.GangTooLarge);
                if (total > resource.Of(pool.Total)) return Excess(total, "the pool has", resource.Of(pool.Total));
            }

            foreach (var (name, spec) in cluster.QueueAndAncestors(cluster.QueueOf(pod)))
            {
                var limits = spec.Borrowing == false ? spec.Guarantee : spec.Limit;
                if (limits?.ContainsKey(resource.Name) != true) continue;
                var limit = resource.Of(ComputeAmounts.Of(limits));
                var total = TotalIf(WaitCause.ExceedsQueueLimit);
                if (total > limit) return Excess(total, $"the limit of queue {name} is", limit);
            }

            // Only the scheduler knows whether the members of a group must start at once.
            double TotalIf(WaitCause verdict) =>
                cause == verdict ? Math.Max(own, members.Sum(member => resource.Of(member.Requests))) : own;

            PodWait Excess(double amount, string bound, double most) =>
                new($"requests {resource.Describe(amount)}; {bound} {resource.Format(most)}", false, IsTooLarge: true);
        }

        // The member that completes a gang gets another cause before the earlier ones do.
        var lacksMembers = cause == WaitCause.GangIncomplete && members.All(one => WaitCauses.Of(one.Pod!) == cause);
        return lacksMembers ? new(MessageOf(pod) ?? "", false) : Of(pod);
    }
}
