using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Backups.Volumes;
using ControlPlane.Cli.Installation;
using ControlPlane.Controllers.PersistentVolumes;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Backups;

public sealed class PreviousVolumesTests
{
    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero));
    private readonly TestApi _api;

    public PreviousVolumesTests() => _api = new(_time);

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_replaced_volume_never_displaces_a_claim_of_a_user()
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
    public async Task A_second_restore_releases_the_volume_of_the_first_to_its_agent()
    {
        var claim = await ClaimAsync("a");
        var volumes = new PreviousVolumes(_api, Stop);
        await volumes.KeepAsync(claim, await VolumeAsync("first", "a"));
        var second = await VolumeAsync("second", "a");
        while (await volumes.KeepAsync(claim, second) == PreviousVolumes.Outcome.Waiting) RemoveDeleted();
        Assert.Equal([null, "second"], Claims().Select(one => one.Spec.VolumeName));
    }

    [Theory]
    [InlineData("Bound")]
    [InlineData("Released")]
    public async Task A_last_copy_of_the_previous_release_goes_to_its_agent_with_its_team(string phase)
    {
        var key = (await VolumeAsync("only", "a")).ToKey();
        _api.Patch(key, Parse("""{"metadata": {"annotations": {"controlplane.dev/last-copy": "team 2030"}}}"""));
        _api.Patch(key, Parse($$"""{"status": {"phase": "{{phase}}"} }"""), "status");
        await VolumeMarks.MigrateLastCopiesAsync(_api, Stop);

        var volume = _api.Find<PersistentVolume>(null, "only")!;
        Assert.Equal("Delete", volume.Spec.PersistentVolumeReclaimPolicy);
        Assert.Equal("team", volume.Metadata.Annotations![LocalVolumeAnnotations.NamespaceUid]);
        Assert.Equal(phase == "Released", volume.Metadata.IsBeingDeleted);
    }

    [Theory]
    [InlineData("a", null)]
    [InlineData("a.build-cache", "true")]
    public async Task A_volume_is_marked_only_by_the_claim_that_it_is_bound_to(string name, string? isDisposable)
    {
        var claim = await ClaimAsync(name);
        var team = _api.Find<Namespace>(null, "default")!;
        var volume = _api.Create(PersistentVolume.Resource, VolumeDocument.OfDirectory(claim, new(), "n"))
            .As<PersistentVolume>();
        Assert.Null(VolumeMarks.PatchFor(volume, await ClaimAsync("other"), team));

        _api.Patch(volume.ToKey(), VolumeMarks.PatchFor(volume, claim, team)!);
        volume = _api.Find<PersistentVolume>(null, volume.Metadata.Name)!;
        Assert.Equal(team.Metadata.Uid, volume.Metadata.Annotations![LocalVolumeAnnotations.NamespaceUid]);
        Assert.Equal(isDisposable, volume.Metadata.Annotations.GetValueOrDefault(LocalVolumeAnnotations.Disposable));
        Assert.Null(VolumeMarks.PatchFor(volume, claim, team));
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

    private List<PersistentVolumeClaim> Claims() => [.. _api.All<PersistentVolumeClaim>()];

    private void RemoveDeleted()
    {
        foreach (var claim in Claims().Where(claim => claim.Metadata.IsBeingDeleted))
        {
            _api.Patch(claim.ToKey(), Parse("""{"metadata": {"finalizers": null}}"""));
        }
    }

    private Task<PersistentVolumeClaim> ClaimAsync(string name) =>
        _api.CreateAsync<PersistentVolumeClaim>("default", Parse($$"""
            {"metadata": {"name": "{{name}}"},
             "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"} } } }
            """), Stop);

    private async Task<PersistentVolume> VolumeAsync(string name, string claim)
    {
        var volume = await _api.CreateAsync<PersistentVolume>(null, Parse($$"""
            {"metadata": {"name": "{{name}}"},
             "spec": {"accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/a"},
             "capacity": {"storage": "1Gi"}, "claimRef": {"namespace": "default", "name": "{{claim}}"} } }
            """), Stop);
        await _api.MergePatchAsync(volume.ToKey(), Parse("""{"status": {"phase": "Bound"}}"""), Stop, "status");
        return volume;
    }

    private static JsonObject Parse(string json) => JsonNode.Parse(json)!.AsObject();
}
