using ControlPlane.Api.Resources;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>A problem that needs attention, with its cause and the next step.</summary>
/// <param name="About">The object that a user would fix, such as a Deployment rather than its pod.</param>
/// <param name="Rank">The severity.</param>
/// <param name="What">The symptom, worded to follow the object's name, such as <c>cannot start</c>.</param>
/// <param name="Reason">The cause, in one sentence.</param>
/// <param name="Output">The container's last output, if any.</param>
/// <param name="Command">The next step, as a shell command.</param>
/// <param name="Since">When the problem began.</param>
public sealed record ClusterProblem(
    ResourceKey About,
    ProblemRank Rank,
    string What,
    string Reason,
    string? Output,
    string Command,
    DateTimeOffset Since)
{
    /// <summary>The tier of its namespace's queue.</summary>
    public ProblemTier Tier { get; init; }

    /// <summary>The plug-in's name, if <see cref="About"/> is the Secret that stores one.</summary>
    public string? Plugin { get; init; }

    /// <summary>Whether a container has run, so that there is a log to read.</summary>
    public bool HasLogs { get; init; }

    /// <summary>Whether its pods would fit, and only wait for other pods to free capacity.</summary>
    public bool WaitsForCapacity { get; init; }

    /// <summary>The object whose own problem explains this one, or null.</summary>
    public ResourceKey? CausedBy { get; init; }
}

/// <summary>What a problem affects, most important first.</summary>
public enum ProblemTier
{
    Cluster,
    Production,
    Standard,
    Preemptible,
}

/// <summary>The severity of a problem, most severe first.</summary>
public enum ProblemRank
{
    NodeLost,
    WritesRejected,
    ServiceDown,
    ServicePartlyDown,
    JobFailed,
    Waiting,
}
