using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Apps.Operations;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.Databases;

namespace ControlPlane.Tests.Apps;

/// <summary>Releases an app without pods, whose database the real controller runs.</summary>
public sealed class DatabaseReleaseTests
{
    private readonly DatabaseRig _rig = new(apiTime: TimeProvider.System);
    private readonly AppRig _app;

    public DatabaseReleaseTests() => _app = new(_rig.Api, _rig.Time, () =>
    {
        _rig.SettleAsync().GetAwaiter().GetResult();
        foreach (var deployment in _rig.Api.All<Deployment>())
        {
            var status = TestPipeline.Parse($"status: {{observedGeneration: {deployment.Metadata.Generation}}}");
            _rig.Api.Patch(deployment.ToKey(), status, "status");
        }
    });

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private AppStore Store => _app.Store;

    private DatabaseServerSpec Spec => _rig.Server!.Spec;

    [Theory]
    [InlineData("deploy")]
    [InlineData("config set")]
    [InlineData("config unset")]
    [InlineData("restart")]
    [InlineData("rollback")]
    public async Task Standbys_and_settings_of_the_object_outlast(string operation)
    {
        await DeployAsync("one", "size: 1Gi");
        await _app.SetAsync(("A", "1"));
        await PatchAsync("replicas: 3, memory: 512Mi, size: 2Gi, parameters: {max_connections: '200'}");
        var before = Workloads();
        Assert.Equal(3, before.Count);

        await (operation switch
        {
            "deploy" => (Task)DeployAsync("two", "size: 1Gi"),
            "config set" => _app.SetAsync(("LOG_LEVEL", "debug")),
            "config unset" => _app.SetAsync(("A", null)),
            "restart" => _app.RequestAsync(new() { Action = AppAction.Restart }),
            _ => _app.RollBackAsync(1),
        });

        Assert.Equal((3, "512Mi", "2Gi"), (Spec.Replicas, Spec.Memory, Spec.Size));
        Assert.Equal("200", Spec.Parameters!["max_connections"]);
        Assert.Equal(before, Workloads());
        Assert.Equal(3, _rig.Claims.Split(' ').Length);
        Assert.DoesNotContain("cannot shrink", $"{_app.Output}");
        Assert.Empty((await HostSurvival.ReadAsync(Store, Stop))!.Obstacles);
        _rig.AssertWritable();
    }

    [Fact]
    public async Task A_deploy_writes_the_entries_that_it_changes_beside_those_of_others()
    {
        await DeployAsync("one", "cpu: 0.5, extensions: [citext, hstore], parameters: {work_mem: 8MB, jit: 'off'}");
        await PatchAsync("memory: 512Mi, cpu: '2', extensions: [citext, hstore, ltree], parameters: {port_x.y: '1'}");

        await DeployAsync("two", "cpu: 500m, extensions: [citext, pg_trgm], parameters: {work_mem: 16MB}");

        Assert.Equal(("512Mi", "2"), (Spec.Memory, Spec.Cpu));
        Assert.Equal("citext pg_trgm ltree", string.Join(' ', Spec.Extensions));
        Assert.Equal(["port_x.y=1", "work_mem=16MB"], Spec.Parameters!.Select(one => $"{one.Key}={one.Value}").Order());
    }

    [Theory]
    [InlineData("", "512Mi")]
    [InlineData("memory: 2Gi", "2Gi")]
    public async Task The_deploy_after_a_failed_one_restores_what_that_has_replaced(string edit, string memory)
    {
        await DeployAsync("one", "size: 1Gi");
        await PatchAsync("memory: 512Mi");
        for (var attempt = 0; attempt < 2; attempt++) await FailAsync("two", "size: 1Gi, memory: 1024Mi, cpu: 0.5");
        Assert.NotNull(Spec.Cpu);
        await PatchAsync(edit);

        await DeployAsync("three", "size: 1Gi");

        Assert.Equal((memory, null), (Spec.Memory, Spec.Cpu));
    }

