using ControlPlane.Health.Problems;

namespace ControlPlane.Server.Notifications;

/// <summary>A problem whose beginning was posted.</summary>
/// <param name="Id">See <see cref="ClusterProblem.Id"/>.</param>
/// <param name="Severity">The worst that was posted, unless it has been less severe for long.</param>
/// <param name="Summary">The subject and the symptom.</param>
/// <param name="IsKnownTo04">Whether a leader of release 0.4 would find the problem too.</param>
internal sealed record Announcement(string Id, ProblemSeverity Severity, string Summary, bool IsKnownTo04)
{
    // The symptoms that 0.4 finds. Never add one: that release posts "Resolved" for a problem that it does not find.
    private static readonly HashSet<string> SymptomsOf04 =
    [
        "is unreachable", "is not ready", "has a full disk", "is failing", "is being skipped", "failed",
        "cannot be scheduled", "cannot start", "cannot create pods", "is crash-looping", "is on a lost node",
        "has its volume on a lost node", "is blocked", "has no endpoints", "has lost its volume", "is not bound",
        "cannot be backed up", "has a faulty backup", "cannot get a certificate", "runs on a single node",
        "has restarted after a crash",
    ];

    public static Announcement Of(ClusterProblem problem) =>
        new(problem.Id, problem.Severity, SlackMessage.SummaryOf(problem), IsFoundBy04(problem));

    public static bool IsFoundBy04(ClusterProblem problem) =>
        problem.SurveyId is null && SymptomsOf04.Contains(problem.What);

    /// <summary>Skips the lines that <see cref="ToLine"/> did not write.</summary>
    public static IEnumerable<Announcement> ParseLines(string? text, bool isKnownTo04) =>
        from line in (text ?? "").Split('\n')
        let fields = line.Split('\t')
        where fields.Length == 3
        select new Announcement(fields[0], SeverityNames.Parse(fields[1]), fields[2], isKnownTo04);

    public string ToLine() => $"{Id}\t{SeverityNames.Format(Severity)}\t{Summary}";
}

/// <summary>The stored names of severities.</summary>
internal static class SeverityNames
{
    public static string Format(ProblemSeverity severity) => severity switch
    {
        ProblemSeverity.Outage => "down",
        ProblemSeverity.Error => "up",
        _ => "warning",
    };

    public static ProblemSeverity Parse(string name) => name switch
    {
        "down" => ProblemSeverity.Outage,
        "up" => ProblemSeverity.Error,
        _ => ProblemSeverity.Warning,
    };
}
