using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the problems that every server knows of at once, without a survey.</summary>
internal static class ServerProblems
{
    private const string Command = "controlplane doctor";

    // A leader that is not current soon has a successor, which posts the cause.
    private static readonly TimeSpan ElectionTime = TimeSpan.FromMinutes(1);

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

    /// <param name="staleReason">Why this server cannot confirm that its state is current, or null if it can.</param>
    public static ClusterProblem? OfSelf(string? staleReason, DateTimeOffset now)
    {
        if (staleReason is null) return null;
        var about = new ResourceKey(Node.Resource, null, "server/self");
        var reason = $"It cannot tell what works now, because {staleReason}.";
        return new(about, ProblemRank.WritesRejected, "is not current", reason, null, Command, now)
        {
            Subject = "this server",
            ConcernsAll = true,
            IsStartUnknown = true,
            Delay = ElectionTime,
        };
    }

    /// <summary>Reports a kind that cannot be listed, as when its conversion webhook is down.</summary>
    public static ClusterProblem OfUnreadable(ResourceDescriptor kind, DateTimeOffset now) => new(
        new ResourceKey(kind, null, "*"), ProblemRank.Warning, "cannot be checked", "Listing them fails.", null,
        $"kubectl get {kind.QualifiedName} -A", now)
    {
        Subject = kind.QualifiedName,
        IsUnknown = true,
        IsStartUnknown = true,
    };

    /// <param name="status">The ConfigMap that has the error.</param>
    /// <param name="lastError">Null if the last backup succeeded.</param>
    public static ClusterProblem? OfBackup(ResourceKey status, string? lastError, DateTimeOffset now) =>
        lastError is null ? null : new(status, ProblemRank.BackupFailed, "is failing", lastError, null, Command, now)
        {
            Subject = "the cluster's backup",
        };
}
