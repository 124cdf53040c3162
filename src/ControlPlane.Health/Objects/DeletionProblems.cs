using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the objects, other than pods, whose deletion waits for a finalizer.</summary>
internal static class DeletionProblems
{
    // Twice the default grace period of the pods that it may wait for.
    private static readonly TimeSpan UsualDuration = TimeSpan.FromMinutes(1);

    // A finalizer may have real work to do, such as a last backup.
    private static readonly TimeSpan Delay = TimeSpan.FromHours(1);

    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster)
    {
        foreach (var item in cluster.Items)
        {
            if (item.Pod is not null || item.Metadata.DeletionTimestamp is not { } since) continue;
            if (cluster.Now - since < UsualDuration || ReasonOf(item) is not { } reason) continue;
            var command = NextSteps.Describe(item.Key);
            yield return new ClusterProblem(
                item.Key, ProblemRank.Warning, "is still being deleted", reason, null, command, since)
            {
                Delay = Delay,
            };
        }
    }

    /// <summary>
    /// Returns whether a problem is in a namespace that is being deleted. If that is stuck, the namespace reports it.
    /// </summary>
    public static bool EndsWithNamespace(ClusterProblem problem, ClusterSnapshot cluster) =>
        problem is { About.Namespace: { } name, ConcernsAll: false }
        && cluster.Find(new(Namespace.Resource, null, name)) is { Metadata.IsBeingDeleted: true };

    private static string? ReasonOf(ClusterItem item)
    {
        if (item.View is Namespace space)
        {
            var obstacles = space.Status.Conditions.Where(one => one.IsTrue).Select(one => one.Message).ToList();
            if (obstacles.Count > 0) return string.Join(". ", obstacles);
        }

        if (item.Metadata.Finalizers is not { IsDefaultOrEmpty: false } finalizers) return null;
        return $"It waits for these finalizers: {string.Join(", ", finalizers.AsEnumerable())}.";
    }
}
