using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Apps;
using ControlPlane.Harness;
using ControlPlane.Server.Migrations.Apps;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.InMemory;
using ControlPlane.Tests.Server.Migrations;

namespace ControlPlane.Tests.Apps;

public sealed class AppDefaultsTests
{
    private readonly AppRig _app = new();

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private TestApi Api => _app.Api;

    [Fact]
    public async Task An_old_app_gets_the_defaults_at_its_next_release_and_a_rollback_keeps_them()
    {
        await AdoptAppOf03Async();
        string[] signs =
        [
            "\"enableServiceLinks\":false", "\"seconds\":30", StopFirst.Annotation, StartupRequest.RestartAnnotation,
            AgentAnnotations.FillVolumes,
        ];
        Assert.All(signs, sign => Assert.DoesNotContain(sign, Deployments()));

        var release = await ReleaseAgainAsync();
        Assert.All(signs, sign => Assert.Contains(sign, Deployments()));
        var worker = Api.Find(_app.Store.KeyOf(Deployment.Resource, "shop-store"))!;
        Assert.Contains("\"PORT\"", worker.ToDocument().ToJsonString());

        await _app.RollBackAsync(release.Release!.Number - 1);
        Assert.All(signs, sign => Assert.Contains(sign, Deployments()));

        // A client of 0.7 reads these.
        var stored = (await _app.Store.CurrentAsync(Stop)).ToJson();
        Assert.Equal((false, false), (stored.Flag("adopted"), stored.Flag("legacyDefaults")));
        Assert.Equal("0.7", stored.Text("flags", "controlplane.dev/deploy-defaults"));
    }

    [Fact]
    public async Task A_default_that_a_user_has_removed_since_stays_removed()
    {
        await AdoptAppOf03Async();
        await ReleaseAgainAsync();
        Api.Patch(_app.Store.KeyOf(Deployment.Resource, "shop-store"), TestPipeline.Parse(
            $"metadata: {{annotations: {{{StopFirst.Annotation}: 'false'}}}}, "
            + "spec: {template: {spec: {enableServiceLinks: true}}}"));
        var before = Specs();

        await ReleaseAgainAsync();

        Assert.Equal(before, Specs());
        Assert.Contains($"\"{StopFirst.Annotation}\":\"false\"", Deployments());

        List<string> Specs() => [.. Api.All(Deployment.Resource).Select(one => Fields.Show(one.ToDocument()["spec"]))];
    }

    [Fact]
    public async Task An_app_that_runs_as_root_stays_so_until_a_deploy_chooses_its_user_and_build()
    {
        var root = App("ns", "processes: {web: {replicas: 0}}") with { IsAdopted = true };
        await _app.DeployAsync(root);
        await _app.SetAsync(("A", "1"));
        Assert.True((await _app.Store.CurrentAsync(Stop)).Version.IsAdopted);
        Assert.DoesNotContain("runAs", Deployments());

        Assert.Matches("(?s)`user: 0`.*`build: ", Rejection("hosts: [a.test]"));
        Assert.DoesNotContain("`user: 0`", Rejection("user: 0"));
        AdoptedApps.RequireChoices(App("ns", "user: 0, build: {}").Settings);

        static string Rejection(string appfile) =>
            Assert.Throws<UserException>(() => AdoptedApps.RequireChoices(App("ns", appfile).Settings)).Message;
    }

    [Theory]
    [InlineData("0.3")]
    [InlineData("'0.7'")]
    public void The_line_defaults_still_parses(string value) =>
        Assert.True(App("ns", $"defaults: {value}").Settings.NamesDefaults);

    [Theory]
    [InlineData("0.8")]
    [InlineData("\"latest\"")]
    [InlineData("[0.5]")]
    public void Any_other_value_of_defaults_is_rejected(string value)
    {
        var file = new JsonObject { ["defaults"] = JsonNode.Parse(value) };
        var error = Assert.Throws<UserException>(() => AppSettings.Validate(file, []));
        Assert.StartsWith($"Appfile.yaml: defaults is {value}; it must be removed", error.Message);
    }