    [Fact]
    public async Task Only_a_deploy_undoes_the_conversion_of_an_interrupted_one()
    {
        await DeployAsync("one", "size: 1Gi");
        _rig.Patch($$"""metadata: {annotations: { {{DatabaseEdit.UndoAnnotation}}: '{"replicas":[null,"3"]}'} }""");
        await PatchAsync("replicas: 3");
        var before = Workloads();
        Assert.Equal(3, before.Count);

        await _app.SetAsync(("A", "1"));
        await _app.SetAsync(("A", "2"));
        Assert.Equal(before, Workloads());

        await DeployAsync("two", "size: 1Gi");
        Assert.Null(Spec.Replicas);
    }

    [Fact]
    public async Task A_released_setting_stays_until_the_file_drops_it()
    {
        await DeployAsync("one", "size: 1Gi");
        await DeployAsync("two", "size: 1Gi, memory: 1Gi");
        await _app.SetAsync(("A", "1"));
        Assert.Equal("1Gi", Spec.Memory);
        await DeployAsync("three", "size: 1Gi");
        Assert.Null(Spec.Memory);
    }

    [Fact]
    public async Task An_edit_that_has_failed_stays_and_does_not_stop_a_release()
    {
        await DeployAsync("one", "size: 1Gi");
        await PatchAsync("replicas: 3, superuser: true");
        Assert.NotNull(_rig.Status.SettingsFailure);

        await DeployAsync("two", "size: 1Gi");

        Assert.Equal(3, Spec.Replicas);
        Assert.Contains("correct them: kubectl edit databaseserver shop-postgres -n ns", $"{_app.Output}");
    }

    [Fact]
    public async Task A_rotation_releases_the_last_good_version_although_the_leader_stops_after_every_write()
    {
        await DeployAsync("one", "size: 1Gi");
        var before = (await Store.ConfigAsync(null, Stop)).Text("DATABASE_URL");
        await FailAsync("two", "size: 1Gi");
        var seen = new HashSet<(ResourceKey, string?, bool)>();
        _app.Controller.AfterWrite = key =>
        {
            if (seen.Add((key, _app.Status.Operation?.Stage, _rig.Api.Find(key) is null))) throw new IOException();
        };

        await PatchAsync($"request: {{action: Rotate, token: {_rig.Status.RequestToken}}}");
        _app.Settle();
        _app.Settle();

        var current = await Store.CurrentAsync(Stop);
        var url = (await Store.ConfigAsync(current.Version.ConfigSecret, Stop)).Text("DATABASE_URL");
        Assert.Equal((2, "one"), (current.Number, current.Version.Image));
        Assert.NotEqual(before, url);
        Assert.Equal(url, (await Store.ConfigAsync(null, Stop)).Text("DATABASE_URL"));
    }

    [Fact]
    public async Task An_App_that_is_applied_again_keeps_the_standbys_that_a_person_has_added()
    {
        await DeployAsync("one", "replicas: 1, memory: 512Mi");
        await PatchAsync("replicas: 3");
        _rig.Api.Delete(AppRig.Key);
        _app.Settle();

        await DeployAsync("one", "replicas: 1, memory: 1Gi");

        Assert.Equal((3, "1Gi"), (Spec.Replicas, Spec.Memory));
    }

    [Fact]
    public async Task A_rotation_is_released_although_a_deploy_comes_first_and_fails()
    {
        await DeployAsync("one", "size: 1Gi");
        await PatchAsync($"request: {{action: Rotate, token: {_rig.Status.RequestToken}}}");
        await FailAsync("two", "size: 1Gi");
        Assert.Equal(1, _app.Status.Release);

        _rig.Time.Advance(TimeSpan.FromMinutes(5));
        _app.Settle();

        Assert.Equal("Rotate the password of postgres", (await Store.CurrentAsync(Stop)).Description);
    }

    [Fact]
    public async Task An_existing_variable_stops_the_deploy()
    {
        await _app.SetAsync(("DATABASE_URL", "x"));
        var error = await Assert.ThrowsAsync<UserException>(() => DeployAsync("one", "size: 1Gi"));
        Assert.Contains("has another DATABASE_URL", error.Message);
        await DeployAsync("one", "variable: NEW_URL");
    }

