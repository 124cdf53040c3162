using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Operations;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Rollouts;
using ControlPlane.Apps.Versions;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.Databases;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Apps;

/// <summary>Releases an app without processes, whose database the real controller runs.</summary>
public sealed class DatabaseReleaseTests
{
    private readonly DatabaseRig _rig = new(apiTime: TimeProvider.System);
    private readonly StringWriter _output = new();
    private readonly FaultInjectingClient _client;

    public DatabaseReleaseTests() => _client = new(_rig.Api)
    {
        AfterWrite = key =>
        {
            if (key.Resource == DatabaseServer.Resource) _rig.SettleAsync().GetAwaiter().GetResult();
        },
    };

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private AppStore Store => new(_client, "ns", "shop");

    private DatabaseServerSpec Spec => _rig.Server!.Spec;

    private AppReleaser Releaser
    {
        get
        {
            var writer = new TerminalWriter(_output);
            return new(new ReleaseContext(Store, null!, "dana", writer, writer, TimeSpan.FromSeconds(20)));
        }
    }

    [Theory]
    [InlineData("deploy")]
    [InlineData("config set")]
    [InlineData("config unset")]
    [InlineData("restart")]
    [InlineData("rollback")]
    public async Task Standbys_and_settings_of_the_object_outlast(string operation)
    {
        await DeployAsync("one", "size: 1Gi");
        await AppChanges.ConfigureAsync(Releaser, [("A", "1")], Stop);
        await PatchAsync("replicas: 3, memory: 512Mi, size: 2Gi, parameters: {max_connections: '200'}");
        var before = Workloads();
        Assert.Equal(3, before.Count);

        await (operation switch
        {
            "deploy" => DeployAsync("two", "size: 1Gi"),
            "config set" => AppChanges.ConfigureAsync(Releaser, [("LOG_LEVEL", "debug")], Stop),
            "config unset" => AppChanges.ConfigureAsync(Releaser, [("A", null)], Stop),
            "restart" => Releaser.RestartAsync([], Stop),
            _ => Releaser.RollBackAsync(1, Stop),
        });

        Assert.Equal((3, "512Mi", "2Gi"), (Spec.Replicas, Spec.Memory, Spec.Size));
        Assert.Equal("200", Spec.Parameters!["max_connections"]);
        Assert.Equal(before, Workloads());
        Assert.Equal(3, _rig.Claims.Split(' ').Length);
        Assert.DoesNotContain("cannot shrink", _output.ToString());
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
    public async Task The_release_after_a_failed_one_restores_what_that_has_replaced(string edit, string memory)
    {
        await DeployAsync("one", "size: 1Gi");
        await PatchAsync("memory: 512Mi");
        _client.Reject = (_, key) =>
            key.Name == "shop.v2" ? ApiErrors.Forbidden(key.Resource, key.Name, "rejected") : null;
        for (var attempt = 0; attempt < 2; attempt++)
        {
            await Assert.ThrowsAsync<UserException>(() => DeployAsync("two", "size: 1Gi, memory: 1024Mi, cpu: 0.5"));
        }

        Assert.NotNull(Spec.Cpu);
        _client.Reject = (_, _) => null;
        await PatchAsync(edit);

        await AppChanges.ConfigureAsync(Releaser, [("A", "1")], Stop);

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

        await AppChanges.ConfigureAsync(Releaser, [("A", "1")], Stop);
        await AppChanges.ConfigureAsync(Releaser, [("A", "2")], Stop);
        Assert.Equal(before, Workloads());

        await DeployAsync("two", "size: 1Gi");
        Assert.Null(Spec.Replicas);
    }

    [Fact]
    public async Task A_released_setting_stays_until_the_file_drops_it()
    {
        await DeployAsync("one", "size: 1Gi");
        await DeployAsync("two", "size: 1Gi, memory: 1Gi");
        await AppChanges.ConfigureAsync(Releaser, [("A", "1")], Stop);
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

        await AppChanges.ConfigureAsync(Releaser, [("A", "1")], Stop);

        Assert.Equal(3, Spec.Replicas);
        Assert.Contains("correct them: kubectl edit databaseserver shop-postgres -n ns", _output.ToString());
    }

    [Fact]
    public async Task A_role_that_may_not_update_the_object_changes_no_database()
    {
        await DeployAsync("one", "size: 1Gi");
        await PatchAsync("replicas: 3");
        var before = Workloads();
        _client.Reject = (_, key) =>
            key.Resource == DatabaseServer.Resource ? ApiErrors.Forbidden(key.Resource, key.Name, "no") : null;

        await DeployAsync("two", "size: 1Gi");
        var error = await Assert.ThrowsAsync<UserException>(() => DeployAsync("three", "size: 1Gi, memory: 1Gi"));

        Assert.Contains("needs the permission to update databaseserver/shop-postgres", error.Message);
        Assert.Equal(before, Workloads());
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
        await Releaser.ReleaseAsync(() => Task.FromResult(new ReleaseRequest(promoted, config, "")), Stop);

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
        return new("shop", "ns", image, new Dictionary<string, string>(), 8080) { Settings = new(settings) };
    }

    private Task DeployAsync(string image, string fields) => Releaser.ReleaseAsync(
        async () => new ReleaseRequest(VersionOf(image, fields), await Store.ConfigAsync(null, Stop), ""), Stop);

    private Task PatchAsync(string fields)
    {
        _rig.Patch($"spec: {{{fields}}}");
        return _rig.SettleAsync();
    }

    private List<string> Workloads() =>
        [.. _rig.Api.All(StatefulSet.Resource).Select(set => Fields.Show(set.ToDocument()["spec"]))];
}
