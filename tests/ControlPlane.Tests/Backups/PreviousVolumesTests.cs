using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Volumes;
using ControlPlane.Cli.Installation;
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

    [Theory]
    [InlineData(9, "today monday tuesday", "monday today tuesday")]
    [InlineData(2, "today monday tuesday", "today tuesday")]
    [InlineData(1, "today monday tuesday", "today")]
    [InlineData(1, "lost monday", "monday")]
    [InlineData(2, "lost monday tuesday", "lost monday")]
    [InlineData(1, "today monday:undo", "monday")]
    [InlineData(1, "today monday:undo again tuesday", "again")]
    [InlineData(1, "today monday:undo again:redo monday2", "again")]
    public async Task Without_room_a_restore_drops_a_copy_in_between(int room, string replaced, string kept)
    {
        var claim = await ClaimAsync("a");
        var volumes = new PreviousVolumes(_api, Stop);
        _api.Reject = (_, key) => key.Resource == PersistentVolumeClaim.Resource && _api.Find(key) is null
            && Claims().Count > room ? ApiErrors.Forbidden(key.Resource, key.Name, "quota") : null;
        foreach (var step in replaced.Split().Select(text => text.Split(':')))
        {
            _time.Advance(TimeSpan.FromHours(1));
            var volume = await VolumeAsync(step[0], "a");
            var copied = _api.Find<PersistentVolumeClaim>("default", "a.previous")?.Spec.VolumeName;
            var undo = step is [_, var kind] ? RestoreUndo.Parse($"{kind} {copied}") : null;
            while (await volumes.KeepAsync(claim, volume, undo) == PreviousVolumes.Outcome.Waiting) RemoveDeleted();
        }

        var bound = _api.All<PersistentVolume>()
            .Where(volume => Claims().Exists(one => one.Metadata.Uid == volume.Spec.ClaimRef!.Uid));
        Assert.Equal(kept, string.Join(' ', bound.Select(volume => volume.Metadata.Name).Order()));
        var oldest = Claims().Find(one => one.Spec.VolumeName == "today");
        if (oldest is not null) Assert.Equal(_time.Start.AddHours(1), PreviousClaim.KeptSince(oldest));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_deleted_claim_without_a_safe_backup_is_kept_for_its_own_team(bool isSameTeam)
    {
        var copies = new LastCopies(_api, _time, Stop);
        var claim = await ClaimAsync("a");
        var key = (await VolumeAsync("only", "a")).ToKey();
        _api.Patch(key, Parse("""{"spec": {"persistentVolumeReclaimPolicy": "Delete"}}"""));
        await copies.ProtectAsync(claim, Volume());
        Assert.Equal("Retain", Volume().Spec.PersistentVolumeReclaimPolicy);
        Assert.Equal("Delete", LastCopies.PolicyOf(Volume()));

        _api.Delete(claim.ToKey());
        RemoveDeleted();
        _api.Patch(key, Parse("""{"status": {"phase": "Released"}}"""), "status");
        if (!isSameTeam) _api.Patch(key, Parse("""{"spec": {"claimRef": {"namespace": "ns"}}}"""));
        for (var round = 0; round < 3; round++) await copies.SweepAsync(Volume());
        Assert.Equal(isSameTeam ? ["a.deleted-20300101-000000"] : [], Claims().Select(one => one.Metadata.Name));
        Assert.All(Claims(), one => Assert.Equal(one.Metadata.Uid, Volume().Spec.ClaimRef!.Uid));

        _time.Advance(TimeSpan.FromHours(73));
        await copies.SweepAsync(Volume());
        Assert.Equal("Delete", Volume().Spec.PersistentVolumeReclaimPolicy);
        Assert.Equal(!isSameTeam, Volume().Metadata.IsBeingDeleted);

        PersistentVolume Volume() => _api.Find<PersistentVolume>(null, "only")!;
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
        var mark = name == "lost" ? LocalVolumeAnnotations.NodeLost : "other";
        var volume = await _api.CreateAsync<PersistentVolume>(null, Parse($$"""
            {"metadata": {"name": "{{name}}", "annotations": {"{{mark}}": "true"} },
             "spec": {"accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/a"},
             "capacity": {"storage": "1Gi"}, "claimRef": {"namespace": "default", "name": "{{claim}}"} } }
            """), Stop);
        await _api.MergePatchAsync(volume.ToKey(), Parse("""{"status": {"phase": "Bound"}}"""), Stop, "status");
        return volume;
    }

    private static JsonObject Parse(string json) => JsonNode.Parse(json)!.AsObject();
}
