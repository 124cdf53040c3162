using ControlPlane.Tests.Wal.Storage;
using ControlPlane.Wal.Logs;
using ControlPlane.Wal.Storage;
using static ControlPlane.Tests.Wal.Logs.LogHelpers;

namespace ControlPlane.Tests.Wal.Logs;

public sealed class WriteAheadLogTests
{
    private static readonly LogOptions Small = new() { SegmentBytes = 512 };

    [Fact]
    public void An_empty_log_has_no_entries_and_no_state()
    {
        using var log = WriteAheadLog.Open(new FakeDisk());

        Assert.Equal("state 0/0/0 base 0 |", log.Line());
        Assert.Equal(0UL, log.TermAt(0));
        Assert.Null(log.TermAt(1));
    }

    [Fact]
    public void What_was_appended_is_there_after_a_restart_over_many_segments()
    {
        var disk = new FakeDisk();
        using (var log = WriteAheadLog.Open(disk, Small))
        {
            for (ulong index = 1; index <= 40; index++)
            {
                log.Append(new HardState(index, 7, index - 1), [Entry(index, index, $"payload {index}")]);
                log.Sync();
            }

            log.Append(Entry(41, 41, new string('x', 2000)));
            log.Sync();
        }

        Assert.True(disk.List().Count > 10);
        using var reopened = WriteAheadLog.Open(disk, Small);
        Assert.Equal(new LogPoint(41, 41), reopened.Last);
        Assert.Equal(new HardState(40, 7, 39), reopened.HardState);
        Assert.Equal(17UL, reopened.TermAt(17));
        var entries = reopened.Read(1, 42, long.MaxValue);
        Assert.Equal(
            Enumerable.Range(1, 40).Select(index => $"payload {index}"),
            entries.Take(40).Select(entry => System.Text.Encoding.UTF8.GetString(entry.Payload.Span)));
        Assert.Equal(2000, entries[40].Payload.Length);
        Assert.Equal(1, entries[0].Kind);
    }

    [Fact]
    public void An_entry_at_or_below_the_last_one_replaces_it_and_all_after_it()
    {
        var disk = new FakeDisk();
        using (var log = WriteAheadLog.Open(disk))
        {
            log.Append(Entry(1, 1, "a"), Entry(2, 1, "b"), Entry(3, 1, "c"));
            log.Append(Entry(2, 2, "B"));
            log.Sync();
            Assert.Equal("state 0/0/0 base 0 | 1:a 2:B", log.Line());
        }

        using var reopened = WriteAheadLog.Open(disk);
        Assert.Equal("state 0/0/0 base 0 | 1:a 2:B", reopened.Line());
    }

    [Fact]
    public void Reading_stops_at_the_bytes_asked_for_but_gives_at_least_one_entry()
    {
        using var log = WriteAheadLog.Open(new FakeDisk());
        log.Append(Entry(1, 1, "aaaa"), Entry(2, 1, "bbbb"), Entry(3, 1, "cccc"));

        Assert.Single(log.Read(1, 4, 0));
        Assert.Equal(2, log.Read(1, 4, 11).Count);
        Assert.Equal(3, log.Read(1, 99, 12).Count);
        Assert.Equal(3UL, Assert.Single(log.Read(3, 4, 100)).Index);
    }

    [Fact]
    public void Compaction_frees_whole_segments_and_keeps_later_entries()
    {
        var disk = new FakeDisk();
        using (var log = WriteAheadLog.Open(disk, Small))
        {
            for (ulong index = 1; index <= 100; index++)
            {
                log.Append(new HardState(1, 2, 0), [Entry(index, 1, $"{index}")]);
            }

            var before = log.SizeBytes;
            log.Compact(95);
            log.Compact(90);

            Assert.True(log.SizeBytes < before / 4);
            Assert.Equal("state 1/2/0 base 95 | 1:96 1:97 1:98 1:99 1:100", log.Line());
            Assert.Equal(1UL, log.TermAt(95));
            Assert.Null(log.TermAt(94));
            Assert.Throws<ArgumentOutOfRangeException>(() => log.Read(95, 96, 1));
        }

        using var reopened = WriteAheadLog.Open(disk, Small);
        Assert.Equal("state 1/2/0 base 95 | 1:96 1:97 1:98 1:99 1:100", reopened.Line());
    }

