using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Controllers.Jobs;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>The users of the queue <c>team</c>, on one node with 2 CPUs.</summary>
public sealed class SubmitterTests : IDisposable
{
    private static readonly App Sweep = BacklogCluster.JobOf("sweep", "team", gpus: 0);

    private readonly SteppedCluster _cluster = new();

    public SubmitterTests()
    {
        _cluster.AddNode("n", cpu: 2);
        _cluster.AddQueue("team");
        _cluster.Add(Sweep, count: 0);
        _cluster.Api.Create(Rbac("roles"), Given.Parse("{'metadata':{'name':'all','namespace':'team'},"
            + "'rules':[{'apiGroups':['*'],'resources':['*'],'verbs':['*']}]}"));
        _cluster.Api.Create(Rbac("rolebindings"), Given.Parse("{'metadata':{'name':'all','namespace':'team'},"
            + "'roleRef':{'kind':'Role','name':'all'},'subjects':[{'kind':'Group','name':'team'}]}"));
    }

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData("age", 10, "ann ann ann ann")]
    [InlineData("turns", 10, "bob ann ann ann")]
    [InlineData("turns", 5000, "bob ann ann ann", Explicit = true, Traits = ["Speed", "Slow"])]
    public async Task A_user_does_not_wait_behind_a_colleagues_backlog(string order, int backlog, string expected)
    {
        _cluster.Api.Patch(new(Queue.Resource, null, "team"), Given.Parse($"{{'spec':{{'order':'{order}'}}}}"));
        await SubmitAsync("ann", backlog);
        _cluster.ChangeLeader();
        await SubmitAsync("bob", 3);

        var started = new List<string>();
        while (started.Count < 4)
        {
            var running = _cluster.Running("sweep");
            _cluster.Remove(running[0]);
            await _cluster.SettleAsync();
            var next = _cluster.Running("sweep").Single(pod => pod.Metadata.Uid != running[1].Metadata.Uid);
            started.Add(next.Metadata.Annotations![Queue.SubmitterAnnotation]);
        }

        Assert.Equal((expected, 0), (string.Join(' ', started), _cluster.VictimCount));
    }

    [Fact]
    public async Task Users_of_short_and_of_long_tasks_come_to_hold_equal_parts()
    {
        _cluster.AddNode("large", cpu: 14);
        await SubmitAsync("ann", 60);
        await SubmitAsync("bob", 40);
        for (var step = 0; step < 36; step++)
        {
            if (step == 20) _cluster.ChangeLeader();
            _cluster.Remove(_cluster.Running("sweep").First(IsAnns));
            await _cluster.StepAsync();
        }

        Assert.Equal((8, 16), (_cluster.Running("sweep").Count(IsAnns), _cluster.Running("sweep").Count));

        static bool IsAnns(Pod pod) => pod.Metadata.Name.StartsWith("ann", StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_backlog_of_gangs_leaves_a_colleague_the_turn_after_the_current_reservation()
    {
        for (var gang = 0; gang < 4; gang++) _cluster.AddGang(Sweep with { Name = $"gang{gang}" }, 2);
        await _cluster.SettleAsync();
        await SubmitAsync("bob", 1);

        foreach (var app in (string[])["gang0", "gang1", "sweep", "gang2"])
        {
            Assert.NotEmpty(_cluster.Running(app));
            _cluster.Running(app).ForEach(_cluster.Remove);
            await _cluster.SettleAsync();
        }
    }

    [Theory]
    [InlineData("ann", "ann")]
    [InlineData("system:serviceaccount:team:robot", "system:serviceaccounts:team")]
    public async Task A_jobs_pods_inherit_its_creator_whatever_the_manifest_claims(string user, string recorded)
    {
        const string Claim = "'annotations':{'controlplane.dev/submitter':'eve'}";
        var spec = Given.Requesting("1", "'restartPolicy':'Never'");
        var job = await CreateAsync(user, Job.Resource, Given.Parse(
            $"{{'metadata':{{'name':'job',{Claim}}},'spec':{{'template':{{'metadata':{{{Claim}}},'spec':{spec}}}}}}}"));

        var ofController = _cluster.Api.Create(Pod.Resource, JobPods.Build(job.As<Job>(), "first", null));
        var ofColleague = await CreateAsync("bob", Pod.Resource, JobPods.Build(job.As<Job>(), "second", null));

        Assert.Equal([recorded, recorded, "bob"], new[] { job, ofController, ofColleague }
            .Select(item => item.ToDocument().Text("metadata", "annotations", Queue.SubmitterAnnotation)));
        var rejection = await Assert.ThrowsAsync<ApiException>(() => _cluster.Api.For(new Caller(user, ["team"]))
            .MergePatchAsync(job.Key, Given.Parse($"{{'metadata':{{{Claim}}}}}"), Stop));
        Assert.Equal(422, rejection.Status.Code);
    }

    [Theory]
    [InlineData("true", "ann 2, bob 1")]
    [InlineData("false", "")]
    public async Task Usage_is_stored_by_user_once_that_is_enabled(string isEnabled, string expected)
    {
        SetUsageByUser(isEnabled);
        foreach (var user in (string[])["ann", "bob"])
        {
            await SubmitAsync(user, 1);
            _cluster.Time.Advance(TimeSpan.FromHours(1));
        }

        await _cluster.StepAsync();

        var day = new DateOnly(2026, 1, 1);
        var users = new UsagePeriod(day, day).HoursByUserOf(_cluster.Api.Find<QueueUsage>(null, "team")!);
        Assert.Equal(expected, string.Join(", ", users.Select(one => $"{one.User} {one.Hours.Cpu}")));
    }

    [Fact]
    public async Task The_hours_without_a_submitter_are_the_rest_of_the_total()
    {
        SetUsageByUser("true");
        _cluster.Add(new("web", "team"));
        await SubmitAsync("ann", 1);
        _cluster.Time.Advance(TimeSpan.FromHours(1));
        await _cluster.StepAsync();
        _cluster.Time.Advance(TimeSpan.FromHours(1));
        await _cluster.StepAsync();

        var day = new DateOnly(2026, 1, 1);
        var rest = new UsagePeriod(day, day).UnattributedHoursOf(_cluster.Api.Find<QueueUsage>(null, "team")!);
        Assert.Equal(2, rest?.Cpu);
    }

    private static ResourceDescriptor Rbac(string plural) =>
        ResourceFacts.Of("rbac.authorization.k8s.io", "v1", plural);

    private async Task SubmitAsync(string user, int count)
    {
        for (var index = 0; index < count; index++)
        {
            await CreateAsync(user, Pod.Resource, Sweep.PodDocument($"{user}-{index}"));
        }

        await _cluster.SettleAsync();
    }

    private Task<ResourceObject> CreateAsync(string user, ResourceDescriptor resource, JsonObject document) =>
        _cluster.Api.For(new Caller(user, ["team"]))
            .CreateAsync(resource, "team", Encoding.UTF8.GetBytes(document.ToJsonString()), new("test"), Stop);

    private void SetUsageByUser(string value) => _cluster.Api.Create(ConfigMap.Resource, Given.Parse(
        "{'metadata':{'name':'controlplane-features','namespace':'kube-system'},"
        + $"'data':{{'usage-by-user':'{value}'}}}}"));
}
