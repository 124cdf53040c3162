using System.Text.RegularExpressions;
using ControlPlane.Cli.Doctor;
using ControlPlane.Harness;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Tests.Health.Surveys;

/// <summary>Every check of <c>doctor</c> and every alert has a notification, or a stated exemption.</summary>
public sealed class CoverageTests
{
    // The checks that have no posted rule over a survey.
    private static readonly Dictionary<DoctorCheck, string> Exemptions = new()
    {
        [DoctorCheck.Ports] = "it checks a host before installation",
        [DoctorCheck.Replicas] = "it prints the problems of SpreadProblems, which the leader posts from its watches",
    };

    private static IEnumerable<SurveyRule> Posted => SurveyRules.All.Where(rule => rule.Exemption is null);

    [Fact]
    public void Every_check_of_the_doctor_has_a_posted_rule_or_an_exemption() => Assert.Equal(
        Exemptions.Keys.Order(), Enum.GetValues<DoctorCheck>().Except(Posted.Select(rule => rule.Check)));

    [Fact]
    public void The_doctor_prints_every_rule() =>
        Assert.All(SurveyRules.All, rule => Assert.Contains(rule.Check, DoctorCommand.ClusterChecks));

    [Fact]
    public void Rules_have_unique_names_and_exemptions_have_reasons()
    {
        Assert.Distinct(SurveyRules.All.Select(rule => rule.Name).Append(SurveyRules.FailureId));
        Assert.All(SurveyRules.All, rule => Assert.Matches("^[a-z-]+$", rule.Name));
        Assert.All(SurveyRules.All.Except(Posted), rule => Assert.Matches(@"\w+ \w+ \w+", rule.Exemption));
    }

    [Fact]
    public void Every_alert_names_what_posts_it_or_why_nothing_does()
    {
        var alerts = Repository.Read("manifests/monitoring/alerts.yml").Split("- alert: ")[1..];
        Assert.NotEmpty(alerts);
        Assert.All(alerts, alert =>
        {
            var note = Regex.Match(alert, "# notify: (.+)").Groups[1].Value;
            if (Regex.IsMatch(note, @"^none, because \w+ \w+")) return;
            Assert.All(note.Split(", "), name => Assert.True(IsPosted(name),
                $"add '# notify: RULE' or '# notify: none, because …' to {alert.Split('\n')[0]}"));
        });

        static bool IsPosted(string name) => Posted.Any(rule => rule.Name == name)
            || Repository.Files("src/ControlPlane.Health/Objects", ".cs").Any(path => path.EndsWith($"/{name}.cs"));
    }

    [Fact]
    public void The_manual_lists_exactly_the_posted_rules()
    {
        var section = Repository.Read("docs/operations/monitoring.md").Split("\n### Rules\n")[1].Split("\n#")[0];
        var listed = Regex.Matches(section, @"(?m)^\| `([a-z-]+)").Select(row => row.Groups[1].Value);
        Assert.Equal(Posted.Select(rule => rule.Name).Append(SurveyRules.FailureId).Order(), listed.Order());
    }
}
