using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;
using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Backups;

public sealed class BackupDirectoriesTests : IDisposable
{
    private readonly Scratch _scratch = new();
    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero));
    private readonly TestApi _api = new();
    private readonly BackupOwnerRecord _owners = new(() => "store");

    public BackupDirectoriesTests() =>
        _api.Create(Namespace.Resource, TestPipeline.Parse("metadata: {name: kube-system}"));

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private BackupLocation Location => new(_scratch["backups"]);

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public void Two_paths_share_a_file_system_only_if_they_are_on_one()
    {
        Assert.True(Inodes.AreShared(_scratch.DirectoryPath, Directory.CreateDirectory(_scratch["a"]).FullName));
        Assert.False(Inodes.AreShared(_scratch.DirectoryPath, "/proc"));
    }

    [Fact]
    public async Task Each_server_notices_a_missing_mount_and_the_leader_records_each_change()
    {
        var leader = NewServer();
        var follower = NewServer();
        Assert.Equal(default, await UpdateAsync(leader));
        await follower.ObserveAsync([Location], Stop);
        var checksum = Assert.NotNull(follower.Checksum);

        Directory.Move(_scratch["backups"], _scratch["mount"]);
        await follower.ObserveAsync([Location], Stop);
        Assert.Equal([DirectoryFault.Mount], follower.Faults);
        Assert.Equal(new(DirectoryFault.Mount, _time.Start.AddMinutes(2)), await UpdateAsync(leader));
        Assert.Equal(new(DirectoryFault.Mount, _time.Start.AddMinutes(2)), await UpdateAsync(leader));

        // An administrator accepts another directory.
        Directory.CreateDirectory(_scratch["backups"]);
        File.WriteAllText(_scratch[$"backups/{BackupDirectories.Marker}"], "");
        Assert.Equal(new(DirectoryFault.None, _time.Start.AddMinutes(4)), await UpdateAsync(leader));
        await follower.ObserveAsync([Location], Stop);
        Assert.Empty(follower.Faults);
        Assert.NotEqual(checksum, Assert.NotNull(follower.Checksum));
    }

    [Fact]
    public async Task The_directory_of_an_earlier_release_is_adopted_only_if_it_has_the_last_backup()
    {
        var owner = await _owners.GetAsync(_api, Stop);
        var name = BackupName.OfCluster(_time.Start, owner.Id).Text;
        var status = TestPipeline.Parse("metadata: {name: controlplane-backup, namespace: kube-system}");
        status["data"] = new JsonObject { ["lastName"] = name, ["lastTarget"] = $"owner {owner.Id} to {Location} for" };
        _api.Create(ConfigMap.Resource, status);
        var leader = NewServer();
        Assert.True((await UpdateAsync(leader)).LacksMount);
        Assert.False(Path.Exists(_scratch["backups"]));

        Directory.CreateDirectory(_scratch["backups"]);
        File.WriteAllText(_scratch[$"backups/{name}"], "");
        Assert.Equal(DirectoryFault.None, (await UpdateAsync(leader)).Fault);
        Assert.True(File.Exists(_scratch[$"backups/{BackupDirectories.Marker}"]));
    }

    [Fact]
    public async Task A_hung_mount_is_reported_and_blocks_one_thread()
    {
        using var hung = new ManualResetEventSlim();
        var readCount = 0;
        var server = NewServer(_ => Interlocked.Increment(ref readCount) > 0 && hung.Wait(Timeout.Infinite, Stop));
        var observing = server.ObserveAsync([Location], Stop);
        _time.Advance(TimeSpan.FromSeconds(11));
        await observing;
        await server.ObserveAsync([Location], Stop);
        Assert.Equal([DirectoryFault.Hung], server.Faults);
        Assert.InRange(readCount, 0, 1);
        hung.Set();
    }

    private BackupDirectories NewServer(Func<string, bool>? isOnStore = null) =>
        new(key => _api.Find(key)?.ToDocument(), _owners, isOnStore ?? (_ => false), _time);

    private Task<DirectoryState> UpdateAsync(BackupDirectories leader)
    {
        _time.Advance(TimeSpan.FromMinutes(1));
        return leader.UpdateAsync(Location, _api, Stop);
    }
}