    [Fact]
    public void Freed_segments_are_kept_as_spares_until_fewer_are_needed()
    {
        var disk = new FakeDisk();
        using var log = WriteAheadLog.Open(disk, Small);
        AppendThrough(100);
        var fileCount = disk.List().Count;
        log.Compact(100);
        Assert.Equal(fileCount, disk.List().Count);

        AppendThrough(180);
        Assert.Equal(fileCount, disk.List().Count);

        log.Compact(180);
        AppendThrough(190);
        log.Compact(190);
        Assert.InRange(disk.List().Count, 2, fileCount / 2);

        void AppendThrough(ulong last)
        {
            while (log.Last.Index < last) log.Append(Entry(log.Last.Index + 1, 1, "same"));
        }
    }

    [Fact]
    public void Freed_segments_are_reused_and_their_old_records_are_ignored()
    {
        var disk = new FakeDisk();
        using (var log = WriteAheadLog.Open(disk, Small with { SpareSegmentsMax = 2 }))
        {
            for (ulong index = 1; index <= 50; index++) log.Append(Entry(index, 1, "same"));
            log.Compact(50);
            Assert.Equal(2, disk.List().Count(name => name.StartsWith("spare-", StringComparison.Ordinal)));
            for (ulong index = 51; index <= 60; index++) log.Append(Entry(index, 1, "same"));
            log.Sync();
        }

        Assert.True(disk.List().Count(name => name.StartsWith("spare-", StringComparison.Ordinal)) < 2);
        using var reopened = WriteAheadLog.Open(disk.Copy(), Small);
        Assert.Equal("state 0/0/0 base 50 |" + string.Concat(Enumerable.Repeat(" 1:same", 10)), reopened.Line());
    }

    [Fact]
    public void A_reset_drops_every_entry_and_continues_after_the_snapshot()
    {
        var disk = new FakeDisk();
        using (var log = WriteAheadLog.Open(disk, Small))
        {
            for (ulong index = 1; index <= 20; index++) log.Append(Entry(index, 1, $"{index}"));
            log.Reset(new LogPoint(1000, 5), new HardState(6, 3, 1000));
            log.Append(Entry(1001, 6, "next"));
            log.Sync();
        }

        using var reopened = WriteAheadLog.Open(disk, Small);
        Assert.Equal("state 6/3/1000 base 1000 | 6:next", reopened.Line());
        Assert.Equal(5UL, reopened.TermAt(1000));
    }

    [Fact]
    public void Entries_that_do_not_fit_are_rejected_before_anything_is_written()
    {
        using var log = WriteAheadLog.Open(new FakeDisk());
        log.Append(new HardState(1, 0, 2), [Entry(1, 1, "a"), Entry(2, 1, "b"), Entry(3, 1, "c")]);
        log.Compact(1);

        Assert.Throws<ArgumentException>(() => log.Append(Entry(5, 1, "gap")));
        Assert.Throws<ArgumentException>(() => log.Append(Entry(1, 1, "below the base")));
        Assert.Throws<ArgumentException>(() => log.Append(Entry(2, 2, "committed")));
        Assert.Throws<ArgumentException>(() => log.Append(Entry(4, 2, "d"), Entry(6, 2, "f")));
        Assert.Throws<ArgumentOutOfRangeException>(() => log.Compact(4));
        Assert.Equal("state 1/0/2 base 1 | 1:b 1:c", log.Line());
    }

