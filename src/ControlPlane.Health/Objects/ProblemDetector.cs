using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Views;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>
/// Finds the problems that need attention. Reports at most one per object, so that a thousand pods that fail
/// for the same reason produce one card.
/// </summary>
internal static class ProblemDetector
{
    /// <summary>The cause for a node that has no Ready condition.</summary>
    public const string NeverReported = "Its agent has never reported.";

    /// <returns>
    /// The problems: first what is down, then the others. In each part, production comes first, then the cluster, then
    /// the other tiers. The rest of the order is by severity, then newest first.
    /// </returns>
    public static ImmutableArray<ClusterProblem> Of(ClusterSnapshot cluster)
    {
        var lostNodes = cluster.Nodes.Where(node => !node.IsReady).ToList();
        var isPartitioned = IsPartitionAssumed(lostNodes);
        var workloads = new WorkloadProblems(cluster, lostNodes);
        var ofWorkloads = OnePerObject(
        [
            .. cluster.Workloads.Select(workload => ScheduleProblems.AddTo(workloads.Of(workload), cluster, workload)),
            .. AppProblems.OfWorkloads(cluster),
        ]);
        DatabaseProblems.Merge(ofWorkloads, cluster);
        var services = new ServiceProblems(cluster);
        var ofServices = services.Find(ofWorkloads).ToList();
        var reboots = new RebootDelays(cluster);
        IEnumerable<ClusterProblem> problems =
        [
            .. lostNodes.Select(node => OfNode(cluster, node, isPartitioned)),
            .. cluster.UnwatchedProblems.Where(
                problem => problem.ConcernsAll || cluster.May(ViewerPermission.On("get", problem.About))),
            .. ofWorkloads,
            .. ofServices,
            .. TrafficProblems.Of(cluster, services).ExceptBy(KeysOf(ofServices), one => one.About),
            .. ClaimProblems.Of(cluster),
            .. WebhookProblems.Of(cluster, services),
            .. PluginProblems.Of(cluster),
            .. IngressProblems.Of(cluster),
            .. DatabaseServerProblems.Of(cluster),
            .. BackupProblems.Of(cluster),
            .. DuplicateAgentProblems.Of(cluster),
            .. SpreadProblems.Of(cluster).ExceptBy(KeysOf(ofWorkloads), one => one.About),
            .. AutoscalerProblems.Of(cluster),
        ];
        problems = OnePerObject(
        [
            .. problems, .. WarningProblems.Of(cluster), .. DeletionProblems.Of(cluster), .. PortProblems.Of(cluster),
            .. ConfigProblems.Of(cluster), .. QueueProblems.Of(cluster),
        ]).Where(problem => !DeletionProblems.EndsWithNamespace(problem, cluster));
        return
        [
            .. AppProblems.Attribute(problems, cluster).Select(reboots.Apply)
                .Select(problem => problem.About.Namespace is { } place && problem.Subject is null
                    ? problem with { Tier = TierOf(cluster, place) } : problem)
                .Select(problem => problem.IsQueued ? problem with { What = "is queued" } : problem)
                .OrderByDescending(problem => problem.IsDown)
                .ThenByDescending(problem => problem.Tier == ProblemTier.Production)
                .ThenBy(problem => problem.Tier).ThenBy(problem => problem.Rank)
                .ThenByDescending(problem => problem.Since)
                .ThenBy(problem => problem.About.Name, StringComparer.Ordinal),
        ];
    }

    // Keeps the first, unless it is a warning and a later one is not. A failed backup or a risk has its own ID.
    private static List<ClusterProblem> OnePerObject(IEnumerable<ClusterProblem?> problems) =>
    [
        .. problems.OfType<ClusterProblem>().GroupBy(problem => problem.Id)
            .Select(same => same.MinBy(problem => (problem.Rank == ProblemRank.Warning, problem.IsNotice))!),
    ];

    private static IEnumerable<ResourceKey> KeysOf(List<ClusterProblem> problems) => problems.Select(one => one.About);

    // A queue inherits its parent's tier.
    private static ProblemTier TierOf(ClusterSnapshot cluster, string @namespace)
    {
        foreach (var (_, spec) in cluster.QueueAndAncestors(cluster.QueueOf(@namespace)))
        {
            if (Enum.TryParse<ProblemTier>(spec.Tier, ignoreCase: true, out var tier)) return tier;
        }

        return ProblemTier.Standard;
    }

    // The threshold is a setting of the servers. Without a partition, the first of these nodes would be evicting.
    private static bool IsPartitionAssumed(List<Node> lostNodes)
    {
        var taints = lostNodes.SelectMany(node => node.Spec.Taints)
            .Where(taint => taint.Key == "node.kubernetes.io/unreachable").ToList();
        return taints.Count >= 3 && taints.TrueForAll(taint => taint.Effect != "NoExecute");
    }

    private static ClusterProblem OfNode(ClusterSnapshot cluster, Node node, bool isPartitioned)
    {
        var name = node.Metadata.Name;
        var ready = node.Status.Conditions.Find("Ready");
        var cause = ready is null ? NeverReported : ready.Message;
        var podCount = cluster.PodsOn(name).Count();
        var pods = podCount switch
        {
            0 => "It has no pods.",
            1 => "One pod is assigned to it.",
            _ => $"{podCount} pods are assigned to it.",
        };
        if (isPartitioned && podCount > 0)
        {
            pods += " So many nodes are unreachable that a partition is assumed, and no pod is evicted. That ends when "
                + "enough of them return, or you delete the Nodes that are lost.";
        }

        return new(new ResourceKey(Node.Resource, null, name), ProblemRank.NodeLost,
            ready?.Status == "Unknown" ? "is unreachable" : "is not ready", $"{cause} {pods}".TrimStart(),
            null, $"controlplane describe node {name}",
            ready?.LastTransitionTime ?? node.Metadata.CreationTimestamp);
    }
}
