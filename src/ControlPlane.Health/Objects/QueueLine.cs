using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;

namespace ControlPlane.Health.Objects;

/// <summary>The order in which the jobs of one queue start, for <c>job list</c> and the dashboard.</summary>
/// <param name="queue">The Queue, or null if it is missing or hidden.</param>
internal sealed class QueueLine(JsonObject? queue)
{
    private readonly List<string> _published = [.. queue.Texts("status", "line")];
    private readonly string _holderUid = queue.Text("status", "reservation", "podUid");
    private readonly bool _takesTurns = queue.Text("spec", "order") != "age";

    /// <summary>Returns the reservation's holder, then the front that is published, then the rest.</summary>
    /// <param name="podsOf">Returns a job's pods without a node.</param>
    /// <param name="lastStartOf">Returns when a user's last pod started.</param>
    public IEnumerable<T> Order<T>(IEnumerable<T> waiting, Func<T, IEnumerable<Pod>> podsOf, Func<T, string> userOf,
        Func<string, DateTimeOffset?> lastStartOf)
    {
        // The rest are estimated without shares: by priority, then by each user's last start, then by age.
        var oldestFirst = waiting.OrderBy(job => podsOf(job).Min(pod => pod.Metadata.CreationTimestamp));
        var ranks = oldestFirst.GroupBy(job => podsOf(job).Max(pod => pod.Spec.Priority ?? 0));
        var estimated = ranks.OrderByDescending(rank => rank.Key).SelectMany(Interleave);
        return estimated.OrderBy(job => podsOf(job).Min(PlaceOf));

        IEnumerable<T> Interleave(IEnumerable<T> jobs)
        {
            var users = jobs.GroupBy(userOf).ToList();
            if (!_takesTurns || users.Count == 1) return jobs;
            var turns = users.OrderBy(own => lastStartOf(own.Key)).SelectMany(own => own.Index());
            return turns.OrderBy(turn => turn.Index).Select(turn => turn.Item);
        }
    }

    private int PlaceOf(Pod pod)
    {
        if (_holderUid.Length > 0 && pod.Metadata.Uid == _holderUid) return -1;
        return _published.IndexOf(QueueLineEntry.Of(pod)) is var index and >= 0 ? index : int.MaxValue;
    }
}
