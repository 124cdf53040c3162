using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Client;
using ControlPlane.Commands.Installation;
using ControlPlane.Server.Volumes;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Backups;

public sealed class PreviousVolumesTests
{
    private readonly TestApi _api = new();

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_replaced_volume_displaces_only_that_of_an_earlier_restore()
    {
        var volumes = new PreviousVolumes(_api, Stop);
        var claim = await ClaimAsync("a");
        var first = await VolumeAsync("first", "a");
        var second = await VolumeAsync("second", "a");
        Assert.Equal(PreviousVolumes.Outcome.Kept, await volumes.KeepAsync(claim, first));
        Assert.Equal(PreviousVolumes.Outcome.Kept, await volumes.KeepAsync(claim, first));
        Assert.Equal("a.previous", (await _api.GetAsync<PersistentVolume>(null, "first", Stop)).Spec.ClaimRef!.Name);
        Assert.Equal(PreviousVolumes.Outcome.Waiting, await volumes.KeepAsync(claim, second));

        await ClaimAsync("b.previous");
        Assert.Equal(PreviousVolumes.Outcome.Rejected, await volumes.KeepAsync(await ClaimAsync("b"), second));
        Assert.False(_api.Find<PersistentVolumeClaim>("default", "b.previous")!.Metadata.IsBeingDeleted);
    }

    [Fact]
    public async Task Replaced_data_expires_only_after_three_days_and_once_the_new_data_is_served()
    {
        var previous = await ClaimAsync("a.previous");
        var created = previous.Metadata.CreationTimestamp;
        Assert.False(PreviousVolumes.IsExpired(previous, [], created.AddHours(71)));
        Assert.False(PreviousVolumes.IsExpired(previous, [new Pod()], created.AddHours(73)));
        Assert.True(PreviousVolumes.IsExpired(previous, [], created.AddHours(73)));
    }

    [Fact]
    public async Task Uninstall_finds_the_claim_of_a_workload_that_has_no_pod()
    {
        await VolumeAsync("one", "data-db-0");
        await VolumeAsync("two", "unused");
        await VolumeAsync("elsewhere", "data-db-1");
        await _api.CreateAsync<StatefulSet>("default", Parse("""
            {"metadata": {"name": "db"}, "spec": {"replicas": 0, "selector": {"matchLabels": {"a": "b"}},
             "template": {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}},
             "volumeClaimTemplates": [{"metadata": {"name": "data"},
               "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}]}}
            """), Stop);
        var found = await ClaimGuard.FindAsync(_api, new HashSet<string> { "one", "two", "orphan" }, Stop);
        Assert.Equal([("default/data-db-0", true), ("default/unused", false)],
            found.Select(one => (one.Claim, one.Use != null)));
    }

    private Task<PersistentVolumeClaim> ClaimAsync(string name) =>
        _api.CreateAsync<PersistentVolumeClaim>("default", Parse($$"""
            {"metadata": {"name": "{{name}}"},
             "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"} } } }
            """), Stop);

    private async Task<PersistentVolume> VolumeAsync(string name, string claim)
    {
        var volume = await _api.CreateAsync<PersistentVolume>(null, Parse($$"""
            {"metadata": {"name": "{{name}}"}, "spec": {"accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/a"},
             "capacity": {"storage": "1Gi"}, "claimRef": {"namespace": "default", "name": "{{claim}}"} } }
            """), Stop);
        await _api.MergePatchAsync(volume.ToKey(), Parse("""{"status": {"phase": "Bound"}}"""), Stop, "status");
        return volume;
    }

    private static JsonObject Parse(string json) => JsonNode.Parse(json)!.AsObject();
}
