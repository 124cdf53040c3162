using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>
/// Delays the posts about a host in a <see cref="PlannedReboot"/>, and about the replicas that are missing meanwhile.
/// A workload's outage is posted as usual.
/// </summary>
internal sealed class RebootDelays
{
    private readonly HashSet<string> _hosts = [];
    private readonly HashSet<string?> _namespaces = [];

    public RebootDelays(ClusterSnapshot cluster)
    {
        foreach (var node in cluster.Nodes.Where(node => PlannedReboot.IsUnderWay(node, cluster.Now)))
        {
            var name = node.Metadata.Name;
            _hosts.Add(name);
            _hosts.Add($"server/{name}");
            _namespaces.UnionWith(cluster.PodsOn(name).Select(pod => pod.Metadata.Namespace));
        }
    }

    public ClusterProblem Apply(ClusterProblem problem)
    {
        var isExpected = problem.Rank switch
        {
            ProblemRank.NodeLost => _hosts.Contains(problem.About.Name),
            ProblemRank.ServicePartlyDown or ProblemRank.AtRisk =>
                _namespaces.Contains(problem.About.Namespace) && MayLackReplica(problem),
            _ => false,
        };
        return isExpected && !(problem.Delay > PlannedReboot.QuietTime)
            ? problem with { Delay = PlannedReboot.QuietTime } : problem;
    }

    // A database's problem is about its StatefulSet or its DatabaseServer, and does not name a node as the cause.
    private static bool MayLackReplica(ClusterProblem problem) => problem.IsCausedByNode
        || problem.About.Resource == StatefulSet.Resource || problem.About.Resource == DatabaseServer.Resource;
}
