using System.Text.RegularExpressions;
using ControlPlane.Harness;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Problems;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Tests.Health.Objects;

public sealed class WarningReasonsTests
{
    private const string Literal = "\"(?<reason>[A-Z][A-Za-z]+)\"";

    // The calls that take a warning's reason.
    private static readonly string[] Calls =
    [
        $"\"Warning\",\\s+{Literal}", $"Type = \"Warning\",\\s+Reason = {Literal}",
        $"RecordNodeWarning\\(\\s*{Literal}",
        $"(ReportProblem|RecordWarning)\\(\\s*\\w+, \\w+, {Literal}", $"\\bWarn\\(\\w+, {Literal}, ",
        $"EventReason = {Literal}", $"ReportBlocked\\({Literal}",
    ];

    // The files that pass a reason in a variable, with a pattern for its values, which may be in other files.
    private static readonly Dictionary<string, (string Directory, string Pattern)?> Indirect = new()
    {
        ["IngressStatuses.cs"] = ("Controllers/Ingresses", $"(return |Add\\()\\({Literal}, "),
        ["AcmeSweep.cs"] = ("Controllers/Acme", $"\\bReport\\({Literal}"),
        ["AutoscalerSync.cs"] = ("Controllers/HorizontalPodAutoscalers", "\"(?<reason>FailedGet\\w+)\""),
        ["JobSync.cs"] = ("Controllers/Jobs", $"new\\(\\s*false, {Literal}"),
        ["NetworkWarnings.cs"] = ("Agent/Networking", $"(BudgetExceeded = |spec.ports\", ){Literal}"),
        ["HeldSchedules.cs"] = ("Api/Kinds/CronJobs", $"\\bReason = {Literal}"),
        ["GpuSupervisor.cs"] = ("Api/Kinds/Pods", $"\\b(Idle|OverFraction) = {Literal}"),
        ["StartupCheck.cs"] = ("Api/Kinds/Pods", $"\\bRejectedReason = {Literal}"),
        ["VolumeWorker.cs"] = ("Agent/Volumes/External", "\"(?<reason>Failed\\w+)\""),

        // Their callers are among the calls above, or the reason is also in the pod's status.
        ["ClaimMonitor.cs"] = null,
        ["FailureEvents.cs"] = null,
        ["HostNetworking.cs"] = null,
        ["PodEventRecorder.cs"] = null,
        ["StatefulSetSync.cs"] = null,
        ["TaskMounts.cs"] = null,
    };

    private static readonly DateTimeOffset Now = new(2026, 1, 1, 1, 0, 0, TimeSpan.Zero);

    private static IEnumerable<string> Listed => WarningReasons.Reported.Keys
        .Concat(WarningReasons.Covered.Values.Concat(WarningReasons.Harmless.Values).SelectMany(reasons => reasons));

    [Fact]
    public void Every_reason_of_a_warning_is_a_problem_or_is_listed_as_harmless()
    {
        var direct = ReasonsIn("src", Calls);
        var indirect = Indirect.Values.Where(source => source is not null).SelectMany(source =>
        {
            var found = ReasonsIn($"src/ControlPlane.{source!.Value.Directory}", [source.Value.Pattern]);
            Assert.True(found.Count > 0, $"{source} no longer finds a reason");
            return found;
        });

        Assert.Contains("FailedScheduling", direct);
        Assert.Empty(direct.Concat(indirect).Except(Listed));
        Assert.Distinct(Listed);
    }

    [Fact]
    public void Every_file_that_computes_a_reason_is_searched()
    {
        var computing = Repository.Files("src", ".cs")
            .Where(path => Regex.IsMatch(Repository.Read(path), "\"Warning\", (?!\"[A-Z]|\\$\"299)[\\w$]"));
        Assert.Empty(computing.Select(path => Path.GetFileName(path)).Except(Indirect.Keys));
    }

    [Fact]
    public void A_covered_reason_names_a_rule_that_exists()
    {
        var types = typeof(ProblemDetector).Assembly.GetTypes().Select(type => type.Name);
        Assert.Empty(WarningReasons.Covered.Keys.Except(types).Except(SurveyRules.All.Select(rule => rule.Name)));
    }

    [Theory]
    [InlineData("00:50", null, true)]
    [InlineData("00:44", null, false)]
    [InlineData("00:50", "00:50", false)]
    [InlineData("00:50", "00:49", true)]
    public void A_warning_lasts_until_it_is_withdrawn_or_no_longer_repeated(string last, string? withdrawn, bool lasts)
    {
        GivenItems items = [];
        var ingress = items.Add("Ingress", "ns/web", "spec: {}");
        AddEvent("Warning", "InvalidBackend", "Service web is missing", last);
        AddEvent("Normal", "Resolved", "no longer applies: another problem", "00:59");
        if (withdrawn is not null)
        {
            AddEvent("Normal", "Resolved", "no longer applies: Service web is missing", withdrawn);
        }

        var problems = new ClusterSnapshot(items, Now).Problems;

        Assert.Equal(lasts ? [ProblemRank.ServicePartlyDown] : [], problems.Select(problem => problem.Rank));

        void AddEvent(string type, string reason, string message, string time) => items.Add(
            "Event", $"ns/e{items.Count}",
            $"type: {type}, reason: {reason}, message: '{message}', lastTimestamp: '2026-01-01T{time}:00Z', "
            + $"involvedObject: {{uid: {ingress.Uid}}}");
    }

    [Fact]
    public void An_idle_GPU_is_a_warning_about_its_pod()
    {
        GivenItems items = [];
        var pod = items.Add("Pod", "team/notebook", "spec: {nodeName: n1}, status: {phase: Running, conditions: "
            + "[{type: Ready, status: 'True', lastTransitionTime: '2026-01-01T00:00:00Z'}]}");
        items.Add("Event", "team/e", "type: Warning, reason: GpuIdle, lastTimestamp: '2026-01-01T00:56:00Z', "
            + $"involvedObject: {{uid: {pod.Uid}}}");

        var problem = Assert.Single(new ClusterSnapshot(items, Now).Problems);
        Assert.Equal(("holds a GPU that is idle", ProblemRank.Warning), (problem.What, problem.Rank));
    }

    [Theory]
    [InlineData("default", "kind: Node", 1)]
    [InlineData("team", "namespace: team", 0)]
    public void A_team_cannot_give_a_node_a_problem_by_its_name(string place, string about, int count)
    {
        GivenItems items = [];
        items.Add("Node", "n1", "status: {conditions: [{type: Ready, status: 'True'}]}");
        items.Add("Event", $"{place}/e", "type: Warning, reason: OrphanedVolumes, "
            + $"lastTimestamp: '2026-01-01T00:59:00Z', involvedObject: {{uid: n1, {about}}}");

        Assert.Equal(count, new ClusterSnapshot(items, Now).Problems.Length);
    }

    private static List<string> ReasonsIn(string directory, string[] patterns) =>
    [
        .. from path in Repository.Files(directory, ".cs")
           let text = Repository.Read(path)
           from pattern in patterns
           from match in Regex.Matches(text, pattern)
           select match.Groups["reason"].Value,
    ];
}
