using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ResourceQuotas;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Locking;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Rollouts;
using ControlPlane.Apps.Versions;
using ControlPlane.Controllers.Ingresses;
using ControlPlane.Tests.Controllers;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Apps;

/// <summary>The processes have no replicas, so a rollout is complete once the reconcilers have converged.</summary>
public sealed class AppReleaserTests
{
    private const string First = "v1 one.test shop-old=one shop-web=one env=one history=one";
    private const string Second = "v2 two.test shop-new=two shop-web=two env=two history=one,two";

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact(Explicit = true)]
    public async Task A_client_that_is_killed_after_any_write_leaves_one_whole_release()
    {
        var states = new List<string>();
        for (var isKilled = true; isKilled;)
        {
            var app = new App();
            await app.ReleaseAsync("one", "old");
            var left = states.Count + 1;
            app.AfterWrite = _ => app.Client.IsUnavailable = --left == 0;
            isKilled = await Record.ExceptionAsync(() => app.ReleaseAsync("two", "new")) is IOException;
            foreach (var lease in app.Api.All(Lease.Resource)) await new ReleaseLock(app.Api, lease).RecoverAsync(Stop);
            states.Add(await app.StateAsync());

            // The first write is the lock, and the second the record.
            var failed = await FailedDeploys.ListAsync(new AppStore(app.Api, "ns", "shop"), Stop);
            Assert.Equal(states is [_, .., First] ? 1 : 0, failed.Count(one => one.IsInterrupted));
            Assert.DoesNotContain(PendingRecord.Annotation, app.Api.Dump());
        }

        Assert.Equal([First, Second], states.Distinct());
        Assert.True(states.Count(state => state == Second) > 3, "no client was killed after its commit");
    }

    [Fact(Explicit = true)]
    public async Task A_client_that_is_killed_after_any_write_leaves_the_schedules_of_one_release()
    {
        var states = new List<string>();
        for (var isKilled = true; isKilled;)
        {
            var app = new App();
            await ReleaseAsync(app, "one");
            var left = states.Count + 1;
            app.AfterWrite = _ => app.Client.IsUnavailable = --left == 0;
            isKilled = await Record.ExceptionAsync(() => ReleaseAsync(app, "two")) is IOException;
            foreach (var lease in app.Api.All(Lease.Resource)) await new ReleaseLock(app.Api, lease).RecoverAsync(Stop);
            var jobs = app.Api.All(CronJob.Resource).Select(Describe);
            var current = await new AppStore(app.Api, "ns", "shop").CurrentAsync(Stop);
            states.Add($"v{current.Number} {string.Join(' ', jobs)}");
        }

        Assert.Equal(["v1 shop-both=one shop-one=one", "v2 shop-both=two shop-two=two"], states.Distinct());

        static string Describe(ResourceObject job)
        {
            var spec = job.ToDocument()["spec"];
            Assert.False(spec.Flag("suspend"));
            var container = spec.Items("jobTemplate", "spec", "template", "spec", "containers").Single();
            return $"{job.Name}={container.Text("image")}";
        }

        static Task ReleaseAsync(App app, string image)
        {
            const string Entry = """{"schedule": "@yearly", "command": "x"}""";
            var version = App.VersionOf(image, "worker");
            version.Settings.Document["schedules"] = JsonNode.Parse($$"""{"both":{{Entry}}, "{{image}}":{{Entry}} }""");
            return app.Releaser.ReleaseAsync(() => Task.FromResult(new ReleaseRequest(version, [], "")), Stop);
        }
    }

    [Fact]
    public async Task A_deleted_config_Secret_is_restored_from_the_current_release()
    {
        var app = new App();
        var store = app.Releaser.Store;
        await app.ReleaseAsync("one", "old");
        await app.Api.DeleteIfExistsAsync(store.KeyOf(Secret.Resource, store.EnvSecret), Stop);

        var release = await app.Releaser.ReleaseAsync(
            async () => new ReleaseRequest(App.VersionOf("two", "old"), await store.ConfigAsync(null, Stop), ""), Stop);

        Assert.Equal("one", (await store.ConfigAsync(release.Version.ConfigSecret, Stop)).Single().Key);
        Assert.Equal("one", (await store.ConfigAsync(store.EnvSecret, Stop)).Single().Key);
    }

    [Theory]
    [InlineData(false, "one", "warning: this brings back the earlier value of one;")]
    [InlineData(true, "two", "Keeping the current config, which differs from v1 in one, two;")]
    [InlineData(null, "two", "Keeping the current config, which differs from v1 in one, two;")]
    public async Task A_rollback_of_code_keeps_the_config_unless_asked(bool? keepsConfig, string name, string start)
    {
        var app = new App();
        await app.ReleaseAsync("one", "web2");
        await app.ReleaseAsync("two", "web2");
        var output = new StringWriter();
        var writer = new TerminalWriter(output);
        var context = new ReleaseContext(app.Releaser.Store, null!, "", writer, writer, TimeSpan.FromSeconds(20));

        await new AppReleaser(context).RollBackAsync(1, Stop, keepsConfig);

        Assert.StartsWith(start, output.ToString());
        Assert.Contains($"shop-web=one shop-web2=one env={name}", await app.StateAsync());
    }

    [Fact]
    public async Task A_commit_whose_response_is_lost_succeeds()
    {
        var app = new App();
        await app.ReleaseAsync("one", "old");
        app.AfterWrite = key =>
        {
            if (key.Name == "shop.v2" && app.Api.Find(key) is not null) throw ApiErrors.ServiceUnavailable("election");
        };
        await app.ReleaseAsync("two", "new");
        Assert.Equal(Second, await app.StateAsync());
    }

    [Fact]
    public async Task A_restart_stops_a_process_with_a_volume_first_although_its_last_deploy_did_not()
    {
        var app = new App();
        var version = App.VersionOf("one", "old");
        version.Settings.Of("web").Document!["volumes"] = JsonNode.Parse("""{"data": {"path": "/data"}}""");
        await app.Releaser.ReleaseAsync(() => Task.FromResult(new ReleaseRequest(version, [], "")), Stop);
        var store = new AppStore(app.Api, "ns", "shop");
        var key = store.KeyOf(Deployment.Resource, "shop-web");
        await store.WriteAsync(key, deployment =>
        {
            RolloutOrder.SetStrategy(deployment!, VolumeUse.None);
            return deployment!;
        }, Stop);
        await app.Releaser.RestartAsync(["web"], Stop);
        Assert.Equal("Recreate", app.Api.Find(key)!.ToDocument().Text("spec", "strategy", "type"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_release_and_its_revert_leave_the_replicas_to_an_autoscaler(bool fails)
    {
        var app = new App();
        await app.ReleaseAsync("one", "worker");
        var key = app.Releaser.Store.KeyOf(Deployment.Resource, "shop-worker");
        app.Api.Patch(key, JsonNode.Parse("""{"spec": {"replicas": 4, "minReadySeconds": 0}}""")!.AsObject());
        app.RunPods();
        var counts = new List<int>();
        app.AfterWrite = written =>
        {
            if (written != key) return;
            counts.Add(app.Api.Find(key)!.As<Deployment>().Replicas);
            app.Api.Patch(key, JsonNode.Parse("""{"spec": {"replicas": 5}}""")!.AsObject());
            app.RunPods();
        };
        app.Client.Reject = (_, written) => fails && written.Resource == IngressView.Resource && counts.Contains(5)
            ? ApiErrors.Forbidden(written.Resource, written.Name, "rejected") : null;

        var failure = await Record.ExceptionAsync(() => app.ReleaseAsync("two", "worker"));

        Assert.Equal(fails, failure is not null);
        Assert.Equal([4, 5], counts.Distinct());
        Assert.Equal(Enumerable.Repeat(fails ? "one" : "two", 5),
            app.Api.All<Pod>().Select(pod => pod.Spec.Containers[0].Image));
    }

    [Fact]
    public async Task A_host_of_another_namespace_is_rejected_before_anything_changes()
    {
        var app = new App();
        app.Api.Create(IngressClassView.Resource, IngressManifests.ForClass(isDefault: true));
        await app.ReleaseAsync("one", "old");
        var other = App.VersionOf("two", "new") with { Namespace = "default" };
        app.Api.Create(IngressView.Resource, other.IngressOf(null));
        var error = await Assert.ThrowsAsync<UserException>(() => app.ReleaseAsync("two", "new"));
        Assert.Matches("two.test belongs to another namespace.*\nNothing was rolled out", error.Message);
        Assert.Equal(First, await app.StateAsync());

        // The record outlasts the release that gets its number.
        await app.ReleaseAsync("three", "new");
        var failed = Assert.Single(await FailedDeploys.ListAsync(app.Releaser.Store, Stop));
        Assert.Matches("by dana failed: .*two.test belongs to another namespace", failed.Summary);
    }

    [Fact]
    public async Task No_journal_of_failed_deploys_takes_the_quota_that_a_release_needs()
    {
        var app = new App();
        app.Api.Create(ResourceQuota.Resource, JsonNode.Parse("""
            {"metadata": {"name": "q", "namespace": "ns"}, "spec": {"hard": {"configmaps": "2"}}}
            """)!.AsObject());
        var blog = new AppStore(app.Api, "ns", "blog");
        await new FailedDeploys(blog, "1", "Deploy", "sam").RecordAsync(new UserException("broken"));

        await app.ReleaseAsync("one", "old");
        Assert.Single(await FailedDeploys.ListAsync(blog, Stop));
        await app.ReleaseAsync("two", "new");
        Assert.Equal(Second, await app.StateAsync());

        var error = await Assert.ThrowsAsync<UserException>(() => app.ReleaseAsync("three", "new"));
        Assert.Contains("exceeded quota", error.Message);
    }

    [Fact]
    public async Task Only_the_last_twenty_failures_are_kept_and_none_has_output()
    {
        var store = new App().Releaser.Store;
        for (var number = 1; number <= 25; number++)
        {
            var failure = new UserException($"reason {number}", "a line of the log");
            await new FailedDeploys(store, $"{number}", "Deploy", "dana").RecordAsync(failure);
        }

        var reasons = (await FailedDeploys.ListAsync(store, Stop)).Select(one => one.Reason);
        Assert.Equal(Enumerable.Range(6, 20).Select(number => $"reason {number}"), reasons);
    }

    [Fact]
    public async Task An_image_that_was_set_outside_a_release_is_not_replaced_silently()
    {
        var app = new App();
        await app.ReleaseAsync("one", "old");
        var store = app.Releaser.Store;
        await store.WriteAsync(store.KeyOf(Deployment.Resource, "shop-web"),
            old => App.VersionOf("hotfix", "old").DeploymentOf("web", old), Stop);
        var error = await Assert.ThrowsAsync<UserException>(() => store.RunningAsync(Stop));
        Assert.Contains("app rollback v1", error.Message);
        await app.Releaser.RollBackAsync(1, Stop);
        Assert.Equal("one", (await store.RunningAsync(Stop)).Image);
    }

    [Fact]
    public async Task The_last_ten_releases_keep_their_image_and_config()
    {
        var app = new App();
        for (var number = 1; number <= 12; number++) await app.ReleaseAsync($"r{number:00}", "old");
        Assert.Equal((10, 11), (app.Api.All(ConfigMap.Resource).Count, app.Api.All(Secret.Resource).Count));
        Assert.DoesNotContain("r02", app.Api.Dump());
        await Assert.ThrowsAsync<UserException>(() => app.Releaser.RollBackAsync(2, Stop));
        await app.Releaser.RollBackAsync(3, Stop, keepsConfig: false);
        Assert.StartsWith("v13 r12.test shop-old=r03 shop-web=r03 env=r03", await app.StateAsync());
    }

    [Fact]
    public async Task Pruning_keeps_a_config_Secret_while_another_workload_uses_it()
    {
        var app = new App();
        var secret = (await app.ReleaseAsync("one", "old")).Version.ConfigSecret!;
        var job = app.Api.Create(CronJob.Resource, JsonNode.Parse($$"""
            {"metadata": {"name": "monthly", "namespace": "ns"}, "spec": {"schedule": "@monthly", "suspend": true,
              "jobTemplate": {"spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [
                {"name": "c", "image": "one", "envFrom": [{"secretRef": {"name": "{{secret}}"} }]}]} } } } } }
            """)!.AsObject());
        await app.ReleaseAsync("two", "old");
        await app.Releaser.DropReleasesAsync(1, Stop);
        Assert.Equal(2, Assert.Single(await app.Releaser.Store.ReleasesAsync(Stop)).Number);
        Assert.NotNull(app.Api.Find<Secret>("ns", secret));

        app.Api.Delete(job.Key);
        await app.Releaser.DropReleasesAsync(1, Stop);
        Assert.Null(app.Api.Find<Secret>("ns", secret));
    }

    private sealed class App
    {
        private readonly ControllerStage _stage = new(TimeProvider.System);

        public App() => Client = new(Api)
        {
            AfterWrite = key =>
            {
                if (key.Resource == Deployment.Resource) _stage.Run("wait 0");
                AfterWrite(key);
            },
        };

        public TestApi Api => _stage.Api;

        public FaultInjectingClient Client { get; }

        public Action<ResourceKey> AfterWrite { get; set; } = _ => { };

        public AppReleaser Releaser => new(new ReleaseContext(
            new AppStore(Client, "ns", "shop"), null!, "dana", TerminalWriter.Null, TerminalWriter.Null,
            TimeSpan.FromSeconds(20)));

        public static AppVersion VersionOf(string image, string worker) =>
            new("shop", "ns", image, new Dictionary<string, string> { ["web"] = "serve", [worker] = "work" }, 8080)
            {
                Hosts = [$"{image}.test"],
                IsHeadless = true,
                Settings = new(JsonNode.Parse(
                    $$"""{"processes": {"web": {"replicas": 0}, "{{worker}}": {"replicas": 0} } }""")!.AsObject()),
            };

        public Task<AppRelease> ReleaseAsync(string image, string worker) => Releaser.ReleaseAsync(
            () => Task.FromResult(new ReleaseRequest(VersionOf(image, worker), new() { [image] = "eA==" }, "")), Stop);

        public void RunPods()
        {
            _stage.Run("wait 0");
            _stage.Run("run all");
        }

        public async Task<string> StateAsync()
        {
            _stage.Run("collect");
            var store = new AppStore(Api, "ns", "shop");
            return string.Join(' ', [
                $"v{(await store.CurrentAsync(Stop)).Number}",
                .. Api.All<IngressView>("ns").Single().Hosts,
                .. Api.All(Deployment.Resource).Select(one => $"{one.Name}={ImageOf(one)}"),
                $"env={(await store.ConfigAsync(null, Stop)).Single().Key}",
                $"history={string.Join(',', Api.All(ReplicaSet.Resource).Select(ImageOf).Distinct().Order())}",
            ]);

            static string ImageOf(ResourceObject one) =>
                one.ToDocument().Items("spec", "template", "spec", "containers").Single().Text("image");
        }
    }
}
