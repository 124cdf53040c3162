using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Apps.Versions;
using ControlPlane.Tests.ApiServer.Writes;
using static ControlPlane.Tests.Apps.AppRig;

namespace ControlPlane.Tests.Apps;

/// <summary>Stops the leader after every write. The seed chooses when the rest of the cluster moves on.</summary>
[Trait("Clock", "Simulated")]
public sealed class AppSimulationTests
{
    private const string Unchanged = "v2 two.test shop-web=two shop-worker=two env=A history=one,two";

    private static readonly int Seed = int.Parse(Environment.GetEnvironmentVariable("PROPERTY_SEED") ?? "1");

    private static readonly Dictionary<string, Case> Cases = new()
    {
        ["deploy"] = new(app => app.DeployAsync(Whole("three", "new")),
            "v3 three.test shop-new=three shop-web=three env=A history=one,three,two", "three"),
        ["failed deploy"] = new(FailAsync, Unchanged, Broken),
        ["config"] = new(app => app.SetAsync(("A", null), ("B", "2")),
            "v3 two.test shop-web=two shop-worker=two env=B history=one,two"),
        ["domains"] = new(app => app.RequestAsync(new() { Action = AppAction.Configure, Hosts = ["a.test"] }),
            "v3 a.test shop-web=two shop-worker=two env=A history=one,two"),
        ["rollback"] = new(app => app.RollBackAsync(1),
            "v3 two.test shop-web=one shop-worker=one env=A history=one,two"),
        ["restart"] = new(app => app.RequestAsync(new() { Action = AppAction.Restart }), Unchanged),
        ["prune"] = new(app => app.RequestAsync(new() { Action = AppAction.Prune, Keep = 1 }),
            "v2 two.test shop-web=two shop-worker=two env=A history=two"),
        ["delete and apply"] = new(ReapplyAsync, "v3 two.test shop-web=two shop-worker=two env=A history=two", "two"),
    };

    public static MatrixTheoryData<string, bool> Names => new(Cases.Keys, [false, true]);

    [Theory]
    [MemberData(nameof(Names))]
    public async Task An_operation_ends_in_one_whole_release(string name, bool followsFailure)
    {
        var app = new AppRig();
        await app.SetAsync(("A", "1"));
        await app.DeployAsync(Whole("one"));
        await app.DeployAsync(Whole("two"));
        if (followsFailure) await FailAsync(app);
        app.Migrations.Clear();
        var stopCount = StopAfterEveryWrite(app);

        await Cases[name].RunAsync(app);

        Assert.Equal(Cases[name].State, await app.StateAsync());
        Assert.Equal(Cases[name].Migration is { } image ? [image] : [], app.Migrations);
        Assert.True(stopCount() > 3, "the leader has hardly stopped");
        await AssertWholeAsync(app);
    }

    [Fact]
    public async Task A_first_deploy_ends_in_one_whole_release()
    {
        var app = new AppRig();
        StopAfterEveryWrite(app);
        await app.DeployAsync(Whole("one"));
        Assert.Equal("v1 one.test shop-web=one shop-worker=one env= history=one", await app.StateAsync());
        Assert.Equal(["one"], app.Migrations);
        await AssertWholeAsync(app);
    }

    private static AppVersion Whole(string image, string worker = "worker")
    {
        var version = VersionOf(image, worker);
        return version with
        {
            Processes = new Dictionary<string, string>(version.Processes) { ["release"] = "migrate" },
            Settings = new(TestPipeline.Parse("schedules: {tidy: {schedule: '@yearly', command: x}}")),
        };
    }

    private static Task FailAsync(AppRig app) =>
        Assert.ThrowsAsync<UserException>(() => app.DeployAsync(Whole(Broken)));

    private static Task ReapplyAsync(AppRig app)
    {
        app.Api.Delete(Key);
        app.Settle();
        app.Collect();
        app.Pass();
        return app.DeployAsync(Whole("two"));
    }

    // A step that is repeated may make its write again, and then goes on.
    private static Func<int> StopAfterEveryWrite(AppRig app)
    {
        var random = new Random(Seed);
        var seen = new HashSet<(ResourceKey, string?, bool, long)>();
        app.AfterStep = () => random.Next(3) > 0;
        var revision = 0L;
        app.Controller.Reject = (_, _) =>
        {
            if (random.Next(4) == 0) app.Pass();
            revision = app.Api.Revision;
            return null;
        };
        app.Controller.AfterWrite = key =>
        {
            var write = (key, app.Status.Operation?.Stage, app.Api.Find(key) is null, key == Key ? revision : 0);
            if (app.Api.Revision != revision && seen.Add(write)) throw new IOException("stopped");
        };
        return () => seen.Count;
    }

    private static async Task AssertWholeAsync(AppRig app)
    {
        var stop = TestContext.Current.CancellationToken;
        app.Pass();
        var releases = await app.Store.ReleasesAsync(stop);
        var version = releases[^1].Version;
        var pods = app.Api.All<Pod>().Where(pod => !pod.IsFinished).Select(
            pod => pod.Metadata.Annotations![AppVersion.VersionAnnotation]);
        Assert.Equal(version.LongRunning.Select(version.VersionOf).Order(), pods.Order());
        var schedule = Assert.Single(app.Api.All(CronJob.Resource)).ToDocument().ToJsonString();
        Assert.Contains($"\"image\":\"{version.Image}\"", schedule);
        Assert.Contains(version.ConfigSecret!, schedule);
        var snapshots = app.Api.All(Secret.Resource).Select(one => one.Name).Except(["shop-env"]);
        Assert.Equal(releases.Select(one => one.Version.ConfigSecret).Distinct().Order(), snapshots.Order());
    }

    /// <param name="Migration">The image whose migration runs, or null for none.</param>
    private sealed record Case(Func<AppRig, Task> RunAsync, string State, string? Migration = null);
}
