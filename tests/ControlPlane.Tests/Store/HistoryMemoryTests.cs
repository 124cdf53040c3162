using System.Runtime.CompilerServices;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using static ControlPlane.Tests.Store.Keys;

namespace ControlPlane.Tests.Store;

/// <summary>Tests that the GC can reclaim what the store discards, for any value size.</summary>
public sealed class HistoryMemoryTests
{
    private const int ValueSizeBytes = 64 << 10;
    private const int HistoryBytesMax = 8 << 20;

    // Allows for dropped history until the next array copy, and for the current group of changes.
    private const int SlackBytes = 2 << 20;

    private readonly StoreState _state = new(HistoryBytesMax);

    [Fact]
    public void Large_values_that_outgrow_the_history_are_released()
    {
        var values = Replace(count: 400);
        Assert.InRange(AliveBytes(values), HistoryBytesMax / 2, HistoryBytesMax + SlackBytes);
        GC.KeepAlive(_state);
    }

    [Fact]
    public void Archived_values_are_released_and_stay_readable()
    {
        using var archive = new TestArchive();
        var values = Replace(count: 100);
        archive.Drain(_state);
        Assert.InRange(AliveBytes(values), ValueSizeBytes, 1 << 20);
        Assert.Equal(ValueSizeBytes, _state.View.At(new Revision(1))!.Get("a")!.Value.Length);
    }

    [Fact]
    public void A_compaction_releases_replaced_values()
    {
        var values = Replace(count: 100);
        Compact();
        Assert.InRange(AliveBytes(values), ValueSizeBytes, SlackBytes);
        GC.KeepAlive(_state);
    }

    [Fact]
    public void A_small_record_does_not_keep_its_entry_alive()
    {
        var entries = PutBesideLargeValues(count: 50);
        Compact();
        Assert.InRange(AliveBytes(entries), 0, SlackBytes);
        GC.KeepAlive(_state);
    }

    // Separate methods, so that the test's stack frame keeps no value alive.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private List<WeakReference> Replace(int count)
    {
        var values = new List<WeakReference>();
        for (var number = 0; number < count; number++)
        {
            var value = new byte[ValueSizeBytes];
            values.Add(new WeakReference(value));
            _state.Run(new Operation.Put(Bytes("a"), value, LeaseId.None));
        }

        return values;
    }

    /// <summary>
    /// Each log entry replaces one large value and adds a small key, both backed by the entry's array.
    /// </summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private List<WeakReference> PutBesideLargeValues(int count)
    {
        var entries = new List<WeakReference>();
        for (var number = 0; number < count; number++)
        {
            var entry = new byte[ValueSizeBytes];
            entries.Add(new WeakReference(entry));
            BitConverter.TryWriteBytes(entry, number);
            _state.Run(
                new Operation.Put(Bytes("large"), entry.AsMemory(4), LeaseId.None),
                new Operation.Put(entry.AsMemory(0, 4), default, LeaseId.None));
        }

        return entries;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Compact() => _state.Apply(new Compact(_state.View.Revision));

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static long AliveBytes(List<WeakReference> arrays)
    {
        GC.Collect();
        return arrays.Sum(array => array.Target is byte[] alive ? (long)alive.Length : 0);
    }
}
