using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Views;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the DatabaseServers whose settings the controller cannot apply, or that it cannot repair.</summary>
internal static class DatabaseServerProblems
{
    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster)
    {
        foreach (var item in cluster.Supporting)
        {
            if (item.View is not DatabaseServer server || FailureOf(server) is not { } failure) continue;
            var rank = server.Status.Primary is null ? ProblemRank.ServiceDown : ProblemRank.AtRisk;
            var lines = failure.Split('\n', 2);
            var command = NextSteps.Describe(item.Key);
            var since = server.Status.Conditions.Find(DatabasePhase.Ready)?.LastTransitionTime;
            yield return new ClusterProblem(item.Key, rank, "is blocked", lines[0], lines.ElementAtOrDefault(1),
                command, since ?? server.Metadata.CreationTimestamp);
        }
    }

    private static string? FailureOf(DatabaseServer server)
    {
        var status = server.Status;

        // A failed deploy has printed its error, and the database runs as the current release declares.
        if (server.Metadata.Labels?.ContainsKey(AppLabels.App) == true) return status.RepairFailure;

        // The phase changes during each retry.
        return status.Phase == DatabasePhase.Blocked ? status.Message : status.SettingsFailure;
    }
}
