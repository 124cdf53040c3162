using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using ControlPlane.Replica.Core;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Tests.Replica.Core;

namespace ControlPlane.Tests.Replica;

/// <summary>
/// Measures the live memory of whole members after a GC: replica core, log, store, history and lease tracking, without
/// disks or sockets. The bounds are generous, and catch memory that grows with the writes instead of with the live
/// data.
/// </summary>
[Collection(nameof(AloneInTheProcess))]
public sealed class MemoryBudgetTests
{
    private const long HistoryBytes = 8 << 20;

    // Bounds the in-memory log: the entries since the last snapshot, and those retained before it.
    private static readonly ReplicaCoreOptions Options = ReplicaCoreOptions.Default with
    {
        SnapshotBytes = 4 << 20,
        KeptBytes = 2 << 20,
        HistoryTicks = null,
    };

    // The log and history at their limits, one more chunk of each, and leftovers from other tests.
    private const long RestBytes = (4 + 2 + 8 + 6) << 20;

    [Fact(Explicit = true)]
    public void Large_values_that_are_replaced()
    {
        var before = AliveBytes();
        var group = Started(1);
        for (var number = 0; number < 200; number++) group.Leader.Commit([Put("a"u8.ToArray(), 512 << 10)]);
        RequireAtMost(RestBytes, before);
        GC.KeepAlive(group);
    }

    [Fact(Explicit = true)]
    public void Many_small_keys()
    {
        var before = AliveBytes();
        var group = Started(1);
        for (var number = 0; number < 200_000; number += 1_000)
        {
            group.Leader.Commit(Enumerable.Range(number, 1_000).Select(key => Put(KeyOf(key), 1)));
        }

        RequireAtMost(UsedBytes(group) + (UsedBytes(group) / 4) + RestBytes, before);
        GC.KeepAlive(group);
    }

    [Fact(Explicit = true)]
    public void Many_leases()
    {
        var before = AliveBytes();
        var group = Started(1);
        for (var number = 0; number < 100_000; number += 1_000)
        {
            group.Leader.Commit(
                Enumerable.Range(number + 1, 1_000).Select(id => new GrantLease(new LeaseId(id * 7_919L), 86_400)));
        }

        RequireAtMost(UsedBytes(group) + (UsedBytes(group) / 4) + RestBytes, before);
        GC.KeepAlive(group);
    }

    [Fact(Explicit = true)]
    public void A_follower_whose_disk_hangs()
    {
        var before = AliveBytes();
        var group = Started(3);
        var leader = group.Leader;
        group.Members.First(member => member != leader).IsDiskHeld = true;
        for (var number = 0; number < 200; number++)
        {
            leader.Commit([Put("a"u8.ToArray(), 512 << 10)]);
            group.Tick();
        }

        // Add the 16 MiB in-flight window, and a second member's history with its own values.
        RequireAtMost((16L << 20) + (2 * RestBytes), before);
        GC.KeepAlive(group);
    }

    private static CoreGroup Started(int count)
    {
        var group = new CoreGroup(count, Options, HistoryBytes);
        group.TickUntil(() => group.Members.Any(member => member.Core.Node.IsReady));
        return group;
    }

    private static Transaction Put(byte[] key, int valueSizeBytes) =>
        new([], [new Operation.Put(key, new byte[valueSizeBytes], LeaseId.None)], []);

    private static byte[] KeyOf(int number)
    {
        var key = new byte[12];
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(4), number);
        return key;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static long UsedBytes(CoreGroup group) => group.Leader.Core.State.View.LiveBytes;

    private static long AliveBytes() => GC.GetTotalMemory(forceFullCollection: true);

    private static void RequireAtMost(long budgetBytes, long before)
    {
        var alive = AliveBytes() - before;
        Assert.True(alive <= budgetBytes, $"{alive >> 10} KiB are alive; the budget is {budgetBytes >> 10} KiB");
    }
}
