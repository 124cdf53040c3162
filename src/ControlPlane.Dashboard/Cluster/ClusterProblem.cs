using ControlPlane.Api.Resources;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>A problem that needs attention, with its cause and the next step.</summary>
/// <param name="About">The object that a user would fix, such as a Deployment rather than its pod.</param>
/// <param name="Rank">The severity.</param>
/// <param name="What">The symptom, worded to follow the object's name, such as <c>cannot start</c>.</param>
/// <param name="Reason">The cause, in one sentence.</param>
/// <param name="Output">The container's last output, if any.</param>
/// <param name="Command">The next step, as a shell command.</param>
public sealed record ClusterProblem(
    ResourceKey About,
    ProblemRank Rank,
    string What,
    string Reason,
    string? Output,
    string Command,
    DateTimeOffset Since);

/// <summary>The severity of a problem, most severe first.</summary>
public enum ProblemRank
{
    NodeLost,
    ServiceDown,
    ServicePartlyDown,
    JobFailed,
    Waiting,
}
