using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Harness;
using ControlPlane.Health.Objects;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.Runtime;

public sealed class LoopBrakeTests
{
    internal const string JobJson = "{'metadata':{'name':'j'},'spec':{'template':{'spec':{'restartPolicy':'Never',"
        + "'containers':[{'name':'c','image':'i'}]}}}}";

    private static readonly ObjectName Key = new("ns", "j");
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(10);

    private readonly TestApi _api = new();

    [Fact]
    public async Task A_time_in_the_status_is_named_and_a_change_by_the_user_ends_the_delay()
    {
        var job = _api.Create(Job.Resource, Given.Parse(JobJson));
        await RunAsync(context => [new ReconcilerController<Job, Stamper>(context, new(), 1)], async () =>
        {
            await UntilNamedAsync<Job>(job, "keeps changing job.batch/j");
            _api.Patch(job.Key, Given.Parse("{'metadata':{'labels':{'fixed':'yes'}}}"));
            await Eventually.UntilAsync(() => ProblemsOf<Job>(job).Count == 0, () => "the loop is still reported");
        });
    }

    [Theory]
    [InlineData("status")]
    [InlineData("child")]
    [InlineData("create")]
    public void A_loop_makes_two_writes_in_its_second_minute_and_ends_once_it_is_quiet(string kind)
    {
        var job = _api.Create(Job.Resource, Given.Parse(JobJson));
        var other = _api.Create(ConfigMap.Resource, Given.Parse("{'metadata':{'name':'c'}}"));
        var verb = kind == "create" ? WriteVerb.Create : WriteVerb.Patch;
        var write = new PlanWrite(kind == "status" ? job.Key : other.Key, verb);
        var reports = new List<bool>();
        var brake = new LoopBrake((_, _, hasEnded) => reports.Add(hasEnded));
        var times = Simulate(brake, job, _ => (kind == "status" ? null : other, write));

        Assert.Equal(2, times.Count(time => time.Minutes == 1));
        Assert.DoesNotContain(true, reports);
        Assert.Null(brake.Begin(Key, job, times[^1] + WriteHistory.QuietTime));
        Assert.True(reports[^1]);
    }

    [Theory]
    [InlineData("counts")]
    [InlineData("sweep")]
    [InlineData("rejections")]
    [InlineData("failures")]
    [InlineData("rollout")]
    public void Progress_is_never_slowed(string kind)
    {
        var job = _api.Create(Job.Resource, Given.Parse(JobJson));
        var children = ((string[])["old", "new"])
            .Select(name => _api.Create(ConfigMap.Resource, Given.Parse("{'metadata':{'name':'" + name + "'}}")))
            .ToList();
        var rejected = PodWith("rejected", "'phase':'Failed','reason':'OutOfcpu'");
        var succeeded = PodWith("succeeded", "'phase':'Succeeded'");
        var failed = PodWith("failed", "'phase':'Failed'");
        var brake = new LoopBrake((_, loop, _) => Assert.Fail(loop));
        var times = Simulate(brake, job, turn => kind switch
        {
            "counts" => (children[0], new PlanWrite(job.Key, WriteVerb.PatchStatus)),
            "sweep" => (children[0], CreateOf(turn)),
            "rejections" => (turn % 2 == 0 ? rejected : succeeded, CreateOf(turn)),
            "failures" => (failed, CreateOf(turn)),
            _ => (children[turn / 2 % 2], new PlanWrite(children[(turn / 2 + 1) % 2].Key, WriteVerb.Patch)),
        });
        Assert.Equal(12_000, times.Count);

        static PlanWrite CreateOf(int turn) => new(new ResourceKey(Pod.Resource, "ns", $"p{turn}"), WriteVerb.Create);

        ResourceObject PodWith(string name, string status) => _api.Create(Pod.Resource, Given.Parse(
            "{'metadata':{'name':'" + name + "'},'spec':{'nodeName':'n','containers':[{'name':'c','image':'i'}]},"
            + "'status':{" + status + "}}"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_toggled_field_is_a_loop_only_if_the_reconciler_writes_it_too(bool isFight)
    {
        var job = _api.Create(Job.Resource, Given.Parse(JobJson));
        var child = _api.Create(ConfigMap.Resource, Given.Parse("{'metadata':{'name':'c'}}"));
        var brake = new LoopBrake((_, _, _) => { });
        var isSlowed = false;
        for (var turn = 0; turn < 100 && !isSlowed; turn++)
        {
            job = _api.Patch(job.Key, Given.Parse("{'metadata':{'labels':{'a':'" + (turn % 2) + "'}}}"));
            brake.OnChange(Key, null);
            if (!isFight) brake.OnChange(Key, child);
            isSlowed = brake.Begin(Key, job, turn * Step) is not null;

            // A Deployment annotates itself once, and then only scales its set.
            var write = new PlanWrite(isFight || turn == 0 ? job.Key : child.Key, WriteVerb.Patch);
            var outcome = new PlanOutcome.Succeeded(new Dictionary<GroupVersionKind, long>()) { Changes = [write] };
            brake.End(Key, job, outcome, turn * Step);
        }

        Assert.Equal(isFight, isSlowed);
    }

    // Reconciles as fast as the brake allows for two minutes, and returns the times of the writes.
    private static List<TimeSpan> Simulate(
        LoopBrake brake, ResourceObject item, Func<int, (ResourceObject? Trigger, PlanWrite Write)> turnOf)
    {
        var times = new List<TimeSpan>();
        for (var now = TimeSpan.Zero; now < TimeSpan.FromMinutes(2); now += Step)
        {
            var (trigger, write) = turnOf(times.Count);
            brake.OnChange(Key, trigger);
            if (brake.Begin(Key, item, now) is not null) continue;
            var outcome = new PlanOutcome.Succeeded(new Dictionary<GroupVersionKind, long>()) { Changes = [write] };
            brake.End(Key, item, outcome, now);
            times.Add(now);
        }

        return times;
    }

    private async Task RunAsync(Func<ControllerContext, IEnumerable<IController>> create, Func<Task> test)
    {
        using var stop = new CancellationTokenSource();
        var running = new ControllerManager(_api, create).RunAsync(stop.Token);
        try
        {
            await test();
        }
        finally
        {
            await stop.CancelAsync();
            await running;
        }
    }

    private Task UntilNamedAsync<T>(ResourceObject item, string cause) where T : class, IResource<T> =>
        Eventually.UntilAsync(
            () => ProblemsOf<T>(item).Exists(reason => reason.Contains(cause)), () => $"no problem says: {cause}");

    private List<string> ProblemsOf<T>(ResourceObject item) where T : class, IResource<T>
    {
        var items = _api.All(Event.Resource).Select(one => new ClusterItem(one, one.As<Event>()));
        var cluster = new ClusterSnapshot([new(item, item.As<T>()), .. items], DateTimeOffset.UtcNow);
        return [.. cluster.Problems.Where(one => one.What == "is in a reconcile loop").Select(one => one.Reason)];
    }

    internal sealed class Stamper : IReconciler<Job>
    {
        public static Interest Interest => Interest.For<Job>();

        public Plan Reconcile(Job resource, World world)
        {
            if (resource.Metadata.Labels?.ContainsKey("fixed") == true) return new();
            var time = $"{DateTimeOffset.UtcNow:O}";
            var condition = new JsonObject { ["type"] = "Seen", ["status"] = "True", ["message"] = time };
            var status = new JsonObject { ["conditions"] = new JsonArray(condition) };
            return new Plan().Patch(resource, new() { ["status"] = status }, "status");
        }
    }
}
