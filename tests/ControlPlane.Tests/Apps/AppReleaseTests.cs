using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Requests;
using ControlPlane.Apps.Versions;
using ControlPlane.Controllers.Ingresses;
using ControlPlane.Tests.ApiServer.Writes;
using static ControlPlane.Tests.Apps.AppRig;

namespace ControlPlane.Tests.Apps;

public sealed class AppReleaseTests
{
    private const string First = "v1 one.test shop-old=one shop-web=one env= history=one";
    private const string Second = "v2 two.test shop-new=two shop-web=two env= history=one,two";

    private readonly AppRig _app = new();

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private AppStore Store => _app.Store;

    [Fact]
    public async Task A_deleted_config_Secret_is_restored_from_the_current_release()
    {
        await _app.SetAsync(("A", "1"));
        await _app.DeployAsync(VersionOf("one"));
        await _app.Api.DeleteIfExistsAsync(Store.KeyOf(Secret.Resource, Store.EnvSecret), Stop);

        await _app.DeployAsync(VersionOf("two"));

        var release = await Store.CurrentAsync(Stop);
        Assert.Equal("A", (await Store.ConfigAsync(release.Version.ConfigSecret, Stop)).Single().Key);
        Assert.Equal("A", (await Store.ConfigAsync(Store.EnvSecret, Stop)).Single().Key);
    }

    [Theory]
    [InlineData(false, "A", "warning: this brings back the earlier value of A;")]
    [InlineData(true, "B", "Keeping the current config, which differs from v1 in A, B;")]
    [InlineData(null, "B", "Keeping the current config, which differs from v1 in A, B;")]
    public async Task A_rollback_of_code_keeps_the_config_unless_asked(bool? keepsConfig, string name, string start)
    {
        await _app.SetAsync(("A", "1"));
        await _app.DeployAsync(VersionOf("one"));
        await _app.SetAsync(("A", null), ("B", "1"));
        await _app.DeployAsync(VersionOf("two"));

        var result = await _app.RollBackAsync(1, keepsConfig);

        Assert.StartsWith(start, Assert.Single(result.Warnings));
        Assert.Contains($"shop-web=one shop-worker=one env={name} ", await _app.StateAsync());
    }

    [Fact]
    public async Task A_request_whose_response_is_lost_succeeds_once()
    {
        await _app.DeployAsync(VersionOf("one", "old"));
        _app.AfterUserWrite = _ => throw ApiErrors.ServiceUnavailable("election");
        await _app.DeployAsync(VersionOf("two", "new"));
        Assert.Equal(Second, await _app.StateAsync());
    }

    [Fact]
    public async Task A_restart_stops_a_process_with_a_volume_first_although_its_last_deploy_did_not()
    {
        var settings = TestPipeline.Parse("processes: {web: {replicas: 0, volumes: {data: {path: /data}}}}");
        await _app.DeployAsync(VersionOf("one") with { Settings = new(settings) });
        var key = Store.KeyOf(Deployment.Resource, "shop-web");
        await Store.WriteAsync(key, deployment =>
        {
            RolloutOrder.SetStrategy(deployment!, VolumeUse.None);
            return deployment!;
        }, Stop);
        await _app.RequestAsync(new() { Action = AppAction.Restart, Processes = ["web"] });
        Assert.Equal("Recreate", _app.Api.Find(key)!.ToDocument().Text("spec", "strategy", "type"));
    }

    [Theory]
    [InlineData("two", "two")]
    [InlineData(Broken, "one")]
    public async Task A_release_and_its_revert_leave_the_replicas_to_an_autoscaler(string image, string running)
    {
        await _app.DeployAsync(VersionOf("one"));
        var key = Store.KeyOf(Deployment.Resource, "shop-worker");
        _app.Api.Patch(key, TestPipeline.Parse("spec: {replicas: 4}"));
        _app.Pass();
        var counts = new List<int>();
        _app.Controller.AfterWrite = written =>
        {
            if (written != key || _app.Status.Operation?.Stage == AppStage.Checking) return;
            counts.Add(_app.Api.Find(key)!.As<Deployment>().Replicas);
            _app.Api.Patch(key, TestPipeline.Parse("spec: {replicas: 5}"));
        };

        var failure = await Record.ExceptionAsync(() => _app.DeployAsync(VersionOf(image)));

        Assert.Equal(image == Broken, failure is not null);
        Assert.Equal(image == Broken ? [4, 5] : [4], counts);
        var workers = _app.Api.All<Pod>().Select(pod => pod.Spec.Containers[0]).Where(one => one.Name == "worker");
        Assert.Equal(Enumerable.Repeat(running, 5), workers.Select(one => one.Image));
    }

    [Fact]
    public async Task A_host_of_another_namespace_is_rejected_before_anything_changes()
    {
        _app.Api.Create(IngressClassView.Resource, IngressManifests.ForClass(isDefault: true));
        await _app.DeployAsync(VersionOf("one", "old"));
        _app.Api.Create(IngressView.Resource, (VersionOf("two") with { Namespace = "default" }).IngressOf(null));
        var error = await Assert.ThrowsAsync<UserException>(() => _app.DeployAsync(VersionOf("two", "new")));
        Assert.Matches("two.test belongs to another namespace.*\nNothing was rolled out", error.Message);
        Assert.Equal(First, await _app.StateAsync());

        // The record outlasts the release that gets its number.
        await _app.DeployAsync(VersionOf("three"));
        var failed = Assert.Single(FailedDeploy.AllOf(await Store.FindAppAsync(Stop)));
        Assert.Matches("Deploy by .* failed: .*two.test belongs to another namespace", failed.Summary);
    }

