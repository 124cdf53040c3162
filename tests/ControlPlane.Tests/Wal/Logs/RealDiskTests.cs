using ControlPlane.Tests.Wal.Storage;
using ControlPlane.Wal.Logs;
using ControlPlane.Wal.Members;
using ControlPlane.Wal.Snapshots;
using ControlPlane.Wal.Storage;
using static ControlPlane.Tests.Wal.Logs.LogHelpers;

namespace ControlPlane.Tests.Wal.Logs;

public sealed class RealDiskTests
{
    [Fact]
    public void The_real_disk_and_the_fake_one_hold_the_same_bytes()
    {
        var directory = Directory.CreateTempSubdirectory("cp-wal-");
        try
        {
            var real = new DiskDirectory(Path.Combine(directory.FullName, "made"));
            var fake = new FakeDisk();
            RunWorkload(real);
            RunWorkload(fake);

            Assert.Equal(fake.List().Order(StringComparer.Ordinal), real.List().Order(StringComparer.Ordinal));
            foreach (var name in fake.List())
                Assert.Equal(fake.Bytes(name), File.ReadAllBytes(Path.Combine(real.Path, name)));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    [Fact]
    public void A_direct_write_falls_back_to_a_buffered_write()
    {
        var directory = Directory.CreateTempSubdirectory("cp-wal-");
        try
        {
            using var file = new DiskDirectory(directory.FullName).Create("odd");
            file.WriteUncached(0, "no whole page"u8);
            file.Write(13, "!"u8);

            Assert.Equal("no whole page!", File.ReadAllText(Path.Combine(directory.FullName, "odd")));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    /// <summary>Runs appends, rollovers, a compaction, a snapshot and a restart with a torn tail.</summary>
    private static void RunWorkload(IStorageDirectory directory)
    {
        var options = new LogOptions { SegmentBytes = 1024 };
        using (var storage = MemberStorage.Open(directory, options))
        {
            storage.SetIdentity(new MemberIdentity(Guid.Empty, 1, "s1"));
            for (ulong index = 1; index <= 60; index++)
            {
                storage.Log.Append(new HardState(1, 1, 0), [Entry(index, 1, $"entry {index}")]);
            }

            using var writer = storage.Snapshots.Create(new SnapshotInfo(new LogPoint(50, 1), default));
            // One buffered block, two direct blocks and a remainder.
            writer.Write([.. Enumerable.Range(0, 3_500_000).Select(index => (byte)(index % 251))]);
            writer.Complete();
            storage.Log.Compact(50);
            storage.Log.Append(Entry(61, 1, "last"));
            storage.Log.Sync();
        }

        var tail = directory.List().Where(name => name.StartsWith("wal-", StringComparison.Ordinal))
            .Max(StringComparer.Ordinal)!;
        using (var file = directory.Open(tail)) file.Write(file.Length - 8, [1, 2, 3, 4, 5, 6, 7, 8]);
        using var reopened = MemberStorage.Open(directory, options);
        Assert.Equal(11, reopened.Log.Read(51, 62, long.MaxValue).Count);
    }
}
