using System.Text.Json;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Server.Migrations;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class VersionLevelTests : IAsyncLifetime
{
    private static readonly FieldLevels Levels = new(JsonElement.Parse("""
        {
          "dev.controlplane.v1.Framework": {"": 9},
          "dev.controlplane.v1.QueueSpec": {"limit": 9},
          "dev.controlplane.v1.QueueStatus": {"share": 9}
        }
        """));

    // Supplies the allowed level, the floor and the clock of the plug-in that _api runs.
    private TestPipeline _cluster = null!;
    private TestPipeline _api = null!;
    private VersionLevelAdmission _plugin = null!;

    private LocalStore Store => (LocalStore)_cluster.Pipeline.Context.Store;

    public async ValueTask InitializeAsync()
    {
        _cluster = await TestPipeline.StartAsync();
        Store.VersionFloor = 8;
        _plugin = new(_cluster.Pipeline.Context.Versions, _cluster.Time, Levels.Of);
        _api = await TestPipeline.StartAsync(_plugin);
    }

    public async ValueTask DisposeAsync()
    {
        await _api.DisposeAsync();
        await _cluster.DisposeAsync();
    }

    [Fact]
    public async Task A_kind_or_field_is_rejected_until_the_floor_has_reached_its_level()
    {
        var queue = await _api.CreateAsync(Queue.Resource, "q", "spec: {weight: 2}");
        (string Cause, Func<Task> Write)[] writes =
        [
            ("Framework", () => _api.CreateAsync(Framework.Resource, "f", "spec: {resources: {cpu: 1}}")),
            ("spec.limit", () => _api.PatchAsync(queue.Key, "spec: {limit: {cpu: 1}}")),
            ("status.share", () => _api.PatchAsync(queue.Key, "status: {share: a}", subresource: "status")),
        ];
        foreach (var (cause, write) in writes)
        {
            Assert.EndsWith(
                $"{cause} needs version level 9, and the cluster's version floor is 8; finish the upgrade; "
                + "`controlplane status` names what it waits for",
                (await Assert.ThrowsAsync<ApiException>(write)).Message);
        }

        Store.VersionFloor = 9;
        foreach (var (_, write) in writes) await write();

        // As on a server that replays its log. The stored object stays writable.
        Store.VersionFloor = 8;
        await _api.PatchAsync(queue.Key, "spec: {weight: 3}");
    }

    [Theory]
    [InlineData("ingress: 'true'", VersionLevel.Previous)]
    [InlineData("version-level: 'many'", VersionLevel.Previous)]
    [InlineData("version-level: '9'", 9)]
    public async Task The_floor_may_rise_to_the_previous_level_or_to_the_one_that_is_recorded(string data, int allowed)
    {
        await _cluster.CreateAsync(Namespace.Resource, "kube-system", "spec: {}");
        await _cluster.CreateAsync(
            ConfigMap.Resource, ClusterFeature.Key.Name, $"metadata: {{namespace: kube-system}}, data: {{{data}}}");
        Assert.Equal(allowed, Store.AllowedLevel());
    }

    [Fact]
    public void Each_release_has_its_own_level_and_runs_beside_the_one_before()
    {
        Assert.Equal(VersionLevel.Current, ReleaseVersions.Current.Minor + 1);
        Assert.Equal(VersionLevel.Previous, ReleaseVersions.Previous.Minor + 1);
    }

    [Fact]
    public void Only_the_gate_and_the_upgrade_compare_with_a_level()
    {
        string[] allowed =
        [
            "src/ControlPlane.Replica/", "src/ControlPlane.Server/Migrations/", "src/ControlPlane.Cli/Setup/Upgrade",
            "src/ControlPlane.ApiServer/Admission/VersionLevelAdmission.cs",
            "src/ControlPlane.ApiServer/Admission/AppUpgradeAdmission.cs",
        ];
        var comparing = Repository.Files("src", ".cs").Where(path => Regex.IsMatch(
            Repository.Read(path), @"(VersionFloor|[vV]ersions\.Floor|VersionLevel)(\(\))?:? [<>]"));
        Assert.All(comparing, path => Assert.Contains(allowed, path.Contains));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Once_the_level_is_recorded_a_write_waits_briefly_for_the_floor(bool rises)
    {
        Assert.Equal(VersionLevel.Previous, Store.AllowedLevel());
        await _cluster.CreateAsync(Namespace.Resource, "kube-system", "spec: {}");
        await _cluster.CreateAsync(ConfigMap.Resource, ClusterFeature.Key.Name,
            "metadata: {namespace: kube-system}, data: {version-level: '9'}");
        Assert.Equal(9, Store.AllowedLevel());

        // The pipeline would call the plug-in on another thread, possibly after the clock has advanced.
        var target = new AdmissionTarget(Framework.Resource, null, AdmissionOperation.Create);
        var request = new AdmissionRequest(target, Caller.Server, Store.Latest, []) { Object = [] };
        var write = _plugin.ValidateAsync(request, TestContext.Current.CancellationToken).AsTask();
        Assert.False(write.IsCompleted);
        if (rises) Store.VersionFloor = 9;
        _cluster.Time.Advance(TimeSpan.FromSeconds(2));

        if (rises) await write;
        else Assert.Contains("start all servers", (await Assert.ThrowsAsync<ApiException>(() => write)).Message);
    }
}
