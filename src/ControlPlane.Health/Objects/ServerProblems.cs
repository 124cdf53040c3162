using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Resources;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the problems that every server knows of at once, without a survey.</summary>
internal static class ServerProblems
{
    private const string Command = "controlplane doctor";

    /// <param name="unreachableSince">Null if it responds, or has never started and so is still being set up.</param>
    public static ClusterProblem? OfMember(
        string name, string peerAddress, DateTimeOffset? unreachableSince, bool isDiskFull, DateTimeOffset now)
    {
        if (unreachableSince is { } since)
        {
            var reason = $"It does not respond at {peerAddress}. The cluster needs a majority of its servers.";
            return New("is unreachable", reason, since);
        }

        return isDiskFull ? New("has a full disk", "It cannot write its log until space is freed.", now) : null;

        ClusterProblem New(string what, string reason, DateTimeOffset began)
        {
            var about = new ResourceKey(Node.Resource, null, $"server/{name}");
            return new(about, ProblemRank.NodeLost, what, reason, null, Command, began) { Subject = about.Name };
        }
    }

    /// <param name="status">The ConfigMap that has the error.</param>
    /// <param name="lastError">Null if the last backup succeeded.</param>
    public static ClusterProblem? OfBackup(ResourceKey status, string? lastError, DateTimeOffset now) =>
        lastError is null ? null : new(status, ProblemRank.BackupFailed, "is failing", lastError, null, Command, now)
        {
            Subject = "the cluster's backup",
        };
}
