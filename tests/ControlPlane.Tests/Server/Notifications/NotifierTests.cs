using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Resources;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Server.Notifications;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Server.Notifications;

public sealed class NotifierTests : HttpMessageHandler
{
    private static readonly TimeSpan Step = TimeSpan.FromSeconds(5);

    private readonly FakeTimeProvider _time = new();
    private readonly TestApi _api = new();
    private readonly List<string> _posts = [];
    private NotificationTarget _target = new(new Uri("https://hooks.test/secret-path"), "", "1");
    private HttpStatusCode _response = HttpStatusCode.OK;
    private Notifier? _notifier;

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

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        _posts.Add(JsonNode.Parse(await request.Content!.ReadAsStringAsync(cancellationToken)).Text("text"));
        return new(_response);
    }

    private static ClusterProblem Problem(
        string name, ProblemRank rank = ProblemRank.ServiceDown, string team = "shop") =>
        new(new ResourceKey(Deployment.Resource, team, name), rank, "is crash-looping", "wrong password",
            "password=hunter2", $"kubectl logs {name}", default);

    private string Status(string key) =>
        _api.Find(NotificationStatus.Key)!.As<ConfigMap>().Data!.GetValueOrDefault(key, "");

    /// <summary>Lets some time pass with these problems, and returns what was posted.</summary>
    private async Task<List<string>> RunAsync(int seconds, params ClusterProblem[] problems)
    {
        var stop = TestContext.Current.CancellationToken;
        var http = new HttpMessageInvoker(this, disposeHandler: false);
        _notifier ??= await Notifier.ResumeAsync(_target, _api, http, _time, NullLogger.Instance, stop);
        _posts.Clear();
        for (var passed = TimeSpan.Zero; passed.TotalSeconds < seconds; passed += Step)
        {
            await _notifier.NotifyAsync(problems, stop);
            _time.Advance(Step);
        }

        return [.. _posts];
    }
}
