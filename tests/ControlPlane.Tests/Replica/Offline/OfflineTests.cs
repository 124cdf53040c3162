using ControlPlane.Replica;
using ControlPlane.Replica.Hosting;
using ControlPlane.Replica.Offline;
using ControlPlane.Store;
using ControlPlane.Store.States;
using ControlPlane.Store.Watches;
using ControlPlane.Tests.Replica.Hosting;

namespace ControlPlane.Tests.Replica.Offline;

/// <summary>
/// Tests saving, inspecting and restoring snapshots, corrupt snapshot files, and recovery from quorum loss.
/// </summary>
public sealed class OfflineTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("offline-").FullName;

    private string SavedPath => Path.Combine(_directory, "saved.snap");

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_saved_snapshot_can_be_inspected_and_restored_as_a_new_cluster()
    {
        await using var group = await HostGroup.StartAsync(3);
        var leader = await group.LeaderAsync();
        for (var i = 0; i < 50; i++)
        {
            await group.PutCommittedAsync(leader, $"/registry/batch/jobs/default/j{i}", new string('v', 1000));
        }

        await SaveAsync(group[(leader + 1) % 3]);
        var report = SnapshotFile.Inspect(SavedPath);
        Assert.Equal((50, 50), (report.Revision, report.KeyCount));
        Assert.Equal(["s0", "s1", "s2"], report.Members.Select(member => member.Name).Order());
        Assert.Equal([new PrefixCount("/registry/batch/jobs/", 50, 50_000)], report.Prefixes);
        Assert.Equal(group[leader].Latest.StateHash, report.StateHash);

        var plan = RestorePlan.Of(SavedPath, "r0", [new PeerAddress("r0", "127.0.0.1:7")], "");
        Assert.NotEqual(report.ClusterId, plan.ClusterId);
        Assert.Equal(
            plan.ClusterId, RestorePlan.Of(SavedPath, "r0", [new PeerAddress("r0", "127.0.0.1:8")], "").ClusterId);
        Assert.NotEqual(
            plan.ClusterId,
            RestorePlan.Of(SavedPath, "r0", [new PeerAddress("r0", "127.0.0.1:7")], "another").ClusterId);
        var data = Path.Combine(_directory, "restored");
        plan.Execute(data);
        Assert.Throws<UnusableDataDirectoryException>(() => plan.Execute(data));
        await using var restored = await ReplicaHost.OpenAsync(
            new ReplicaOptions { Name = "r0", DataDirectory = data }, CancellationToken.None);
        Assert.Equal(
            group[leader].Latest.Range(default, null).Select(Text), restored.Latest.Range(default, null).Select(Text));
        Assert.Equal(plan.Revision, restored.Latest.Revision.Value);
        Assert.Equal(plan.ClusterId, restored.State.Cluster);
    }

    [Fact]
    public async Task A_corrupt_or_truncated_snapshot_is_rejected()
    {
        await using var group = await HostGroup.StartAsync(1);
        await group.PutCommittedAsync(0, "a", "1");
        await SaveAsync(group[0]);
        var good = await File.ReadAllBytesAsync(SavedPath);
        for (var at = 0; at < good.Length; at++)
        {
            var bad = good.ToArray();
            bad[at] ^= 0x10;
            await File.WriteAllBytesAsync(SavedPath, bad);
            Assert.Contains(
                "is not a valid snapshot",
                Assert.Throws<InvalidDataException>(() => SnapshotFile.Inspect(SavedPath)).Message);
            await File.WriteAllBytesAsync(SavedPath, good[..at]);
            Assert.Throws<InvalidDataException>(() => SnapshotFile.Inspect(SavedPath));
        }
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_survivor_becomes_a_new_cluster_that_excludes_the_lost_members()
    {
        await using var group = await HostGroup.StartAsync(3);
        var leader = await group.LeaderAsync();
        await group.PutCommittedAsync(leader, "a", "1");
        var survivor = (leader + 1) % 3;
        await group.PutCommittedAsync(survivor, "b", "1");
        var before = group[survivor].State.Cluster;
        for (var index = 0; index < 3; index++) await group.StopAsync(index);
        Assert.Throws<UnusableDataDirectoryException>(
            () => ForcedCluster.Create(group.DataDirectory(survivor), "other", null, DateTimeOffset.UnixEpoch));
        var made = ForcedCluster.Create(group.DataDirectory(survivor), $"s{survivor}", null, DateTimeOffset.UnixEpoch);
        Assert.Equal((2, 2), (made.Revision, made.Others.Count));
        Assert.True(Directory.Exists(made.KeptDirectory));
        await group.StartAsync(survivor);
        Assert.True(group[survivor].Leadership is { IsLeader: true, IsReady: true });
        Assert.NotEqual(before, group[survivor].State.Cluster);
        await group.PutCommittedAsync(survivor, "c", "1");
        // An old member reconnects and is rejected as part of another cluster.
        await group.StartAsync(leader);
        await group.UntilAsync(
            "the old member to be refused",
            () => group.Notices.Any(
                line => line.StartsWith($"s{leader}:")
                    && line.Contains($"this member belongs to cluster {made.ClusterId}")));
        Assert.Single(group[survivor].Members);
    }

    [Fact]
    public async Task A_restored_cluster_forces_clients_of_the_old_one_to_relist()
    {
        await using var group = await HostGroup.StartAsync(1);
        await group.PutCommittedAsync(0, "a", "1");
        await SaveAsync(group[0]);
        // The client sees revisions that the backup lacks.
        for (var number = 2; number <= 50; number++) await group.PutCommittedAsync(0, "a", $"{number}");
        var seen = group[0].Latest.Revision;

        var plan = RestorePlan.Of(SavedPath, "r0", [new PeerAddress("r0", "127.0.0.1:7")], "");
        plan.Execute(Path.Combine(_directory, "restored"));
        await using (
            var restored = await ReplicaHost.OpenAsync(
                new ReplicaOptions { Name = "r0", DataDirectory = Path.Combine(_directory, "restored") },
                CancellationToken.None))
        {
            AssertCompacted(seen, restored.Latest);
        }

        // A second restore of the same backup must not reuse the first one's revisions either.
        Assert.NotEqual(
            plan.Revision, RestorePlan.Of(SavedPath, "r0", [new PeerAddress("r0", "127.0.0.1:7")], "second").Revision);

        await group.StopAsync(0);
        var made = ForcedCluster.Create(group.DataDirectory(0), "s0", null, DateTimeOffset.UnixEpoch);
        Assert.Equal(50, made.Revision);
        await group.StartAsync(0);
        AssertCompacted(seen, group[0].Latest);
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private static string Text(ControlPlane.Store.Record record) =>
        $"{Convert.ToHexString(record.Key.Span)} {Convert.ToHexString(record.Value.Span)} {record.Created} " +
        $"{record.Modified} {record.Version}";

    private static void AssertCompacted(Revision seen, StoreView view)
    {
        Assert.IsType<ChangesOutcome.Compacted>(view.ReadChanges(seen, 1));
        Assert.Equal(view.Revision, view.CompactionFloor);
        Assert.True(view.Revision.Value > seen.Value + 1_000_000_000);
    }

    private async Task SaveAsync(ReplicaHost host)
    {
        await using var file = File.Create(SavedPath);
        await host.WriteSnapshotAsync(file, CancellationToken.None);
    }
}
