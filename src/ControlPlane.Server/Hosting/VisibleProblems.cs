using ControlPlane.ApiServer.Live;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Problems;

namespace ControlPlane.Server.Hosting;

/// <summary>Reports the problems that the overview shows to one user. Not thread-safe.</summary>
internal sealed class VisibleProblems(IDashboardUser user)
{
    private readonly VisibleCluster _visible = new(user);

    /// <param name="namespace">Null for all, and those of the cluster.</param>
    /// <param name="about">Null for all objects.</param>
    public ProblemReport Of(ClusterSnapshot whole, string? @namespace, ResourceKey? about)
    {
        var cluster = _visible.Of(whole);
        var problems = about is { } key ? Concerning(cluster, key)
            : cluster.Problems.Where(problem => @namespace is null || NamespaceOf(problem) == @namespace);
        return new([.. cluster.Problems.Where(problem => problem.ConcernsAll).Union(problems).Select(Report)]);
    }

    // Those of the object, of the workload that it is a part of and of its children, and what causes them.
    private static IEnumerable<ClusterProblem> Concerning(ClusterSnapshot cluster, ResourceKey key)
    {
        HashSet<ResourceKey?> related = [key, cluster.WorkloadOf(key)?.Item.Key];
        if (cluster.Find(key) is { } item)
        {
            foreach (var child in cluster.OwnedBy(item.Object.Uid)) related.Add(child.Key);
        }

        var causes = cluster.Problems.Where(one => related.Contains(one.About)).Select(one => one.CausedBy).ToList();
        related.UnionWith(causes);
        return cluster.Problems.Where(problem => related.Contains(problem.About));
    }

    private static ReportedProblem Report(ClusterProblem problem) => new(
        problem.Id, SeverityOf(problem), NamespaceOf(problem), problem.Subject ?? LabelOf(problem.About), problem.What,
        problem.Reason, problem.Output, problem.Command,
        Since: problem.IsStartUnknown ? null : Timestamps.Format(problem.Since),
        App: problem.App,
        CausedBy: problem.CausedBy is { } cause ? LabelOf(cause) : null);

    private static string? NamespaceOf(ClusterProblem problem) =>
        problem.Subject is null ? problem.About.Namespace : null;

    private static string LabelOf(ResourceKey key) => $"{key.Resource.Kind.Kind.ToLowerInvariant()}/{key.Name}";

    private static string SeverityOf(ClusterProblem problem) => problem switch
    {
        { IsQueued: true } => ReportedProblem.Queued,
        { IsUnknown: true } => ReportedProblem.Unknown,
        { Severity: ProblemSeverity.Outage } => ReportedProblem.Outage,
        { Severity: ProblemSeverity.Warning } => ReportedProblem.Warning,
        _ => ReportedProblem.Error,
    };
}
