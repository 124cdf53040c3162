using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Cli.Notifications;
using ControlPlane.Health.Problems;
using ControlPlane.Health.Surveys;
using ControlPlane.Server.Notifications;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.Health.Surveys;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Server.Notifications;

public sealed class NotifierTests : HttpMessageHandler
{
    private const string Beat = "a heartbeat";
    private const string NearQuota = "etcd_mvcc_db_total_size_in_use_in_bytes 90";
    private const string OverQuota = "etcd_mvcc_db_total_size_in_use_in_bytes 100";
    private const string DiskLow = "controlplane_disk_free_bytes 1e+09", DiskFull = "controlplane_disk_free_bytes 0";

    private static readonly TimeSpan Step = TimeSpan.FromSeconds(5);

    private readonly FakeTimeProvider _time = new();
    private readonly TestApi _api = new();
    private readonly List<string> _posts = [];
    private NotificationTarget _target = new(new Uri("https://hooks.test/secret-path"), "", "1");
    private HttpStatusCode _response = HttpStatusCode.OK;
    private Notifier? _notifier;
    private bool _isExamined = true;

    // The samples of the next surveys, or null for none.
    private string? _sample = "";

    public NotifierTests()
    {
        if (_api.Find<Namespace>(null, "kube-system") is not null) return;
        _api.Create(Namespace.Resource, Given.NamespaceDocument("kube-system"));
    }

    [Fact]
    public async Task A_problem_is_posted_once_when_it_begins_and_once_when_it_ends()
    {
        Assert.StartsWith("Notifications are on", Assert.Single(await RunAsync(5)));
        var web = Problem("web") with { Tier = ProblemTier.Production };
        Assert.Equal(["Down: deployment/web in shop (production) is crash-looping. Next: kubectl logs web"],
            await RunAsync(600, web));

        // The pod runs for a moment, and fails in another way.
        Assert.Empty(await RunAsync(30));
        Assert.Empty(await RunAsync(600, web with { What = "failed" }));
        Assert.Equal(["Resolved: deployment/web in shop (production) is crash-looping."], await RunAsync(600));
    }

    [Fact]
    public async Task Brief_problems_queued_pods_and_consequences_are_not_posted()
    {
        await RunAsync(5);
        Assert.Empty(await RunAsync(10, Problem("brief")));
        Assert.Empty(await RunAsync(600,
            Problem("queued", ProblemRank.Waiting) with { WaitsForCapacity = true, Tier = ProblemTier.Standard },
            Problem("service") with { CausedBy = Problem("web").About }));
    }

    [Fact]
    public async Task A_problem_that_becomes_an_outage_is_posted_again()
    {
        await RunAsync(5);
        var impaired = Problem("web", ProblemRank.ServicePartlyDown);
        Assert.StartsWith("Problem: ", Assert.Single(await RunAsync(60, impaired)));
        Assert.StartsWith("Down: ", Assert.Single(await RunAsync(60, Problem("web"))));
        Assert.Empty(await RunAsync(120, impaired));
    }

    [Fact]
    public async Task A_new_leader_repeats_nothing_and_posts_what_ended_meanwhile()
    {
        await RunAsync(60, Problem("lasting"), Problem("ended"));
        _notifier = null;
        Assert.Equal(["Resolved: deployment/ended in shop is crash-looping."], await RunAsync(120, Problem("lasting")));

        // Another webhook has heard of nothing.
        _notifier = null;
        _target = _target with { Id = "2" };
        Assert.Equal(2, (await RunAsync(60, Problem("lasting"))).Count);
    }

    [Fact]
    public async Task A_failing_webhook_is_retried_and_its_error_holds_no_credential()
    {
        await RunAsync(5);
        _response = HttpStatusCode.NotFound;
        Assert.Equal(3, (await RunAsync(100, Problem("web"))).Count);
        Assert.Equal("hooks.test responded with 404", Status(NotificationStatus.ErrorKey));

        _response = HttpStatusCode.OK;
        Assert.StartsWith("Down: deployment/web", Assert.Single(await RunAsync(100, Problem("web"))));
        Assert.Equal("", Status(NotificationStatus.ErrorKey));
    }

    [Fact]
    public async Task A_message_has_no_reason_or_output_and_its_names_stay_text()
    {
        _target = _target with { Name = "a&b" };
        await RunAsync(5);
        var post = Assert.Single(await RunAsync(60, Problem("<!channel>\nResolved:\tall")));
        Assert.StartsWith("[a&amp;b] Down: deployment/&lt;!channel&gt;", post);
        Assert.DoesNotMatch("[<>\n]|password", post);
    }

