using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>All rules over a survey. Their thresholds are those of <c>manifests/monitoring</c>.</summary>
internal static class SurveyRules
{
    /// <summary>The ID of the problem that no survey could be taken.</summary>
    public const string FailureId = "survey";

    private static readonly TimeSpan FailureDelay = TimeSpan.FromMinutes(10);

    public static IReadOnlyList<SurveyRule> All { get; } =
    [
        .. MemberRules.All, .. AgentRules.All, .. HostRules.All, .. StoreRules.All, .. CertificateRules.All,
        .. ImageRules.All, .. BackupRules.All, .. StorageRules.All, .. ConfigurationRules.All, .. CredentialRules.All,
        .. UpgradeRules.All,
    ];

    /// <summary>Returns the name of the rule in a problem's ID, which is <c>RULE</c> or <c>RULE:KEY</c>.</summary>
    public static string NameIn(string id) => id.Split(':', 2)[0];

    /// <summary>Returns the rule that posts a problem, or null.</summary>
    public static SurveyRule? RuleOf(string id) =>
        All.FirstOrDefault(rule => rule.Exemption is null && rule.Name == NameIn(id));

    /// <summary>Returns what <c>doctor</c> prints.</summary>
    public static IEnumerable<Finding> FindingsOf(ClusterSurvey survey) =>
        All.SelectMany(rule => rule.Find(survey), (rule, symptom) => symptom.ToFinding(rule.Check));

    /// <summary>Returns what the dashboard shows and <c>notify</c> posts.</summary>
    public static HealthReport ReportOf(ClusterSurvey survey)
    {
        var problems =
            from rule in All
            where rule.Exemption is null
            from symptom in rule.Find(survey)
            orderby symptom.Severity descending
            select ProblemOf(rule.Name, symptom, survey.Now);
        return new([.. problems.DistinctBy(problem => problem.Id)], IsWell);

        // A later release can have posted a problem of a rule that this one lacks.
        bool IsWell(string id) => id == FailureId
            || RuleOf(id)?.HasExamined(survey, id.Split(':', 2).ElementAtOrDefault(1) ?? "") == true;
    }

    /// <summary>Returns the report of a survey that failed, and so has examined nothing.</summary>
    public static HealthReport ReportOfFailure(string error, DateTimeOffset now)
    {
        var symptom = new Symptom("the cluster's health", "cannot be checked", "run doctor, and read the server's log")
        {
            Detail = $"the survey failed: {error}",
            Delay = FailureDelay,
        };
        return new([ProblemOf(FailureId, symptom, now) with { IsUnknown = true }], _ => false);
    }

    /// <summary>Returns what stands for the problems of a survey that has not ended yet.</summary>
    public static ClusterProblem Unfinished(DateTimeOffset now)
    {
        var symptom = new Symptom("the cluster's health", "is still being checked", "ask again, or run doctor");
        return ProblemOf(FailureId, symptom, now) with { IsUnknown = true, IsStartUnknown = true };
    }

    private static ClusterProblem ProblemOf(string rule, Symptom symptom, DateTimeOffset now)
    {
        var id = symptom.Key.Length > 0 ? $"{rule}:{symptom.Key}" : rule;
        var rank = symptom.Severity switch
        {
            ProblemSeverity.Outage => ProblemRank.ServiceDown,
            ProblemSeverity.Error => ProblemRank.ServicePartlyDown,
            _ => ProblemRank.Warning,
        };
        var found = symptom.Detail is { } detail ? $"Found: {detail.TrimEnd('.')}. " : "";
        var about = new ResourceKey(Node.Resource, null, $"survey/{id}");
        var reason = $"{found}Fix: {symptom.Remedy}";
        var problem = new ClusterProblem(about, rank, symptom.What, reason, null, "controlplane doctor", now)
        {
            SurveyId = id,
            Subject = symptom.Subject,
            Delay = symptom.Delay,
        };
        return symptom.IsNotice ? problem.AsNotice() : problem;
    }
}