    [Fact]
    public void A_failed_sync_is_final()
    {
        var disk = new FakeDisk();
        using var log = WriteAheadLog.Open(disk);
        log.Append(Entry(1, 1, "a"));
        disk.OnOperation = (_, what) =>
        {
            if (what.StartsWith("sync wal-", StringComparison.Ordinal)) throw new IOException("EIO");
        };
        Assert.Contains("sync /fake/wal-", Assert.Throws<StorageFailedException>(log.Sync).Message);

        disk.OnOperation = null;
        Assert.Throws<StorageFailedException>(log.Sync);
        Assert.Throws<StorageFailedException>(() => log.Append(Entry(2, 1, "b")));
    }

    [Fact]
    public void An_earlier_point_is_found_by_entry_count_and_size()
    {
        using var log = WriteAheadLog.Open(new FakeDisk());
        log.Append([Entry(1, 1, "a"), Entry(2, 1, "bb"), Entry(3, 2, "ccc"), Entry(4, 2, "d")]);
        log.Sync();
        log.Compact(1);

        Assert.Equal(new LogPoint(4, 2), log.PointBefore(4, countMax: 0, payloadBytesMax: 100));
        Assert.Equal(new LogPoint(3, 2), log.PointBefore(4, countMax: 1, payloadBytesMax: 100));
        Assert.Equal(new LogPoint(2, 1), log.PointBefore(4, countMax: 9, payloadBytesMax: 4));
        Assert.Equal(new LogPoint(1, 1), log.PointBefore(4, countMax: 9, payloadBytesMax: 100));
    }

    [Fact]
    public void The_largest_entry_that_is_written_is_read_after_a_start_and_a_larger_one_is_rejected()
    {
        var disk = new FakeDisk();
        var payload = new byte[RecordHeader.PayloadLengthMax + 1];
        using (var log = WriteAheadLog.Open(disk))
        {
            log.Append([new LogEntry(1, 1, 1, payload.AsMemory(1))]);
            log.Sync();
            Assert.Throws<ArgumentException>(() => log.Append([new LogEntry(2, 1, 1, payload)]));
        }

        using var reopened = WriteAheadLog.Open(disk);
        Assert.Equal(RecordHeader.PayloadLengthMax, Assert.Single(reopened.Read(1, 2, 1)).Payload.Length);
    }

    [Fact]
    public void A_full_disk_at_a_roll_loses_nothing_and_the_call_may_be_repeated()
    {
        var disk = new FakeDisk();
        using var log = WriteAheadLog.Open(disk, Small);
        log.Append(Entry(1, 1, new string('a', 300)));
        disk.OnOperation = (_, what) =>
        {
            if (what.StartsWith("allocate", StringComparison.Ordinal)) throw new IOException("No space left on device");
        };
        Assert.Throws<StorageFullException>(() => log.Append(Entry(2, 1, new string('b', 300))));
        Assert.Equal(1UL, log.Last.Index);

        disk.OnOperation = null;
        log.Append(Entry(2, 1, new string('b', 300)));
        log.Sync();
        using var reopened = WriteAheadLog.Open(disk.AfterPowerCut(_ => false), Small);
        Assert.Equal(2UL, reopened.Last.Index);
    }

    [Fact]
    public void A_full_disk_takes_one_reserved_segment_for_each_permission_and_the_reserve_returns_with_the_space()
    {
        var disk = new FakeDisk();
        var options = Small with { ReserveSegments = 2, ReserveSegmentBytes = Small.SegmentBytes };
        using var log = WriteAheadLog.Open(disk, options);
        for (var outage = 0; outage < 2; outage++)
        {
            Append();
            disk.OnOperation = (_, what) =>
            {
                if (what.StartsWith("create", StringComparison.Ordinal)) throw new IOException("No space left");
            };
            for (var used = 0; used < options.ReserveSegments; used++)
            {
                Assert.Throws<StorageFullException>(Append);
                log.PermitReserve();
                Append();
            }

            log.PermitReserve();
            Assert.Throws<StorageFullException>(Append);
            disk.OnOperation = null;
        }

        log.Sync();
        using var reopened = WriteAheadLog.Open(disk.AfterPowerCut(_ => false), Small);
        Assert.Equal(log.Line(), reopened.Line());

        void Append() => log.Append(Entry(log.Last.Index + 1, 1, new string('a', 300)));
    }
}
