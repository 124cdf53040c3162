using ControlPlane.Api.Kinds;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>Names the workloads whose replicas share one node, and the databases that are down or degraded.</summary>
internal static class ReplicaCheck
{
    private static readonly string[] Kinds =
        ["Node", "Pod", "Deployment", "ReplicaSet", "StatefulSet", "PersistentVolumeClaim", "StorageClass"];

    public static IEnumerable<Finding> WithoutLeader => NotChecked(null);

    public static Task<IEnumerable<Finding>> RunAsync(
        IResourceClient client, TimeProvider time, CancellationToken cancellationToken) => ObjectReads.RunAsync(
        async stop => Find(new ClusterSnapshot(await ListAsync(client, stop), time.GetUtcNow())), NotChecked,
        cancellationToken);

    private static IEnumerable<Finding> NotChecked(string? error) =>
        [ObjectReads.NotChecked(error).ToFinding(DoctorCheck.Replicas)];

    private static async Task<List<ClusterItem>> ListAsync(IResourceClient client, CancellationToken cancellationToken)
    {
        var items = new List<ClusterItem>();
        foreach (var kind in WatchedKind.Among(KindTable.Served).Where(one => Kinds.Contains(one.Resource.Kind.Kind)))
        {
            var list = await client.ListAsync(kind.Resource, ListQuery.All, cancellationToken);
            items.AddRange(list.Items.Select(kind.Read));
        }

        return items;
    }

    private static IEnumerable<Finding> Find(ClusterSnapshot cluster) =>
        from problem in cluster.Problems
        let isOutage = DatabaseProblems.IsOutage(problem, cluster)
        where isOutage || problem.Rank == ProblemRank.AtRisk || DatabaseProblems.Includes(problem)
        let about = problem.About
        select new Finding(DoctorCheck.Replicas, IsError: isOutage,
            $"{about.Resource.Singular} {about.Namespace}/{about.Name}: {problem.Reason}", $"run: {problem.Command}");
}
