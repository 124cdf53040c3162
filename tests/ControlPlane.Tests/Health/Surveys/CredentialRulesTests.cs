using ControlPlane.Health.Surveys;

namespace ControlPlane.Tests.Health.Surveys;

public sealed class CredentialRulesTests
{
    [Theory]
    [InlineData(365, 10, null, "expires in 10 days")]
    [InlineData(365, -1, null, "has expired")]
    [InlineData(365, 20, null, "")]
    [InlineData(365, -40, null, "")]
    [InlineData(7, 1, null, "")]
    [InlineData(365, 10, 300, "")]
    public void Only_a_lasting_credential_without_a_successor_is_reported(
        int lifetimeDays, int daysLeft, int? successorDaysLeft, string expected)
    {
        int[] ends = successorDaysLeft is { } later ? [daysLeft, later] : [daysLeft];
        var credentials = ends.Select(days => GivenSurvey.Now.AddDays(days))
            .Select(end => new SurveyedCredential("ci/shop/web", "it", "renew", end.AddDays(-lifetimeDays), end));
        var survey = new ClusterSurvey([], [], [], GivenSurvey.Now) { Credentials = [.. credentials] };

        Assert.Equal(expected, string.Concat(CredentialRules.All[0].Find(survey).Select(symptom => symptom.What)));
    }
}
