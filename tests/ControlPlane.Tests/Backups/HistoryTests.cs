using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;
using ControlPlane.Backups.Volumes;
using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Backups;

/// <summary>Finds sources among files whose objects do not exist.</summary>
public sealed class HistoryTests : IDisposable
{
    private const string Own = "0000000000000001", Ancestor = "0000000000000002", Copy = "0000000000000003";
    private const string Old = "shop.postgres-15", New = "shop.postgres-17", Deleted = "ns.deleted";

    private static readonly DateTimeOffset Start = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly Scratch _scratch = new();
    private readonly FakeTimeProvider _time = new(Start.AddDays(1));
    private readonly TestApi _api = new();
    private readonly BackupOwner _owner = new(Own, [Ancestor]);

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private VolumeBackupSettings Settings => new(new BackupLocation(_scratch.DirectoryPath), [], Retention.OfVolumes);

    private Namespace Team => _api.Find<Namespace>(null, "ns")!;

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public async Task Latest_rejects_a_young_successor_but_not_a_rebuilt_member()
    {
        var first = Store(Old, hour: 0, "first", chain: "a");
        var rebuilt = Store(Old, hour: 2, "rebuilt", chain: "a");
        Assert.Equal(rebuilt, await FindAsync($"{Old}.at-latest"));
        var id = Assert.Single(await HistoriesAsync()).Id;

        var empty = Store(Old, hour: 4, "recreated", chain: "b");
        Assert.Matches($"was recreated.*to 2030-01-01 03:00:00Z of {Old} .--history {id}",
            await ErrorOfAsync($"{Old}.at-latest"));
        Assert.Equal(rebuilt, await FindAsync($"{Old}.at-latest.{id}"));
        Assert.Equal(first, await FindAsync(new RecoveryTarget(Old, Start.AddMinutes(30)).BackupName));
        _time.Advance(TimeSpan.FromDays(7));
        Assert.Equal(empty, await FindAsync($"{Old}.at-latest"));
    }

    [Fact]
    public async Task A_successor_is_not_ambiguous_once_it_has_a_backup_of_restored_data()
    {
        Store(Old, hour: 0, "first", chain: "a");
        var successor = Store(Old, hour: 4, "recreated", chain: "b");
        var histories = await HistoriesAsync();
        Assert.Throws<VolumeCopyException>(() => Choose(restoredHour: 5));
        Assert.EndsWith(Choose(restoredHour: 3).Backup.Text, successor);

        RestorePoint Choose(int restoredHour)
        {
            var restoredAt = Start.AddHours(restoredHour);
            var live = new LiveClaim("recreated", Start.AddHours(2), null) { RestoredAt = restoredAt };
            return new HistoryChoice(histories, live, _time.GetUtcNow()).Choose(new(Old, null));
        }
    }

    [Fact]
    public async Task Latest_rejects_a_version_that_has_no_longer_the_latest_data()
    {
        Store(Old, hour: 0, "old", chain: "a");
        var upgraded = Store(New, hour: 2, "new", chain: "b");
        Assert.Matches($"another major version.*of {New}", await ErrorOfAsync($"{Old}.at-latest"));
        Assert.Equal(upgraded, await FindAsync($"{New}.at-latest"));
        var history = (await HistoriesAsync()).Single(one => one.Claim == New);
        Assert.Equal("example/postgres", await new BackupCatalog(Settings, _owner, Stop).ReadImageAsync(history));

        var undone = Store(Old, hour: 4, "old", chain: "a");
        Assert.Equal(undone, await FindAsync($"{Old}.at-latest"));
        Assert.Contains("another major version", await ErrorOfAsync($"{New}.at-latest"));
    }

    [Fact]
    public async Task A_new_team_reads_a_deleted_namespace_only_after_a_grant_to_its_UID()
    {
        var lost = Store(Old, hour: 0, "lost", chain: "a", directory: Deleted);
        var catalog = new BackupCatalog(Settings, _owner, Stop);
        var id = Assert.Single(await catalog.ReadAsync([Deleted], null)).Id;
        Store(Old, hour: 2, "empty", chain: "b");
        var error = await ErrorOfAsync($"{Old}.at-latest");
        Assert.Contains("backup grant", error);
        Assert.DoesNotContain(id, error);
        Assert.DoesNotContain("00:00:01", error + await ErrorOfAsync($"{Old}.at-20300101-003000-000000"));
        Assert.Contains("has no history", await ErrorOfAsync($"{Old}.at-latest.{id}"));
        Assert.Single(await HistoriesAsync());

        _api.Create(Namespace.Resource, TestPipeline.Parse("metadata: {name: kube-system}"));
        var grants = TestPipeline.Parse("metadata: {name: controlplane-backup-grants, namespace: kube-system}");
        grants["data"] = new JsonObject { ["another-uid"] = Deleted };
        _api.Create(ConfigMap.Resource, grants);
        Assert.Single(await HistoriesAsync());
        grants["data"] = new JsonObject { [Team.Metadata.Uid] = $"{Deleted} ../.." };
        await Assert.ThrowsAsync<ApiException>(() => _api.For(new("joe", []))
            .MergePatchAsync(BackupCatalog.GrantsKey, grants, Stop));
        _api.Patch(BackupCatalog.GrantsKey, grants);
        Assert.Equal(2, (await HistoriesAsync()).Count);
        Assert.Equal(lost, await FindAsync($"{Old}.at-latest.{id}"));
        Assert.Contains("was recreated", await ErrorOfAsync($"{Old}.at-latest"));
    }

