using ControlPlane.Health.Problems;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Server.Notifications;

/// <summary>An administrator's request not to post a problem, or be reminded of it.</summary>
/// <param name="Id">The ID of a problem, or the name of a rule for all its problems.</param>
/// <param name="Severity">A problem that gets worse than this is posted even so, and an outage always is.</param>
/// <param name="Until">Null if it does not expire.</param>
internal sealed record ProblemSilence(string Id, ProblemSeverity Severity, DateTimeOffset? Until)
{
    /// <summary>Returns the silences that have not expired. Skips the lines that it cannot read.</summary>
    public static IEnumerable<ProblemSilence> ParseLines(string? text, DateTimeOffset now)
    {
        foreach (var line in (text ?? "").Split('\n'))
        {
            if (line.Split('\t') is not [var id, var severity, var end]) continue;
            if (end.Length == 0) yield return new(id, SeverityNames.Parse(severity), null);
            else if (Timestamps.TryParse(end, out var until) && until > now)
            {
                yield return new(id, SeverityNames.Parse(severity), until);
            }
        }
    }

    public string ToLine() =>
        $"{Id}\t{SeverityNames.Format(Severity)}\t{(Until is { } until ? Timestamps.Format(until) : "")}";
}

/// <summary>The silences that are in effect.</summary>
internal sealed class Silences(IEnumerable<ProblemSilence> all)
{
    private readonly ILookup<string, ProblemSilence> _byId = all.ToLookup(silence => silence.Id);

    public bool Cover(ClusterProblem problem) => Cover(problem.Id, problem.Severity);

    public bool Cover(string id, ProblemSeverity severity) => severity != ProblemSeverity.Outage
        && _byId[id].Concat(_byId[SurveyRules.NameIn(id)]).Any(silence => severity <= silence.Severity);
}
