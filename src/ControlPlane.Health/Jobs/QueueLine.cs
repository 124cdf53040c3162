using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Health.Jobs;

/// <summary>The order in which the jobs of one queue start, for <c>job list</c> and the dashboard.</summary>
internal static class QueueLine
{
    /// <summary>As in the scheduler: by priority, then the user whose last pod started longest ago, then age.</summary>
    /// <param name="firstOf">Returns a job's oldest pod without a node.</param>
    /// <param name="lastStartOf">Returns when a user's last pod started. Null if users take no turns.</param>
    public static IEnumerable<T> Order<T>(
        IEnumerable<T> waiting, Func<T, Pod> firstOf, Func<T, string> userOf,
        Func<string, DateTimeOffset?>? lastStartOf)
    {
        var oldestFirst = waiting.OrderBy(job => firstOf(job).Metadata.CreationTimestamp);
        var ranks = oldestFirst.GroupBy(job => firstOf(job).Spec.Priority ?? 0).OrderByDescending(rank => rank.Key);
        return ranks.SelectMany(Interleave);

        IEnumerable<T> Interleave(IEnumerable<T> jobs)
        {
            var users = jobs.GroupBy(userOf).ToList();
            if (lastStartOf is null || users.Count == 1) return jobs;
            var turns = users.OrderBy(own => lastStartOf(own.Key)).SelectMany(own => own.Index());
            return turns.OrderBy(turn => turn.Index).Select(turn => turn.Item);
        }
    }
}
