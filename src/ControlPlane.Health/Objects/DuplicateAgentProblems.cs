using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the nodes for which a copied or renumbered host has started an agent that was rejected.</summary>
internal static class DuplicateAgentProblems
{
    // A rejected agent repeats its warning every 15 seconds.
    private static readonly TimeSpan WarningAgeMax = TimeSpan.FromSeconds(45);

    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster)
    {
        foreach (var node in cluster.Nodes)
        {
            var warning = cluster.WarningsAbout(node.Metadata.Uid)
                .FirstOrDefault(one => one.Reason == Node.DuplicateAgentReason);
            if (warning is null || cluster.Now - ClusterSnapshot.TimeOf(warning) > WarningAgeMax) continue;
            var name = node.Metadata.Name;
            yield return new ClusterProblem(new ResourceKey(Node.Resource, null, name), ProblemRank.AtRisk,
                "has an agent on another host", warning.Message ?? "", null, $"controlplane describe node {name}",
                warning.FirstTimestamp ?? ClusterSnapshot.TimeOf(warning));
        }
    }
}
