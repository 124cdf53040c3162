using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Usage;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Building;
using ControlPlane.Client.Yaml;
using ControlPlane.Tests.Controllers.Scheduling.Preemption;

namespace ControlPlane.Tests.Apps;

public sealed class OperatingDefaultsTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    [Theory]
    [InlineData("{}", true)]
    [InlineData("{health: false}", false)]
    public void A_web_process_without_any_response_is_restarted_after_minutes(string web, bool restarts)
    {
        var app = App($"processes: {{web: {web}}}");
        var template = PodOf(app.DeploymentOf("web", null).Object("spec", "template")!);
        var probes = ((string[])["a", "b", "c"]).Select(uid => LivenessProbes.Of(
            template with { Metadata = template.Metadata with { Uid = uid } }, template.Spec.Containers[0]))
            .OfType<Probe>().ToList();

        Assert.Equal(restarts ? 3 : 0, probes.DistinctBy(probe => probe.PeriodSeconds).Count());
        Assert.All(probes, probe => Assert.True(probe.HttpGet!.AcceptsAnyStatus));
        Assert.All(probes, probe => Assert.InRange((probe.PeriodSeconds * probe.FailureThreshold)!.Value, 120, 300));
    }

    [Theory]
    [InlineData("{}", 3600L, 3900)]
    [InlineData("{timeout: 2h}", 7200L, 7500)]
    public void A_migration_has_its_own_limit_from_its_start(string release, long? ofPod, long ofJob)
    {
        var job = App($"processes: {{release: {release}}}").ReleaseJob(Timeout);
        Assert.Equal(ofPod, job.Number("spec", "template", "spec", "activeDeadlineSeconds"));
        Assert.Equal(ofJob, job.Number("spec", "activeDeadlineSeconds"));
    }

    [Theory]
    [InlineData("{}", 0)]
    [InlineData("{timeout: 2h}", 1)]
    public async Task A_queues_maximum_draws_a_warning_only_for_a_limit_that_the_user_has_set(string release, int count)
    {
        using var cluster = new SteppedCluster();
        cluster.Api.Create(Queue.Resource, Yaml("{metadata: {name: default}, spec: {runTime: {max: 5m}}}"));
        var app = App($"processes: {{release: {release}}}");
        app = app with { Namespace = "default" };
        var build = AppBuild.PodOf(app, null, Timeout);

        Assert.Equal(count, (await cluster.Api.WarningsOfAsync(Job.Resource, app.ReleaseJob(Timeout))).Count);
        Assert.Empty(await cluster.Api.WarningsOfAsync(Pod.Resource, build));
    }

    [Theory]
    [InlineData("", true)]
    [InlineData(", retries: 1", false)]
    public void A_drain_waits_for_a_scheduled_run_that_is_not_retried(string fields, bool waits)
    {
        var app = App($"schedules: {{nightly: {{command: x, schedule: '@daily'{fields}}}}}");
        var job = AppSchedules.CronJobOf(app, app.Settings.Schedules[0], null);
        Assert.Equal(waits, FinishBeforeDrain.IsSet(PodOf(job.Object("spec", "jobTemplate", "spec", "template")!)));
    }

    [Fact]
    public void A_build_requests_its_time() =>
        Assert.Equal(600, AppBuild.PodOf(App("{}"), null, Timeout).Number("spec", "activeDeadlineSeconds"));

    [Fact]
    public void A_build_is_evicted_first_and_a_database_last()
    {
        var app = App("databases: {postgres: {version: 17}}");
        var database = AppDatabase.AllOf(app)[0].NewObjects().Single(one => one.Text("kind") == "StatefulSet");
        Pod[] pods =
        [
            PodOf(AppBuild.PodOf(app, "cache", Timeout)),
            PodOf(app.DeploymentOf("web", null).Object("spec", "template")!),
            PodOf(database.Object("spec", "template")!),
        ];

        Assert.Equal([0, 1, 2], pods.Select(EvictionManager.RankOf));
    }

    [Theory]
    [InlineData("30 2 * * *", "once")]
    [InlineData("@daily", "once")]
    [InlineData("*/5 * * * *", null)]
    [InlineData("0 0-23 * * *", null)]
    [InlineData("@hourly", null)]
    public void Only_a_fixed_local_time_runs_once_when_the_clocks_change(string schedule, string? expected)
    {
        var job = CronJobOf($"schedule: '{schedule}', timeZone: Europe/Paris", CronJobOf("schedule: '0 2 * * *'"));
        Assert.Equal(expected, job.TextOrNull("metadata", "annotations", CronClock.ClockChangesAnnotation));
        var frequent = CronJobOf("schedule: '* * * * *', timeZone: Europe/Paris", job);
        Assert.Null(frequent.At("metadata", "annotations", CronClock.ClockChangesAnnotation));
    }

    [Fact]
    public void A_schedule_is_retried_only_while_its_setting_asks_for_that()
    {
        var job = CronJobOf("schedule: '@daily', retries: 2, timeout: 10m");
        var spec = job.Object("spec", "jobTemplate", "spec")!;
        Assert.Equal((2, 600), (spec.Number("backoffLimit"), spec.Number("activeDeadlineSeconds")));

        CronJobOf("schedule: '@daily'", job);
        Assert.Equal((0, 86_400), (spec.Number("backoffLimit"), spec.Number("activeDeadlineSeconds")));
        spec["backoffLimit"] = 5L;
        CronJobOf("schedule: '@daily'", job);
        Assert.Equal(5, spec.Number("backoffLimit"));
    }

    [Fact]
    public void A_changed_variable_of_the_build_draws_a_warning_through_later_changes()
    {
        var flags = new Dictionary<string, string> { [DeployFlags.Base] = "node:lts" };
        var built = App("build: {config: [API_URL]}") with { Flags = flags };
        Assert.Empty(BuiltInConfig.WarningsOf(BuiltInConfig.Mark(built, Yaml("{}"), Yaml("OTHER: a"))));

        var stale = BuiltInConfig.Mark(built, Yaml("API_URL: a"), Yaml("API_URL: b"));
        var later = BuiltInConfig.Mark(stale, Yaml("API_URL: b"), Yaml("{API_URL: b, OTHER: a}"));
        Assert.Contains("built with an earlier value of API_URL", Assert.Single(BuiltInConfig.WarningsOf(later)));
    }

    private static JsonObject Yaml(string text) => YamlDocuments.Read(text, "test")[0].Root.DeepClone().AsObject();

    private static Pod PodOf(JsonObject document) => JsonSerializer.Deserialize(document, Pod.TypeInfo)!;

    private static JsonObject CronJobOf(string fields, JsonObject? existing = null)
    {
        var app = App($"schedules: {{nightly: {{command: x, {fields}}}}}");
        return AppSchedules.CronJobOf(app, app.Settings.Schedules[0], existing);
    }

    private static AppVersion App(string appfile) =>
        new("shop", "ns", "image", new Dictionary<string, string> { ["web"] = "serve", ["release"] = "migrate" }, 8080)
        {
            Settings = AppSettings.Validate(Yaml(appfile), ["web", "release"]),
            CheckedHost = "shop.test",
        };
}
