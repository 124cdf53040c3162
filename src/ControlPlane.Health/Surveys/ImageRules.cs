using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>The rules about the cluster's registry.</summary>
internal static class ImageRules
{
    // A server that restarts can have the only copy of a new blob.
    private static readonly TimeSpan RestartTime = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan CopyTime = TimeSpan.FromMinutes(10);

    public static SurveyRule[] All { get; } =
    [
        new("lost-blobs", DoctorCheck.Images, Lost, (_, _) => true),
        SurveyRule.OfServers("registry-quota", DoctorCheck.Images, NearQuota),
        SurveyRule.OfServers("registry-share", DoctorCheck.Images, NearShare),
        new("missing-blobs", DoctorCheck.Images, Missing, HasReported),
    ];

    private static IEnumerable<Symptom> Lost(ClusterSurvey survey)
    {
        if (survey.LostBlobs is not { } lost) yield break;
        yield return new("the registry", $"has lost {lost} image blobs",
            "start all servers, or push or delete these images")
        {
            Detail = $"no reachable server has {lost} blobs of {survey.LostImages ?? "images"}",
            Severity = ProblemSeverity.Error,
            Delay = RestartTime,
        };
    }

    private static IEnumerable<Symptom> NearQuota(ClusterSurvey survey)
    {
        var used = survey.ServerMetrics.SelectMany(page => page.Series("controlplane_registry_quota_used_ratio"))
            .Where(one => one.Label == "total").Max(one => (double?)one.Value);
        if (used is not > 0.8) yield break;
        yield return new("the registry", $"uses {used:P0} of its quota for images",
            "raise --registry-quota, or run `controlplane app prune --keep N` and delete unused tags")
        {
            Key = "total",
        };
    }

    private static IEnumerable<Symptom> NearShare(ClusterSurvey survey)
    {
        var shares = survey.ServerMetrics.SelectMany(page => page.Series("controlplane_registry_share_used_ratio"));
        foreach (var (name, used) in shares.OrderByDescending(one => one.Value).DistinctBy(one => one.Label))
        {
            if (used <= 0.8) continue;
            yield return new($"namespace {name}", $"uses {Math.Min(used, 1):P0} of its share of the registry",
                "raise --registry-namespace-quota, or run `controlplane app prune --keep N` and delete unused tags")
            {
                Key = name,
            };
        }
    }

    // No server reports its blobs if there are no images.
    private static bool HasReported(ClusterSurvey survey, string key) =>
        survey.Members.All(member => member.MissingBlobs is null)
        || survey.Members.All(member => member.Key != key || member.MissingBlobs is not null);

    private static IEnumerable<Symptom> Missing(ClusterSurvey survey) =>
        from member in survey.Members
        where member.MissingBlobs > 0
        select new Symptom($"server {member.Name}", $"lacks {member.MissingBlobs} image blobs",
            member.BlobProblem ?? "wait until it has copied them; if it does not, read its log")
        {
            Key = member.Key,
            Severity = Symptom.ErrorIf(member.BlobProblem is not null),
            Delay = CopyTime,
        };
}
