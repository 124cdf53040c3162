using System.Text.Json;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Platform;
using ControlPlane.Replica;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class VersionLevelTests : IAsyncLifetime
{
    private static readonly FieldLevels Levels = new(JsonElement.Parse("""
        {
          "dev.controlplane.v1.Framework": {"": 4},
          "dev.controlplane.v1.QueueSpec": {"limit": 4},
          "dev.controlplane.v1.QueueStatus": {"share": 4}
        }
        """));

    // Supplies the switch, the floor and the clock of the plug-in that _api runs.
    private TestPipeline _cluster = null!;
    private TestPipeline _api = null!;
    private VersionLevelAdmission _plugin = null!;

    private LocalStore Store => (LocalStore)_cluster.Pipeline.Context.Store;

    public async ValueTask InitializeAsync()
    {
        _cluster = await TestPipeline.StartAsync();
        Store.VersionFloor = 3;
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
                $"{cause} needs version level 4, and the cluster's version floor is 3; upgrade all servers, then run"
                + $" `controlplane feature enable {ClusterFeature.VersionLevel4.Name}`",
                (await Assert.ThrowsAsync<ApiException>(write)).Message);
        }

        Store.VersionFloor = 4;
        foreach (var (_, write) in writes) await write();

        // Only possible with an external etcd. The stored object stays writable.
        Store.VersionFloor = 3;
        await _api.PatchAsync(queue.Key, "spec: {weight: 3}");
    }

    [Fact]
    public async Task Each_level_is_allowed_only_once_its_switch_is_on()
    {
        await _cluster.CreateAsync(Namespace.Resource, "kube-system", "spec: {}");
        await _cluster.CreateAsync(ConfigMap.Resource, ClusterFeature.Key.Name, "metadata: {namespace: kube-system}");
        foreach (var level in ClusterFeature.All.Where(feature => feature.IsVersionLevel))
        {
            Assert.Equal(level.Release.VersionLevel - 1, Store.AllowedLevel());
            await _cluster.PatchAsync(ClusterFeature.Key, $"data: {{{level.Name}: 'true'}}");
            Assert.Equal(level.Release.VersionLevel, Store.AllowedLevel());
        }
    }

    [Theory]
    [InlineData("ingress: 'true'", 3)]
    [InlineData("version-level-4: 'true'", 4)]
    [InlineData("version-level-4: 'true', version-level-5: 'false'", 4)]
    [InlineData("version-level-5: 'true'", 5)]
    [InlineData("version-level-4: 'false', version-level-5: 'true'", 5)]
    [InlineData("version-level-5: 'false', version-level-6: 'true'", 6)]
    [InlineData("version-level-6: 'false', version-level-7: 'true'", 7)]
    [InlineData("version-level-7: 'false', version-level-8: 'true'", 8)]
    [InlineData("version-level-4: 'true', version-level-99: 'true'", 4)]
    public async Task The_highest_known_switch_allows_its_level_and_the_lower_ones(string data, int allowed)
    {
        await _cluster.CreateAsync(Namespace.Resource, "kube-system", "spec: {}");
        var switches = await _cluster.CreateAsync(
            ConfigMap.Resource, ClusterFeature.Key.Name, $"metadata: {{namespace: kube-system}}, data: {{{data}}}");
        Assert.Equal(allowed, Store.AllowedLevel());
        Assert.Equal(allowed >= 4, ClusterFeature.VersionLevel4.IsEnabledIn(switches.As<ConfigMap>()));
    }

    [Fact]
    public void The_release_in_development_has_the_current_level_and_a_switch_for_it()
    {
        var newest = ClusterFeature.All.Last(feature => feature.IsVersionLevel).Release;
        Assert.Equal(VersionLevel.Current, newest.VersionLevel);
        Assert.StartsWith($"{newest.Name}.", Product.Version);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task After_the_switch_a_write_waits_briefly_for_the_floor(bool rises)
    {
        Assert.Equal(VersionLevel.AutomaticMax, Store.AllowedLevel());
        await _cluster.CreateAsync(Namespace.Resource, "kube-system", "spec: {}");
        await _cluster.CreateAsync(ConfigMap.Resource, ClusterFeature.Key.Name,
            "metadata: {namespace: kube-system}, data: {version-level-4: 'true'}");
        Assert.Equal(4, Store.AllowedLevel());

        // The pipeline would call the plug-in on another thread, possibly after the clock has advanced.
        var target = new AdmissionTarget(Framework.Resource, null, AdmissionOperation.Create);
        var request = new AdmissionRequest(target, Caller.Server, Store.Latest, []) { Object = [] };
        var write = _plugin.ValidateAsync(request, TestContext.Current.CancellationToken).AsTask();
        Assert.False(write.IsCompleted);
        if (rises) Store.VersionFloor = 4;
        _cluster.Time.Advance(TimeSpan.FromSeconds(2));

        if (rises) await write;
        else Assert.Contains("start all servers", (await Assert.ThrowsAsync<ApiException>(() => write)).Message);
    }
}
