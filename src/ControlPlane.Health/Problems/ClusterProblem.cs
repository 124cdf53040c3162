using ControlPlane.Api.Quantities;

namespace ControlPlane.Health.Problems;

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
    /// <summary>Stays the same while the symptom changes, as it does in a crash loop.</summary>
    internal string Id => SurveyId ?? ObjectProblemId.Format(About, Rank);

    /// <summary>The ID of a problem that a survey found, or null. Only administrators may see those.</summary>
    internal string? SurveyId { get; init; }

    /// <summary>How long it must last to be posted. Null for the default.</summary>
    internal TimeSpan? Delay { get; init; }

    /// <summary>Whether it is a warning that is never posted, because it may be intended or pass by itself.</summary>
    internal bool IsNotice { get; private init; }

    /// <summary>Whether it only says that something could not be checked. That never counts as healthy.</summary>
    internal bool IsUnknown { get; init; }

    /// <summary>Whether it puts all other results in doubt, so that every reader gets it, in every scope.</summary>
    internal bool ConcernsAll { get; init; }

    /// <summary>The name of the app to which <see cref="About"/> belongs, or null.</summary>
    internal string? App { get; init; }

    /// <summary>Whether <see cref="Since"/> is only the time of the observation.</summary>
    internal bool IsStartUnknown { get; init; }

    /// <summary>The process or database of the <see cref="App"/> whose log has the cause, or null.</summary>
    internal string? LogSource { get; init; }

    /// <summary>The path and query of the app's page in the dashboard, just after the problem's start.</summary>
    internal string AppPage
    {
        get
        {
            var until = Timestamps.Format(Saturating.Add(Since, TimeSpan.FromSeconds(10)));
            return $"/apps/{About.Namespace}/{App}?until={until}{(LogSource is null ? "" : $"&source={LogSource}")}";
        }
    }

    internal ProblemSeverity Severity => Rank switch
    {
        <= ProblemRank.ServiceDown => ProblemSeverity.Outage,
        ProblemRank.Warning => ProblemSeverity.Warning,
        _ => ProblemSeverity.Error,
    };

    /// <summary>The tier of its namespace's queue.</summary>
    public ProblemTier Tier { get; init; }

    /// <summary>
    /// The name of what has no object of its own, such as <c>plugin/web</c> or <c>server/s1</c>. Whoever may get
    /// <see cref="About"/> may see the problem, unless a survey found it.
    /// </summary>
    public string? Subject { get; init; }

    /// <summary>Whether a host, a service or the API is unavailable, rather than impaired.</summary>
    public bool IsDown => Rank <= ProblemRank.ServiceDown;

    /// <summary>
    /// Whether it only waits its turn, which outside production is what queues are for. A service without a ready pod
    /// is down in any tier.
    /// </summary>
    public bool IsQueued => WaitsForCapacity && Tier > ProblemTier.Production && !IsDown;

    /// <summary>False if waiting fixes it, and nothing is down meanwhile.</summary>
    internal bool NeedsFix => !IsNotice && (!WaitsForCapacity || IsDown);

    /// <summary>Whether no change to the workload can help, as when its node is lost.</summary>
    public bool IsCausedByNode { get; init; }

    /// <summary>Whether a container has run, so that there is a log to read.</summary>
    public bool HasLogs { get; init; }

    /// <summary>Whether its pods would fit, and only wait for other pods to free capacity.</summary>
    public bool WaitsForCapacity { get; init; }

    /// <summary>The object whose own problem explains this one, or null.</summary>
    public ResourceKey? CausedBy { get; init; }

    internal ClusterProblem AsNotice() => this with { Rank = ProblemRank.Warning, IsNotice = true };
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
    CertificateFailed,
    BackupFailed,
    JobFailed,
    Waiting,
    AtRisk,

    /// <summary>Something that does no harm yet.</summary>
    Warning,
}

/// <summary>The steps in which a problem gets worse. Each step is posted.</summary>
internal enum ProblemSeverity
{
    Warning,
    Error,
    Outage,
}
