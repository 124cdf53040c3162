using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Sizing;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Client;

public sealed class RecommenderTests
{
    private const string Oversized = "'requests':{'cpu':'2','memory':'1Gi'}";

    private readonly TestApi _api = new();
    private readonly List<UsageSeries> _series = [];
    private readonly long _start = DateTimeOffset.UtcNow.ToUnixTimeSeconds();

    [Theory]
    [InlineData(Oversized, "230m 115Mi", "")]
    [InlineData("", "230m 115Mi", "")]
    [InlineData("'requests':{'cpu':'250m','memory':'10Mi'}", "250m 115Mi", "")]
    [InlineData("'requests':{'memory':'1Mi'},'limits':{'memory':'105Mi'}", "230m 105Mi", "close to its memory limit")]
    [InlineData("'limits':{'cpu':'1'}", "230m 115Mi", "Guaranteed")]
    public async Task The_patch_is_accepted_and_leaves_nothing_to_recommend(string resources, string sizes, string note)
    {
        Record("Deployment/web", hours: 24);
        var first = For(AddWeb(resources));
        Assert.Equal(sizes, string.Join(' ', first.Requests.Select(row => row.Suggested)));
        Assert.Equal(note.Length > 0, first.Notes.Any(text => text.Contains(note)));

        var second = For(await ApplyAsync(first));
        Assert.Equal(sizes, string.Join(' ', second.Requests.Select(row => row.Requested)));
        Assert.Null(second.Patch);
    }

    [Fact]
    public void A_short_spike_counts_for_memory_but_not_for_CPU()
    {
        Record("Deployment/web", hours: 24);
        Record("Deployment/web", hours: 1, scale: 4);
        Assert.Equal(["200m", "400Mi"], For(AddWeb(Oversized)).Requests.Select(row => $"{row.Used}"));
    }

    [Theory]
    [InlineData(Oversized, 3, true, "230m 1Gi", "was OOM-killed")]
    [InlineData("'requests':{'memory':'50Mi'},'limits':{'memory':'100Mi'}", 3, true, "230m 100Mi", "limit of 100Mi")]
    [InlineData(Oversized, 23, false, "2 1Gi", "failed recently")]
    [InlineData(Oversized, 3, false, "230m 115Mi", "")]
    public void An_OOM_kill_or_a_crash_loop_keeps_a_request_from_being_lowered(
        string resources, int hour, bool isOomKill, string sizes, string note)
    {
        Record("Deployment/web", hours: 24);
        var samples = _series[0].Samples.ToArray();
        samples[hour] = samples[hour] with { Failed = true, OomKilled = isOomKill };
        _series[0] = _series[0] with { Samples = samples };
        var result = For(AddWeb(resources));
        Assert.Equal(sizes, string.Join(' ', result.Requests.Select(row => row.Suggested)));
        Assert.Contains(note, result.Notes.SingleOrDefault() ?? "");
    }

    [Fact]
    public void Replicas_other_workloads_and_a_deleted_namesake_do_not_lengthen_the_history()
    {
        for (var replica = 0; replica < 3; replica++) Record("Deployment/web", hours: 12);
        Record("StatefulSet/web", hours: 48);
        Record("Deployment/web", hours: 48, from: -50);
        var result = For(AddWeb(Oversized));
        Assert.Equal(["The history is too short: 12h of 24h."], result.Notes);
        Assert.Null(result.Patch);
    }

    [Fact]
    public void A_request_that_an_autoscaler_depends_on_stays()
    {
        _api.Create(HorizontalPodAutoscaler.Resource, Given.Parse("{'metadata':{'name':'h'},'spec':{'maxReplicas':3,"
            + "'scaleTargetRef':{'apiVersion':'apps/v1','kind':'Deployment','name':'web'}}}"));
        Record("Deployment/web", hours: 24);
        Assert.Equal(["2", "115Mi"], For(AddWeb(Oversized)).Requests.Select(row => $"{row.Suggested}"));
    }

    [Fact]
    public async Task The_sidecar_of_a_CronJob_is_sized_from_runs_that_span_a_day()
    {
        var cron = _api.Create(CronJob.Resource, Given.Parse("""
            {'metadata':{'name':'r'},'spec':{'schedule':'@daily','jobTemplate':{'spec':{'template':{'spec':{
             'restartPolicy':'Never','containers':[{'name':'main','image':'i'}],
             'initContainers':[{'name':'c','image':'i','restartPolicy':'Always'}]}}}}}}
            """));
        Record("Job/r-29000000", hours: 1);
        Record("Job/r-29001440", hours: 1, from: 24);
        Record("Job/r-2-29001440", hours: 1, scale: 9);
        Assert.Equal(["", "", "230m", "115Mi"],
            For(await ApplyAsync(For(cron))).Requests.Select(row => $"{row.Requested}"));
    }

    private Task<ResourceObject> ApplyAsync(Recommendation one) =>
        _api.PatchAsync(one.Workload, null, PatchKind.StrategicMerge, JsonBytes.Of(one.Patch), new(), default);

    private ResourceObject AddWeb(string resources) => _api.Create(Deployment.Resource, Given.Parse($$"""
        {'metadata':{'name':'web'},'spec':{'selector':{'matchLabels':{'a':'b'} },'template':{
         'metadata':{'labels':{'a':'b'} },'spec':{'containers':[{'name':'c','image':'i','resources':{ {{resources}} } }]
        } } } }
        """));

    private void Record(string workload, int hours, int from = 0, int scale = 1) => _series.Add(new()
    {
        Node = "n",
        Namespace = "ns",
        Container = "c",
        Workload = workload,
        Samples = [.. Enumerable.Range(from, hours)
            .Select(hour => new UsageSample(_start + (3600 * hour), 3600, 200 * scale, 2000, (100L << 20) * scale))],
    });

    private Recommendation For(ResourceObject workload) =>
        new Recommender(new() { Series = _series, MissingNodes = [] }, _api.All(HorizontalPodAutoscaler.Resource))
            .For(workload, Recommender.DefaultHistoryMin);
}