    [Fact]
    public async Task The_failed_jobs_of_one_team_hide_neither_its_outage_nor_another_team()
    {
        await RunAsync(5);
        var jobs = Enumerable.Range(0, 3000).Select(index => Problem($"job-{index}", ProblemRank.JobFailed)).ToArray();
        Assert.Equal(20, Assert.Single(await RunAsync(30, jobs)).Split('\n').Length);

        var other = Problem("report", ProblemRank.JobFailed, "other");
        Assert.Matches("^Down: deployment/web in shop .*\nProblem: deployment/report in other [^\n]*$",
            Assert.Single(await RunAsync(30, [Problem("web"), .. jobs, other])));
    }

    [Fact]
    public async Task What_is_not_examined_or_has_become_a_consequence_is_not_resolved()
    {
        await RunAsync(60, Problem("web"));
        Assert.Empty(await RunAsync(120, Problem("web") with { CausedBy = Problem("db").About }));
        _isExamined = false;
        Assert.Empty(await RunAsync(600));
        _isExamined = true;
        Assert.Empty(await RunAsync(55));
        Assert.StartsWith("Resolved: ", Assert.Single(await RunAsync(30)));
    }

    [Fact]
    public async Task A_warning_is_posted_once_with_a_weekly_reminder_also_across_leaders()
    {
        await RunAsync(5);
        _sample = NearQuota;
        Assert.Equal("Warning: the store uses 90 % of its quota. Next: controlplane doctor "
            + "(or: controlplane notify silence store-quota)", Assert.Single(await RunAsync(120)));
        _time.Advance(TimeSpan.FromDays(6));
        Assert.Empty(await RunAsync(60));

        // The next leader has not surveyed yet.
        _notifier = null;
        _sample = null;
        _time.Advance(TimeSpan.FromDays(1));
        Assert.Empty(await RunAsync(600));
        _sample = NearQuota;
        Assert.StartsWith("Still open: the store uses 90 % of its quota.\n", Assert.Single(await RunAsync(120)));
        _sample = "";
        Assert.Equal(["Resolved: the store uses 90 % of its quota."], await RunAsync(120));
    }

    [Fact]
    public async Task A_relapse_is_posted_after_a_lasting_improvement()
    {
        _sample = OverQuota;
        await RunAsync(60);
        _sample = NearQuota;
        Assert.Empty(await RunAsync(5));
        _time.Advance(ProblemTracker.ImprovementDelay);
        Assert.Empty(await RunAsync(5));
        _sample = OverQuota;
        Assert.StartsWith("Down: the store", Assert.Single(await RunAsync(60)));
    }

    [Fact]
    public async Task A_silence_holds_until_it_expires_or_the_problem_gets_worse()
    {
        // The command drops the silences that have expired on the real clock.
        _time.SetUtcNow(DateTimeOffset.UtcNow);
        var end = _time.GetUtcNow().AddDays(10);
        await RunAsync(5);
        await SilenceAsync("disk");
        await SilenceAsync("store-quota", end);
        _sample = $"{DiskLow}\n{NearQuota}";
        Assert.Empty(await RunAsync(120));
        _sample = $"{DiskFull}\n{NearQuota}";
        Assert.StartsWith("Problem: server s has 0 MiB", Assert.Single(await RunAsync(60)));

        await SilenceAsync("disk:server/s");
        _time.Advance(Notifier.ReminderInterval);
        Assert.Empty(await RunAsync(60));
        _time.SetUtcNow(end);
        Assert.StartsWith("Warning: the store", (await RunAsync(60))[0]);
    }

    [Fact]
    public async Task An_outage_and_an_unknown_ID_cannot_be_silenced()
    {
        await RunAsync(5);
        await SilenceAsync("store-quota");
        _sample = OverQuota;
        Assert.StartsWith("Down: the store", Assert.Single(await RunAsync(60)));
        var outage = await Assert.ThrowsAsync<UserException>(() => SilenceAsync("store-quota"));
        Assert.Contains("cannot be silenced", outage.Message);
        var typo = await Assert.ThrowsAsync<UserException>(() => SilenceAsync("quota"));
        Assert.Matches("\"quota\" is not an open problem.* store-quota", typo.Message);
    }

    [Fact]
    public async Task Problems_that_were_stored_under_a_second_key_stay_open_and_are_resolved_once()
    {
        await RunAsync(60, Problem("web"));
        var data = new JsonObject
        {
            ["target"] = _target.Id,
            ["lastPostTime"] = "2000-01-01T00:00:00Z",
            ["otherTarget"] = _target.Id,
            ["otherOpen"] = $"{Status("open")}\nshop/deployments.apps/api\tup\tdeployment/api in shop failed",
        };
        await NotificationStatus.ApplyAsync(_api, "controlplane-notifier", data, null, default);
        _notifier = null;

        Assert.Equal(["Resolved: deployment/api in shop failed."], await RunAsync(120, Problem("web")));
        Assert.Equal("", Status("otherOpen"));
        Assert.Equal("shop/deployments.apps/web\tdown\tdeployment/web in shop is crash-looping", Status("open"));
    }

