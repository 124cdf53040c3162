using System.Globalization;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Health.Objects;

/// <summary>Why a pod has no node, in a few words. Derived from the scheduler's message.</summary>
/// <param name="Cause">What a queued pod waits for, or else what is wrong.</param>
/// <param name="IsQueued">False if waiting cannot fix it.</param>
/// <param name="IsTooLarge">Whether the cause compares its requests with a bound.</param>
internal sealed partial record PodWait(string Cause, bool IsQueued, bool IsTooLarge = false)
{
    public const string Turn = "its queue's turn";

    // The first pods of a gang keep this message for half a minute after the others have arrived.
    private const string Incomplete = "pods at once, and has ";

    // The first match counts. Any other message is about something that no finished pod changes.
    private static readonly (string Phrase, PodWait Wait)[] Known =
    [
        ("It fits no node, even an empty one", new("fits no node", false)),
        ("has reached its limit", new("capacity under its queue's limit", true)),
        ("exceed the limit of queue", new("capacity under its queue's limit", true)),
        ("as it becomes free", new("the rest of its reservation", true)),
        ("the free capacity is reserved", new("another's reservation to end", true)),
        ("waits for its turn", new(Turn, true)),
        ("there is not enough capacity", new("capacity for the whole gang", true)),
        (Incomplete, new("capacity for the whole gang", true)),
        ("Insufficient ", new("free capacity", true)),
        ("Too many pods", new("a free pod slot", true)),
        ("that it needs is offered to", new("the end of an offer", true)),
        ("displace a borrower", new("free capacity", true)),
    ];

    [GeneratedRegex("must start ([0-9]{1,9}) pods at once")]
    private static partial Regex GangSize { get; }

    public static string? MessageOf(Pod pod) => pod.Status.Conditions.Find("PodScheduled")?.Message;

    /// <summary>Judges by the message alone.</summary>
    public static PodWait Of(Pod pod)
    {
        if (!string.IsNullOrEmpty(pod.Status.NominatedNodeName)) return new("preempted pods to stop", true);
        if (MessageOf(pod) is not { } message) return new("the scheduler", true);
        var known = Array.Find(Known, one => message.Contains(one.Phrase, StringComparison.Ordinal));
        return known.Wait ?? new(message, false);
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

        var lacksMembers = members.Count() < count && message.Contains(Incomplete, StringComparison.Ordinal);
        return lacksMembers ? new(message, false) : Of(pod);
    }
}
