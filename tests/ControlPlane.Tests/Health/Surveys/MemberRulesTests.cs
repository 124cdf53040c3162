using System.Text.Json.Nodes;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Tests.Health.Surveys;

public sealed class MemberRulesTests
{
    [Theory]
    [InlineData("""{"state": "stalled", "dialError": "no route"}""", "does not advance: no route", "--node-ip")]
    [InlineData("""{"state": "unreachable", "dataLost": true}""", "empty or reverted store", "--replace-server")]
    [InlineData("""{"state": "unreachable"}""", "is unreachable", "start it")]
    public void A_voter_that_cannot_commit_is_one_error_with_its_own_remedy(string json, string problem, string remedy)
    {
        var row = JsonNode.Parse(json)!.AsObject();
        row["name"] = "s2";
        var survey = new ClusterSurvey([SurveyReader.MemberOf(row)], [], [], DateTimeOffset.UnixEpoch);
        var symptoms = MemberRules.All.SelectMany(rule => rule.Find(survey));

        var finding = Assert.Single(symptoms, one => one.Subject == "server s2").ToFinding(DoctorCheck.Quorum);
        Assert.True(finding.IsError);
        Assert.EndsWith(problem, finding.Problem);
        Assert.Contains(remedy, finding.Remedy);
    }

    [Fact]
    public void A_server_whose_host_has_another_address_gets_only_that_remedy()
    {
        var node = JsonNode.Parse("""
            {"metadata": {"name": "s2"},
             "status": {"conditions": [{"type": "Ready", "reason": "AddressLost", "message": "setup --node-ip b"}]}}
            """)!.AsObject();
        var member = new SurveyedMember("s2", "unreachable", "a:7000");
        var survey = new ClusterSurvey([member], [], [new SurveyedNode(node, null, null)], DateTimeOffset.UnixEpoch);
        var symptoms = MemberRules.All.SelectMany(rule => rule.Find(survey));
        Assert.Equal("setup --node-ip b", Assert.Single(symptoms, one => one.Subject == "server s2").Remedy);
    }
}