    [Fact]
    public async Task The_migration_schedules_backups_and_marks_schedules_in_all_namespaces_once()
    {
        string[] namespaces = ["default", "ns"];
        foreach (var @namespace in namespaces) await StoreOldAppAsync(@namespace);
        Api.Create(ConfigMap.Resource, TestPipeline.Parse("metadata: {name: forged, namespace: ns, labels: "
            + $"{{{AppLabels.App}: other, {AppRelease.Label}: '1'}}}}, data: {{release.json: '{{'}}"));

        var forger = new AppStore(Api, "ns", "forger");
        var valid = App("ns", "processes: {web: {volumes: {data: {path: /a, size: 7Gi}}}}") with { Name = "forger" };
        var record = new AppRelease(1, valid, "", "").ToConfigMap().ToJsonString().Replace("7Gi", "x");
        await forger.CreateAsync(ConfigMap.Resource, JsonNode.Parse(record)!.AsObject(), Stop);

        // One team's policy does not keep the other team's volumes without backups.
        Api.Reject = (_, key) => key.Namespace == "default" ? ApiErrors.BadRequest("a policy denies it") : null;
        var rejection = await Assert.ThrowsAsync<ApiException>(() => AppDefaultsMigration.RunAsync(Api, Stop));
        Assert.Contains("app default/shop: a policy denies it", rejection.Message);
        var other = Api.Find<PersistentVolumeClaim>("ns", "shop.volume-data")!;
        Assert.Contains(LocalVolumeAnnotations.BackupSchedule, other.Metadata.Annotations!.Keys);
        Api.Reject = (_, _) => null;

        Assert.NotEqual(0, await DyingLeader.RunAsync(Api, () => AppDefaultsMigration.RunAsync(Api, Stop)));

        foreach (var @namespace in namespaces)
        {
            var claims = Api.All<PersistentVolumeClaim>(@namespace).Select(claim => $"{claim.Metadata.Name}="
                + claim.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.BackupSchedule));
            Assert.Equal(
                ["shop.volume-data=0 3 * * *", "shop.volume-nfs=", "shop.volume-own=@weekly", "shop.volume-tmp="],
                claims);
            var jobs = Api.All(CronJob.Resource, @namespace).Select(job => job.ToDocument());
            Assert.Equal([(true, true), (false, false)], jobs.Select(MarksOf));
        }

        var revision = Api.Revision;
        await AppDefaultsMigration.RunAsync(Api, Stop);
        Assert.Equal(revision, Api.Revision);

        // A later release takes the mark for its own, and so removes it.
        var hourly = App("ns", "schedules: {nightly: {command: x, schedule: '@hourly', timeZone: Europe/Paris}}");
        var nightly = Api.All(CronJob.Resource, "ns")[0].ToDocument();
        Assert.Equal((true, false), MarksOf(AppSchedules.CronJobOf(hourly, hourly.Settings.Schedules[0], nightly)));

        static (bool WaitsForRun, bool RunsOnce) MarksOf(JsonObject job)
        {
            var pod = job.Object("spec", "jobTemplate", "spec", "template");
            return (pod.Text("metadata", "annotations", FinishBeforeDrain.Annotation) == "true",
                job.Text("metadata", "annotations", CronClock.ClockChangesAnnotation) == CronClock.Once);
        }
    }

    private static AppVersion App(string @namespace, string appfile) =>
        new("shop", @namespace, "image", new Dictionary<string, string> { ["web"] = "serve" }, 8080)
        {
            Settings = AppSettings.Validate(TestPipeline.Parse(appfile), ["web"]),
            IsHeadless = true,
        };

    private async Task StoreOldAppAsync(string @namespace)
    {
        var app = App(@namespace, "processes: {web: {volumes: {data: {path: /a}, nfs: {path: /b}, own: {path: /c}, "
            + "tmp: {path: /d, backup: false}}}}, schedules: {"
            + "nightly: {command: x, schedule: '30 2 * * *', timeZone: Europe/Paris}, "
            + "retried: {command: x, schedule: '@daily', retries: 1}}");
        var store = new AppStore(Api, @namespace, "shop");
        await store.CreateAsync(ConfigMap.Resource, new AppRelease(1, app, "", "").ToConfigMap(), Stop);
        foreach (var volume in AppVolume.AllOf(app))
        {
            var claim = store.NewObject(PersistentVolumeClaim.Resource, volume.Claim);
            claim["spec"] = TestPipeline.Parse("accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, "
                + $"storageClassName: {(volume.Name == "nfs" ? "nfs" : "local")}");
            var annotations = claim.Metadata().ObjectOrNew("annotations");
            if (volume.Name == "own") annotations[LocalVolumeAnnotations.BackupSchedule] = "@weekly";
            await store.CreateAsync(PersistentVolumeClaim.Resource, claim, Stop);
        }

        foreach (var job in AppSchedules.NewObjects(app))
        {
            var template = job.Object("spec", "jobTemplate")!;
            job.Metadata().Remove("annotations");
            template.Metadata().Remove("annotations");
            template.Object("spec", "template", "metadata", "annotations")!.Remove(FinishBeforeDrain.Annotation);
            await store.CreateAsync(CronJob.Resource, job, Stop);
        }
    }

    // The file has the objects that the binary of 0.3 created, scaled to zero.
    private async Task AdoptAppOf03Async()
    {
        foreach (var item in JsonNode.Parse(Repository.Read("tests/ControlPlane.Tests/Apps/app-of-0.3.json")).Items())
        {
            item.Metadata()["namespace"] = "ns";
            Api.Create(KindTable.Served.All.First(one => one.Kind.Kind == item.Text("kind")),
                item.DeepClone().AsObject());
        }

        _app.Pass();
        await _app.AdoptAsync();
    }

    private Task<AppOperation> ReleaseAgainAsync() => _app.RequestAsync(new() { Action = AppAction.Configure });

    private string Deployments() =>
        string.Concat(Api.All(Deployment.Resource).Select(one => one.ToDocument().ToJsonString()));
}
