using ControlPlane.Health.Problems;

namespace ControlPlane.Server.Notifications;

/// <summary>A problem whose beginning was posted.</summary>
/// <param name="Id">See <see cref="ClusterProblem.Id"/>.</param>
/// <param name="Severity">The worst that was posted, unless it has been less severe for long.</param>
/// <param name="Summary">The subject and the symptom.</param>
internal sealed record Announcement(string Id, ProblemSeverity Severity, string Summary)
{
    public static Announcement Of(ClusterProblem problem) =>
        new(problem.Id, problem.Severity, SlackMessage.SummaryOf(problem));

    /// <summary>Skips the lines that <see cref="ToLine"/> did not write.</summary>
    public static IEnumerable<Announcement> ParseLines(string? text) =>
        from line in (text ?? "").Split('\n')
        let fields = line.Split('\t')
        where fields.Length == 3
        select new Announcement(fields[0], SeverityNames.Parse(fields[1]), fields[2]);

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
