using ControlPlane.Replica;
using ControlPlane.Replica.Hosting;
using ControlPlane.Store;

namespace ControlPlane.Tests.Replica.Hosting;

/// <summary>Tests archived history and evicted entries on real files.</summary>
public sealed class OffHeapTests
{
    private const string Secret = "/registry/core/secrets/default/db";

    [Fact]
    public async Task Archived_secrets_survive_a_key_rotation_and_a_restart()
    {
        var keys = new StoreEncryption();
        var first = EncryptionKey.Generate();
        var second = EncryptionKey.Generate();
        keys.Replace([first], first.Id);
        await using var group = await HostGroup.StartAsync(1, options => options with { Encryption = keys });
        await group.UntilAsync("encryption", () => group[0].EncryptedWith == first.Id);
        await FillAsync(group, 0);
        await group.UntilAsync("the archive", () => IsArchived(group[0]));
        await group.StopAsync(0);
        await group.StartAsync(0);
        await group.UntilAsync("the archive after a restart", () => IsArchived(group[0]));

        keys.Replace([first, second], second.Id);
        await group[0].ReencryptAsync(TestContext.Current.CancellationToken);
        keys.Replace([second], second.Id);
        Assert.Equal(ValueOf(3), HostGroup.Value(group[0].Latest.At(new Revision(3))!, Secret));
        Assert.Empty(Directory.GetFiles(group.DataDirectory(0), "history*"));
    }

    [Theory(Explicit = true)]
    [Trait("Speed", "Slow")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_follower_catches_up_from_the_WAL_and_gets_a_snapshot_only_if_that_is_damaged(bool isDamaged)
    {
        await using var group = await HostGroup.StartAsync(3);
        var leader = await group.LeaderAsync();
        var follower = (leader + 1) % 3;
        await group.StopAsync(follower);
        await FillAsync(group, leader);
        if (isDamaged)
        {
            using var wal = File.OpenHandle(
                Directory.GetFiles(group.DataDirectory(leader), "wal-*.log").Min(StringComparer.Ordinal)!,
                FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
            RandomAccess.Write(wal, "damage"u8, 1_500_000);
        }

        await group.StartAsync(follower);
        await group.UntilAsync(
            "the follower", () => group[follower].Latest.StateHash == group[leader].Latest.StateHash);
        Assert.Equal(isDamaged, group[follower].Latest.Floor > Revision.Zero);
        Assert.Equal(isDamaged, group.Notices.Any(line => line.Contains("log is unreadable")));
    }

    // Until the first chunk is archived, it is the next one.
    private static bool IsArchived(ReplicaHost host) =>
        host.Latest.NextToArchive(Revision.Zero, 0) is { BaseRevision.Value: > 0 };

    private static string ValueOf(int revision) => $"{revision}".PadRight(100_000, 'x');

    private static async Task FillAsync(HostGroup group, int member)
    {
        for (var i = 1; i <= 40; i++) await group.PutCommittedAsync(member, Secret, ValueOf(i));
    }
}