    [Theory]
    [InlineData("shop-postgres", "size: 1Gi", "a manifest has the settings")]
    [InlineData("orders-postgres", "server: orders-postgres", "add {app: shop} to its spec.clients")]
    [InlineData("orders-postgres", "server: other-postgres", "has no databaseserver/other-postgres")]
    public async Task A_deploy_does_not_take_the_database_of_a_manifest(string name, string entry, string message)
    {
        _rig.Api.Create(DatabaseServer.Resource,
            TestPipeline.Parse($"metadata: {{name: {name}}}, spec: {{engine: postgres, version: 17}}"));
        var error = await Assert.ThrowsAsync<UserException>(() => DeployAsync("one", entry));
        Assert.Contains(message, error.Message);
    }

    [Fact]
    public async Task A_promotion_brings_what_the_code_needs_and_leaves_capacity_alone()
    {
        await DeployAsync("one", "memory: 1Gi, extensions: [citext], parameters: {work_mem: 8MB}");
        await PatchAsync("cpu: '2'");
        var source = VersionOf("two", "memory: 256Mi, extensions: [pg_stat_statements], extra: [cache], "
            + "parameters: {work_mem: 1MB, pg_stat_statements.max: 100}");
        var current = (await Store.CurrentAsync(Stop)).Version;
        var config = await Store.ConfigAsync(null, Stop);

        var promoted = DatabaseCarryOver.ForPromotion(source, source, current, config, TerminalWriter.Null);
        await _app.DeployAsync(promoted);

        Assert.Equal(("1Gi", "2", "8MB"), (Spec.Memory, Spec.Cpu, Spec.Parameters!["work_mem"]));
        Assert.Equal("citext pg_stat_statements", string.Join(' ', Spec.Extensions));
        Assert.Equal("100", Spec.Parameters["pg_stat_statements.max"]);
        Assert.Contains("CACHE_DATABASE_URL", (await Store.ConfigAsync(null, Stop)).Select(pair => pair.Key));
    }

    [Fact]
    public async Task A_release_is_found_by_its_number()
    {
        await DeployAsync("one", "size: 1Gi");
        await DeployAsync("two", "size: 1Gi");
        Assert.Equal("one", (await Store.ReleaseAsync(1, Stop)).Version.Image);
        Assert.Equal("two", (await Store.ReleaseAsync(null, Stop)).Version.Image);
        var error = await Assert.ThrowsAsync<UserException>(() => Store.ReleaseAsync(3, Stop));
        Assert.Contains("shop has no release v3", error.Message);
    }

    private static AppVersion VersionOf(string image, string fields)
    {
        var entry = TestPipeline.Parse($"version: 17, superuser: false, backup: false, {fields}");
        var settings = new JsonObject { ["databases"] = new JsonObject { ["postgres"] = entry } };
        settings["processes"] = TestPipeline.Parse("worker: {replicas: 0}");
        var processes = new Dictionary<string, string> { ["worker"] = "work" };
        return new("shop", "ns", image, processes, 8080) { Settings = new(settings) };
    }

    private Task<AppOperation> DeployAsync(string image, string fields) => _app.DeployAsync(VersionOf(image, fields));

    // It fails after its database has changed.
    private async Task FailAsync(string image, string fields)
    {
        _app.Controller.Reject = (_, key) => key.Name == "shop.v2" && _app.Status.Operation?.Stage != AppStage.Checking
            ? ApiErrors.Forbidden(key.Resource, key.Name, "rejected") : null;
        await Assert.ThrowsAsync<UserException>(() => DeployAsync(image, fields));
        _app.Controller.Reject = (_, _) => null;
    }

    private Task PatchAsync(string fields)
    {
        _rig.Patch($"spec: {{{fields}}}");
        return _rig.SettleAsync();
    }

    private List<string> Workloads() =>
        [.. _rig.Api.All(StatefulSet.Resource).Select(set => Fields.Show(set.ToDocument()["spec"]))];
}
