using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Requests;
using ControlPlane.Harness;
using ControlPlane.Server.Migrations;
using ControlPlane.Server.Migrations.Apps;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.Server.Migrations;
using Microsoft.Extensions.Time.Testing;
using static ControlPlane.Tests.Apps.AppRig;

namespace ControlPlane.Tests.Apps;

public sealed class AppAdoptionTests
{
    private const string Labels = $"{AppLabels.App}: shop";

    private readonly AppRig _app = new();

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public void Admission_knows_the_number_of_the_migration() =>
        Assert.Equal("apps", MigrationList.All[ClusterSettings.AppsAdoptedAt - 1].Name);

    [Fact]
    public async Task An_app_is_adopted_with_its_pods_and_failures_although_the_leader_keeps_dying()
    {
        await StoreAsync("one", 1);
        await StoreAsync("two", 2);
        const string Failure = """{"time":"2026-01-01T00:00:00Z","description":"Deploy","user":"dana","reason":"no"}""";
        const string Damaged = """{"time":"\ud800"}""";
        _app.Api.Create(ConfigMap.Resource, TestPipeline.Parse(
            $"metadata: {{name: shop.deploys, labels: {{{Labels}}}}}, "
            + $"data: {{a: '{Failure}', b: '{{', c: '{Damaged}'}}"));
        var pods = Pods();

        await DyingLeader.RunAsync(_app.Api, () => AppAdoption.RunAllAsync(_app.Api, TimeProvider.System, Stop));
        _app.Settle();
        _app.Pass();

        Assert.Equal(pods, Pods());
        Assert.Equal((AppPhase.Released, 2), (_app.Status.Phase, _app.Status.Release));
        var failed = Assert.Single(FailedDeploy.AllOf(await _app.Store.FindAppAsync(Stop)));
        Assert.Equal("Deploy by dana failed: no", failed.Summary);
        await _app.RollBackAsync(null);
        Assert.StartsWith("v3 one.test shop-web=one shop-worker=one ", await _app.StateAsync());
    }

    [Theory]
    [InlineData("image")]
    [InlineData("user")]
    [InlineData("migration")]
    public async Task A_record_that_has_never_run_is_not_adopted(string field)
    {
        await StoreAsync("one", 1);
        var real = VersionOf("one") with { ConfigSecret = "shop.config-1" };
        var forged = field switch
        {
            "image" => real with { Image = "forged" },
            "user" => real with { UserId = 0 },
            _ => real with { Processes = new Dictionary<string, string>(real.Processes) { ["release"] = "forged" } },
        };
        await _app.Store.CreateAsync(ConfigMap.Resource, new AppRelease(2, forged, "", "").ToConfigMap(), Stop);

        await _app.AdoptAsync();
        await _app.SetAsync(("A", "1"));

        Assert.Equal("v2 one.test shop-web=one shop-worker=one env=A history=one", await _app.StateAsync());
    }

    [Fact]
    public async Task A_forged_record_below_a_faithful_copy_is_no_target_of_a_rollback()
    {
        await StoreAsync("one", 1);
        var forged = new AppRelease(2, VersionOf("forged"), "", "");
        await _app.Store.CreateAsync(ConfigMap.Resource, forged.ToConfigMap(), Stop);
        await StoreAsync("one", 3);
        await _app.AdoptAsync();
        Assert.Equal([1, 3], _app.Status.Releases.Select(one => one.Number));
    }

    [Fact]
    public async Task The_adoption_waits_for_a_lock_and_takes_the_release_that_its_holder_commits()
    {
        await StoreAsync("one", 1);
        var held = _app.Api.Create(Lease.Resource, TestPipeline.Parse(
            $"metadata: {{name: shop.release, labels: {{{Labels}, {AppLabels.Lock}: 'true'}}}}"));
        var time = new FakeTimeProvider();
        var adoption = AppAdoption.RunAllAsync(_app.Api, time, Stop);
        await StoreAsync("two", 2);
        Assert.Null(_app.Api.Find(Key));

        _app.Api.Delete(held.Key);
        await Eventually.UntilAsync(() =>
        {
            time.Advance(TimeSpan.FromSeconds(1));
            return adoption.IsCompleted;
        }, () => "the adoption");

        await adoption;
        Assert.Equal(2, _app.Status.Release);
    }

    private List<string> Pods() => [.. _app.Api.All(Pod.Resource).Select(pod => pod.Uid)];

    // As a client of 0.7 leaves them.
    private async Task StoreAsync(string image, int number)
    {
        var store = _app.Store;
        var version = VersionOf(image) with { ConfigSecret = "shop.config-1" };
        if (number == 1)
        {
            await store.CreateAsync(IngressView.Resource, version.IngressOf(null), Stop);
            _app.Api.Create(Secret.Resource, AppObjects.NewSnapshot("shop", "1", []));
        }

        foreach (var process in version.LongRunning)
        {
            var key = store.KeyOf(Deployment.Resource, version.NameOf(process));
            await store.WriteAsync(key, stored => version.DeploymentOf(process, stored), Stop);
        }

        await store.CreateAsync(ConfigMap.Resource, new AppRelease(number, version, "", "").ToConfigMap(), Stop);
        for (var round = 0; round < 4; round++) _app.Pass();
    }
}
