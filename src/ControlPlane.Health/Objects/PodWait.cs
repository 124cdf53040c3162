using System.Globalization;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Health.Objects;

/// <summary>Why a pod has no node, in a few words. Derived from what the scheduler has stored.</summary>
/// <param name="Cause">What a queued pod waits for, or else what is wrong.</param>
/// <param name="IsQueued">False if waiting cannot fix it.</param>
/// <param name="IsTooLarge">Whether the cause compares its requests with a bound.</param>
internal sealed partial record PodWait(string Cause, bool IsQueued, bool IsTooLarge = false)
{
    public const string Turn = "its queue's turn";

    // Pods that were stored without a cause have only the message. The first match counts.
    private static readonly (string Phrase, WaitCause Cause)[] Phrases =
    [
        ("It fits no node, even an empty one", WaitCause.FitsNoNode),
        ("It can never start on", WaitCause.GangTooLarge),
        ("It can never start, because", WaitCause.ExceedsQueueLimit),
        ("has reached its limit", WaitCause.QueueLimit),
        ("exceed the limit of queue", WaitCause.QueueLimit),
        ("as it becomes free", WaitCause.Reserving),
        ("the free capacity is reserved", WaitCause.Reserved),
        ("waits for its turn", WaitCause.QueueTurn),
        ("there is not enough capacity", WaitCause.GangCapacity),
        ("pods at once, and has ", WaitCause.GangIncomplete),
        ("Insufficient ", WaitCause.Capacity),
        ("Too many pods", WaitCause.PodSlot),
        ("that it needs is offered to", WaitCause.Offer),
        ("displace a borrower", WaitCause.Borrower),
    ];

    [GeneratedRegex("must start ([0-9]{1,9}) pods at once")]
    private static partial Regex GangSize { get; }

    public static string? MessageOf(Pod pod) => pod.Status.Conditions.Find("PodScheduled")?.Message;

    /// <summary>Judges by the pod alone.</summary>
    public static PodWait Of(Pod pod)
    {
        if (!string.IsNullOrEmpty(pod.Status.NominatedNodeName)) return new("preempted pods to stop", true);
        if (MessageOf(pod) is not { } message) return new("the scheduler", true);
        return CauseOf(pod) switch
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
        var message = MessageOf(pod) ?? "";
        var gang = GangSize.Match(message);
        var count = gang.Success ? int.Parse(gang.Groups[1].ValueSpan, CultureInfo.InvariantCulture) : 1;
        var requests = ComputeAmounts.Of(PodTotals.Requests(pod.Spec));
        var group = (pod.Metadata.Namespace, pod.Spec.SchedulingGroup?.PodGroupName);
        var members = gang.Success ? cluster.QueuedByGroup[group] : [requests];
        foreach (var resource in ComputeResource.All)
        {
            // A gang needs at least its smallest members.
            var total = members.Select(resource.Of).Order().Take(count).Sum();
            var own = resource.Of(requests);
            if (cluster.Pool is { } pool)
            {
                var largest = resource.Of(pool.LargestNode);
                if (own > largest) return Excess(own, "the largest node has", largest);
                if (total > resource.Of(pool.Total)) return Excess(total, "the pool has", resource.Of(pool.Total));
            }

            foreach (var (name, spec) in cluster.QueueAndAncestors(cluster.QueueOf(pod)))
            {
                var limits = spec.Borrowing == false ? spec.Guarantee : spec.Limit;
                if (limits?.ContainsKey(resource.Name) != true) continue;
                var limit = resource.Of(ComputeAmounts.Of(limits));
                if (total > limit) return Excess(total, $"the limit of queue {name} is", limit);
            }

            PodWait Excess(double amount, string bound, double most) =>
                new($"requests {resource.Describe(amount)}; {bound} {resource.Format(most)}", false, IsTooLarge: true);
        }

        var lacksMembers = members.Count() < count && CauseOf(pod) == WaitCause.GangIncomplete;
        return lacksMembers ? new(message, false) : Of(pod);
    }

    private static WaitCause CauseOf(Pod pod)
    {
        if (WaitCauses.Of(pod) is { } stored) return stored;
        var message = MessageOf(pod) ?? "";
        var index = Array.FindIndex(Phrases, one => message.Contains(one.Phrase, StringComparison.Ordinal));
        return index < 0 ? WaitCause.Constraints : Phrases[index].Cause;
    }
}