    [Fact]
    public async Task A_notice_is_never_posted_and_the_final_failure_of_a_Job_always_is()
    {
        await RunAsync(5);
        Assert.Empty(await RunAsync(600, Problem("new").AsNotice()));

        var stuck = Problem("work", ProblemRank.Waiting);
        Assert.Single(await RunAsync(60, stuck));
        var failed = stuck with { Rank = ProblemRank.JobFailed, What = "failed" };
        Assert.StartsWith("Problem: deployment/work in shop failed", Assert.Single(await RunAsync(600, failed)));
    }

    [Fact]
    public async Task A_heartbeat_is_sent_every_minute_unless_posting_fails()
    {
        await RunAsync(5);
        _notifier!.Heartbeat = NewUrl(new Uri("https://monitor.test/secret"));
        Assert.Equal([Beat, Beat, Beat], await RunAsync(180));
        Assert.Equal("accepted", Status("heartbeat"));

        _response = HttpStatusCode.NotFound;
        await RunAsync(30, Problem("web"));
        Assert.Equal("monitor.test responded with 404", Status("heartbeat"));
        Assert.DoesNotContain(Beat, await RunAsync(180, Problem("web")));
    }

    [Fact]
    public async Task A_server_posts_once_that_it_has_had_no_leader_for_a_minute_and_once_that_it_has_one_again()
    {
        var hasLeader = false;
        var quorum = new QuorumNotifier("s1", () => hasLeader, () => _target, _time, NullLogger.Instance)
        {
            Connect = NewUrl,
        };

        Assert.Empty(await CheckAsync(QuorumNotifier.Delay));
        var posted = Assert.Single(await CheckAsync(TimeSpan.FromHours(1)));
        Assert.Matches("^Down: server/s1 has no leader.*cut off", posted);
        hasLeader = true;
        Assert.Equal(["Resolved: server/s1 has no leader."], await CheckAsync(TimeSpan.FromHours(1)));

        async Task<List<string>> CheckAsync(TimeSpan duration)
        {
            _posts.Clear();
            for (var passed = TimeSpan.Zero; passed < duration; passed += QuorumNotifier.Interval)
            {
                await quorum.CheckAsync(default);
                _time.Advance(QuorumNotifier.Interval);
            }

            return _posts;
        }
    }

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        var body = request.Content is null ? null : await request.Content.ReadAsStringAsync(cancellationToken);
        _posts.Add(body is null ? Beat : JsonNode.Parse(body).Text("text"));
        return new(_response);
    }

    private OutboundUrl NewUrl(Uri url) => new(url, new HttpMessageInvoker(this, disposeHandler: false), _time);

    private static ClusterProblem Problem(
        string name, ProblemRank rank = ProblemRank.ServiceDown, string team = "shop") =>
        new(new ResourceKey(Deployment.Resource, team, name), rank, "is crash-looping", "wrong password",
            "password=hunter2", $"kubectl logs {name}", default);

    private string Status(string key) =>
        _api.Find(NotificationStatus.Key)!.As<ConfigMap>().Data!.GetValueOrDefault(key, "");

    private async Task SilenceAsync(string id, DateTimeOffset? until = null)
    {
        var silences = SilenceCommands.With(_api.Find(NotificationStatus.Key)!.As<ConfigMap>().Data, id, until);
        var lines = string.Join('\n', silences.Select(silence => silence.ToLine()));
        await NotificationStatus.ApplyAsync(_api, "test", new() { ["silences"] = lines }, null, default);
    }

    /// <summary>Lets some time pass with these problems, and returns what was posted.</summary>
    private async Task<List<string>> RunAsync(int seconds, params ClusterProblem[] problems)
    {
        var stop = TestContext.Current.CancellationToken;
        var webhook = NewUrl(_target.Url);
        _notifier ??= await Notifier.ResumeAsync(_target, _api, webhook, _time, NullLogger.Instance, stop);
        _posts.Clear();
        for (var passed = TimeSpan.Zero; passed.TotalSeconds < seconds; passed += Step)
        {
            var survey = _sample is null ? null : SurveyRules.ReportOf(GivenSurvey.With(_sample));
            await _notifier.NotifyAsync(new(problems, _ => _isExamined), survey, stop);
            _time.Advance(Step);
        }

        return [.. _posts];
    }
}