    [Fact]
    public async Task Latest_skips_the_files_of_a_restored_copy_which_only_their_history_selects()
    {
        var inherited = Store(Old, hour: 0, "same", chain: "a", owner: Ancestor);
        var ofCopy = Store(Old, hour: 2, "same", chain: "a", owner: Copy);
        Store(Old, hour: 0, "namesake", chain: "c", owner: Copy, directory: Deleted);
        Assert.Equal(inherited, await FindAsync($"{Old}.at-latest"));
        var id = (await HistoriesAsync()).Single(one => one.Describe().IsOfOtherCluster).Id;
        Assert.Equal(ofCopy, await FindAsync($"{Old}.at-latest.{id}"));
    }

    [Theory]
    [InlineData("20300101T000000.000Z.tar.gz.age")]
    [InlineData("20300101T000000.000Z-0a1b2c3d.tar.gz.age")]
    [InlineData("20300101T000000.000Z_uid.tar.gz.age")]
    [InlineData($"20300101T000000.000Z-{Ancestor}_uid.tar.gz.age")]
    public async Task The_backups_of_each_release_are_found(string name)
    {
        var file = ClaimBackups.PrefixOf(Team, "uploads") + name;
        Write(file, "");
        Assert.Equal(file, await FindAsync("uploads.at-latest"));
        Assert.Equal(file, await FindAsync("uploads.at-20300101-000001-000000"));
        Assert.Contains("no backup precedes", await ErrorOfAsync("uploads.at-20200101-000000-000000"));
    }

    [Fact]
    public async Task A_source_is_not_read_from_a_later_namespace_with_its_name()
    {
        Store(Old, hour: 0, "theirs", chain: "a");
        var error = await Assert.ThrowsAsync<VolumeCopyException>(() => FindAsync($"{Old}.at-latest", "earlier-uid"));
        Assert.Contains("was recreated since the source was set", error.Message);
        Assert.NotNull(await FindAsync($"{Old}.at-latest", Team.Metadata.Uid));
    }

    private async Task<List<StoredHistory>> HistoriesAsync()
    {
        var catalog = new BackupCatalog(Settings, _owner, Stop);
        return await catalog.ReadAsync(await BackupCatalog.DirectoriesOfAsync(_api, Team, Stop), null);
    }

    private async Task<string?> FindAsync(string backup, string? pinnedUid = null)
    {
        var document = TestPipeline.Parse($"metadata: {{generateName: r-}}, spec: {{claim: a, backup: {backup}}}");
        document["metadata"]!["annotations"] = pinnedUid is null ? []
            : new JsonObject { [RecoveryTarget.NamespaceUidAnnotation] = pinnedUid };
        var item = _api.Create(VolumeRestore.Resource, document);
        var source = new RestoreSource(new VolumeOperation(item, _api, _time, Stop), Settings, _owner);
        return (await source.FindAsync(item.As<VolumeRestore>())).File;
    }

    private async Task<string> ErrorOfAsync(string backup) =>
        (await Assert.ThrowsAsync<VolumeCopyException>(() => FindAsync(backup))).Message;

    // A base backup, and the WAL of the next hour.
    private string Store(string claim, int hour, string uid, string chain, string owner = Own, string? directory = null)
    {
        directory ??= ClaimBackups.DirectoryOf(Team);
        var file = ClaimBackups.PrefixOf(directory, claim) + BackupName.OfVolume(Start.AddHours(hour), owner, uid).Text;
        var marker = new WalFile(Start.AddHours(hour), owner, WalFile.HashOf(claim), chain, hour, null);
        var batch = marker with { Time = Start.AddHours(hour + 1), Last = hour + 1 };
        var archive = ClaimBackups.PrefixOf(directory, WalFile.DirectoryName);
        Write(file, "");
        Write(archive + marker.Name, $"{file}\nimage: example/postgres\n");
        Write(archive + batch.Name, "");
        return file;
    }

    private void Write(string file, string content)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_scratch[file])!);
        File.WriteAllText(_scratch[file], content);
    }
}
