using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the queues whose parent is missing. Pods that wait for it have their own problem.</summary>
internal static class QueueProblems
{
    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster) =>
        from item in cluster.Queues
        let parent = ((Queue)item.View).Spec.Parent
        where parent is not (null or "" or Queue.DefaultName) && !cluster.QueueAndAncestors(parent).Any()
        select new ClusterProblem(item.Key, ProblemRank.Warning, "has no parent", $"There is no queue {parent}.", null,
            $"kubectl edit queue {item.Key.Name}", item.Metadata.CreationTimestamp)
        {
            IsStartUnknown = true,
        };
}