    [Fact]
    public async Task Only_the_last_twenty_failures_are_kept_and_none_has_output()
    {
        await _app.DeployAsync(VersionOf("one"));
        for (var number = 1; number <= 25; number++)
        {
            await _app.Requests.ReportFailureAsync("Deploy", $"reason {number}\na line of the log", Stop);
        }

        var reasons = FailedDeploy.AllOf(await Store.FindAppAsync(Stop)).Select(one => one.Reason);
        Assert.Equal(Enumerable.Range(6, 20).Select(number => $"reason {number}"), reasons);
        Assert.DoesNotContain("a line of the log", _app.Api.Dump());
    }

    [Fact]
    public async Task An_image_that_was_set_outside_a_release_is_not_replaced_silently()
    {
        await _app.DeployAsync(VersionOf("one"));
        await Store.WriteAsync(
            Store.KeyOf(Deployment.Resource, "shop-web"), old => VersionOf("hotfix").DeploymentOf("web", old), Stop);
        var error = await Assert.ThrowsAsync<UserException>(() => _app.SetAsync(("A", "1")));
        Assert.Contains("app rollback v1", error.Message);
        await _app.RollBackAsync(1);
        await _app.SetAsync(("A", "1"));
        Assert.StartsWith("v3 one.test shop-web=one shop-worker=one env=A", await _app.StateAsync());
    }

    [Fact]
    public async Task The_last_ten_releases_keep_their_image_and_config()
    {
        await _app.DeployAsync(VersionOf("one"));
        for (var number = 2; number <= 12; number++) await _app.SetAsync(("A", $"{number}"));
        Assert.Equal((10, 11), (_app.Api.All(ConfigMap.Resource).Count, _app.Api.All(Secret.Resource).Count));
        await Assert.ThrowsAsync<UserException>(() => _app.RollBackAsync(2));
        await _app.RollBackAsync(3);
        Assert.Equal(Convert.ToBase64String("3"u8), (await Store.ConfigAsync(null, Stop)).Text("A"));
    }

    [Fact]
    public async Task Pruning_keeps_a_config_Secret_while_another_workload_uses_it()
    {
        await _app.DeployAsync(VersionOf("one"));
        var secret = (await Store.CurrentAsync(Stop)).Version.ConfigSecret!;
        var job = _app.Api.Create(CronJob.Resource, JsonNode.Parse($$"""
            {"metadata": {"name": "monthly", "namespace": "ns"}, "spec": {"schedule": "@monthly", "suspend": true,
              "jobTemplate": {"spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [
                {"name": "c", "image": "one", "envFrom": [{"secretRef": {"name": "{{secret}}"} }]}]} } } } } }
            """)!.AsObject());
        await _app.SetAsync(("A", "1"));
        await _app.RequestAsync(new() { Action = AppAction.Prune, Keep = 1 });
        Assert.Equal(2, Assert.Single(await Store.ReleasesAsync(Stop)).Number);
        Assert.NotNull(_app.Api.Find<Secret>("ns", secret));

        _app.Api.Delete(job.Key);
        await _app.RequestAsync(new() { Action = AppAction.Prune, Keep = 1 });
        Assert.Null(_app.Api.Find<Secret>("ns", secret));
    }

    [Fact]
    public async Task A_webhook_that_stays_down_fails_the_release_with_its_message()
    {
        await _app.DeployAsync(VersionOf("one", "old"));
        _app.Controller.Reject = (_, key) => key == Key ? null : ApiErrors.ServiceUnavailable("no webhook");
        var error = await Assert.ThrowsAsync<UserException>(() => _app.DeployAsync(VersionOf("two")));
        Assert.Equal("no webhook", error.Summary);
        Assert.Equal(First, await _app.StateAsync());
    }

    [Fact]
    public async Task A_host_that_a_colleague_adds_during_a_deploy_stays()
    {
        await _app.DeployAsync(VersionOf("one"));
        _app.AfterStep = () =>
        {
            var key = Store.KeyOf(IngressView.Resource);
            var both = VersionOf("one") with { Hosts = ["one.test", "b.test"] };
            var isDue = _app.Status.Operation?.Stage == AppStage.Web;
            if (isDue) _app.Api.Patch(key, both.IngressOf(_app.Api.Find(key)!.ToDocument()));
            return true;
        };
        await _app.DeployAsync(VersionOf("two") with { Hosts = ["one.test"] });
        Assert.StartsWith("v2 one.test b.test ", await _app.StateAsync());
    }

    [Fact]
    public async Task A_schedule_follows_the_release_and_stays_suspended()
    {
        var settings = TestPipeline.Parse(
            "schedules: {clean: {schedule: '@daily', command: tidy}}, processes: {clean: {memory: 1Gi}}");
        await _app.DeployAsync(VersionOf("one") with { Settings = new(settings) });
        _app.Api.Patch(Store.KeyOf(CronJob.Resource, "shop-clean"), TestPipeline.Parse("spec: {suspend: true}"));

        await _app.DeployAsync(VersionOf("next") with { Settings = new(settings) });

        var spec = Assert.Single(_app.Api.All(CronJob.Resource)).ToDocument()["spec"];
        var container = spec.Items("jobTemplate", "spec", "template", "spec", "containers").Single();
        Assert.True(spec.Flag("suspend"));
        Assert.Equal(("next", "1Gi"), (container.Text("image"), container.Text("resources", "limits", "memory")));
        await _app.DeployAsync(VersionOf("last"));
        Assert.Empty(_app.Api.All(CronJob.Resource));
    }
}
