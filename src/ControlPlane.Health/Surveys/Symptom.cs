using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>What a <see cref="SurveyRule"/> found.</summary>
/// <param name="Subject">Such as <c>node n1</c>.</param>
/// <param name="What">Worded to follow the subject. It is posted, so it must not quote an error or a setting.</param>
/// <param name="Remedy">The next step. Only administrators see it.</param>
internal sealed record Symptom(string Subject, string What, string Remedy)
{
    /// <summary>Tells the subjects of one rule apart, such as <c>node/n1</c>. Empty if the rule has only one.</summary>
    public string Key { get; init; } = "";

    public ProblemSeverity Severity { get; init; }

    /// <summary>The sentence for administrators, if it has more than the subject and the symptom.</summary>
    public string? Detail { get; init; }

    /// <summary>How long it must last to be posted, like an alert's <c>for</c>. Null for the default.</summary>
    public TimeSpan? Delay { get; init; }

    /// <inheritdoc cref="ClusterProblem.IsNotice"/>
    public bool IsNotice { get; init; }

    public static ProblemSeverity ErrorIf(bool isError) => isError ? ProblemSeverity.Error : ProblemSeverity.Warning;

    public Finding ToFinding(DoctorCheck check) =>
        new(check, Severity >= ProblemSeverity.Error, Detail ?? $"{Subject} {What}", Remedy);
}
