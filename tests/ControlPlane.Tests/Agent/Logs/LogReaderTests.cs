using System.Buffers.Binary;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using ControlPlane.Agent.History;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Logs;
using ControlPlane.Harness;
using CsCheck;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Agent.Logs;

public sealed class LogReaderTests
{
    private static readonly DateTimeOffset Start = new(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);

    [Fact]
    public void Tail_since_limit_and_timestamps_agree_with_splitting_the_whole_text()
    {
        // Short lines, so that empty and maximal ones are frequent, each with its timestamp in seconds.
        var lines = Gen.Select(Gen.String[Gen.Char["ab"], 0, 20], Gen.Int[0, 2]).List[0, 60];
        Gen.Select(lines, Gen.Bool, Gen.Long[0, 70].Nullable(), Gen.Int[0, 60].Nullable(),
            Gen.Long[0, 400].Nullable(), Gen.Bool)
            .ForAll(drawn =>
            {
                var (written, endsWithNewline, tail, sinceSecond, limit, timestamps) = drawn;
                var source = new MemoryLog();
                var expected = new List<(string Text, DateTimeOffset Time)>();
                var second = 0;
                for (var i = 0; i < written.Count; i++)
                {
                    second += written[i].Item2;
                    var text = written[i].Item1 + (i == written.Count - 1 && !endsWithNewline ? "" : "\n");
                    if (text.Length == 0) continue;
                    source.Append(text, Start.AddSeconds(second));
                    expected.Add((text, Start.AddSeconds(second)));
                }

                DateTimeOffset? since = sinceSecond is { } at ? Start.AddSeconds(at) : null;
                var wanted = expected.Where(line => since is null || line.Time >= since).ToList();
                if (tail is { } count) wanted = wanted[(int)Math.Max(0, wanted.Count - count)..];
                var plain = string.Concat(
                    wanted.Select(line => timestamps ? $"{Timestamps.FormatNano(line.Time)} {line.Text}" : line.Text));
                if (limit is { } bytes && bytes < plain.Length) plain = plain[..(int)bytes];
                return plain == Read(source, new(tail, since, limit, timestamps));
            });
    }

    [Fact]
    public void Following_sends_every_byte_and_ends_when_the_container_has_ended()
    {
        var source = new MemoryLog();
        source.Append("one\n", Start);
        var waits = 0;
        var text = Read(source, LineSelection.Everything, () => waits >= 2, _ =>
        {
            // The last bytes arrive together with the exit.
            if (++waits == 2) source.Append("two\n", Start);
            return Task.CompletedTask;
        });
        Assert.Equal("one\ntwo\n", text);
        Assert.Equal(2, waits);
    }

    [Fact]
    public void Dropped_output_is_not_read_and_no_partial_line_is_returned()
    {
        var source = new MemoryLog { DroppedTo = 6 };
        source.Append("first\nsecond\nthird\n", Start);
        Assert.Equal("third\n", Read(source, LineSelection.Everything).Split("second\n")[^1]);
        Assert.DoesNotContain("first", Read(source, LineSelection.Everything));
    }

    [Fact]
    public void A_timestamp_is_found_by_offset_and_a_truncated_record_is_ignored()
    {
        var records = new byte[(2 * LogTimeline.RecordSizeBytes) + 5];
        LogTimeline.Write(records, Start, 3);
        LogTimeline.Write(records.AsSpan(LogTimeline.RecordSizeBytes), Start.AddSeconds(1), 10);
        Assert.Equal("888CA97C9B0100000300000000000000",
            Convert.ToHexString(records.AsSpan(0, LogTimeline.RecordSizeBytes)));
        Assert.Equal(Start, LogTimeline.TimeOf(records, 0));
        Assert.Equal(Start, LogTimeline.TimeOf(records, 2));
        Assert.Equal(Start.AddSeconds(1), LogTimeline.TimeOf(records, 3));
        Assert.Null(LogTimeline.TimeOf(records, 10));
        Assert.Equal(10, LogTimeline.LastLength(records));
    }

    [Fact]
    public void A_log_that_grows_past_its_bound_drops_its_head_and_keeps_its_offsets()
    {
        var directory = Directory.CreateTempSubdirectory("log-").FullName;
        var stem = Path.Combine(directory, "0");
        var line = new string('x', 1023) + "\n";
        const int lineCount = 4096;
        File.WriteAllText(
            stem + ".log",
            string.Concat(Enumerable.Range(0, lineCount)
                .Select(number => string.Create(CultureInfo.InvariantCulture, $"{number:d6}{line[6..]}"))));
        var shim = new LogRotator(new(NullLogger.Instance, TimeProvider.System), TimeProvider.System,
            sizeMaxBytes: 2 * LogRotator.DropSizeBytes);
        shim.Add(stem);
        shim.PollAll();
        using (var source = FileLogSource.Open(stem)!)
        {
            Assert.Equal(2 * LogRotator.DropSizeBytes, source.Floor);
            Assert.Equal(lineCount * line.Length, source.Length);
            var kept = Read(source, LineSelection.Everything);
            Assert.StartsWith("002049", kept, StringComparison.Ordinal);
            Assert.EndsWith(line[6..], kept, StringComparison.Ordinal);
            Assert.Equal(lineCount - 2049, kept.Count(character => character == '\n'));
        }

        Directory.Delete(directory, recursive: true);
    }

    [Fact]
    public void A_line_that_the_other_stream_interrupts_is_whole_and_has_the_time_of_its_end()
    {
        using var scratch = new Scratch();
        var log = new TwoStreamLog(scratch["0"]);
        log.Write("one\ntw", isStderr: false);
        log.Write("warning\nerr", isStderr: true);
        log.Write("o\nthr", isStderr: false);
        using var source = FileLogSource.Open(scratch["0"])!;

        Assert.Equal("one\nwarning\ntwo\nerr\nthr", Read(source, LineSelection.Everything));
        Assert.Equal("two\nthr", Read(source, new(Since: TwoStreamLog.Start.AddSeconds(2))));
        Assert.Equal("", Read(source, new(TailLines: 0)));
        Assert.StartsWith("2026-01-01T00:00:02.000000000Z two\n", Read(source, new(TailLines: 2, Timestamps: true)));
        var hasEnded = false;
        Assert.Equal("one\nwarning\ntwo\nerror\nthree\n", Read(source, LineSelection.Everything, () => hasEnded, _ =>
        {
            log.Write("or\n", isStderr: true);
            log.Write("ee\n", isStderr: false);
            hasEnded = true;
            return Task.CompletedTask;
        }));
    }

    [Fact]
    public void The_index_of_small_writes_counts_toward_the_bound()
    {
        using var scratch = new Scratch();
        const int writes = 200_000, sizeMaxBytes = 2 * LogRotator.DropSizeBytes;
        File.WriteAllText(scratch["0.log"], string.Concat(Enumerable.Repeat("1234567\n", writes)));
        var records = Enumerable.Range(0, writes).Select(n => ChunkRecord.Of(Start.AddSeconds(n), 8 * n, false));
        File.WriteAllBytes(scratch["0.chunks"], MemoryMarshal.AsBytes(records.ToArray().AsSpan()));
        var rotator = new LogRotator(new(NullLogger.Instance, TimeProvider.System), TimeProvider.System, sizeMaxBytes);
        rotator.Add(scratch["0"]);
        rotator.PollAll();

        using var source = FileLogSource.Open(scratch["0"])!;
        Assert.Equal(LogRotator.DropSizeBytes, source.Floor);
        Assert.Equal(Start.AddSeconds(source.Floor / 8), source.TimeOf(source.Floor));
        Assert.InRange(DiskUsage.Of(scratch.DirectoryPath), 1, 3 << 20);
    }

    [Fact]
    public void A_busy_log_keeps_its_part_of_the_namespaces_share_until_that_is_withdrawn()
    {
        using var scratch = new Scratch();
        var policy = new RetentionPolicy(TimeSpan.FromDays(7), SizeMaxBytes: 40 << 20);
        var rotator = new LogRotator(new(NullLogger.Instance, TimeProvider.System), TimeProvider.System, 1 << 20);
        rotator.Add(scratch["0"]);
        Assert.Equal(0, FloorAfter(policy.AllowanceFor(namespaceCount: 1, nodeCount: 1), writtenBytes: 8 << 20));
        Assert.Equal(5 << 20, FloorAfter(policy.AllowanceFor(namespaceCount: 2, nodeCount: 2), writtenBytes: 1 << 20));
        Assert.Equal(9 << 20, FloorAfter(allowanceBytes: 0, writtenBytes: 1 << 20));

        long FloorAfter(long allowanceBytes, int writtenBytes)
        {
            LogRotator.SetAllowance(scratch["0"], allowanceBytes);
            File.AppendAllText(scratch["0.log"], new string('\n', writtenBytes));
            rotator.PollAll();
            using var source = FileLogSource.Open(scratch["0"])!;
            return source.Floor;
        }
    }

    private static string Read(LogSource source, LineSelection query, Func<bool>? hasEnded = null,
        Func<CancellationToken, Task>? wait = null)
    {
        var bytes = new MemoryStream();
        var reading = Task.Run(async () =>
        {
            await foreach (var chunk in LogReader.ReadAsync(
                source, query, TimeProvider.System, hasEnded ?? (() => true), wait, default))
            {
                bytes.Write(chunk.Span);
            }
        });
        reading.GetAwaiter().GetResult();
        return Encoding.UTF8.GetString(bytes.ToArray());
    }

    private sealed class MemoryLog : LogSource
    {
        private readonly List<byte> _bytes = [];
        private readonly List<byte> _index = [];

        public long DroppedTo { get; init; }

        public override long Floor => DroppedTo;

        public override long Length => _bytes.Count;

        public void Append(string text, DateTimeOffset time)
        {
            _bytes.AddRange(Encoding.UTF8.GetBytes(text));
            Span<byte> record = stackalloc byte[LogTimeline.RecordSizeBytes];
            LogTimeline.Write(record, time, _bytes.Count);
            _index.AddRange(record);
            Invariant(BinaryPrimitives.ReadInt64LittleEndian(record[8..]) == _bytes.Count);
        }

        public override int Read(long offset, Span<byte> buffer)
        {
            // Return few bytes at a time, to exercise every boundary.
            var count = (int)Math.Min(Math.Min(7, buffer.Length), _bytes.Count - offset);
            for (var i = 0; i < count; i++) buffer[i] = _bytes[(int)offset + i];
            return Math.Max(0, count);
        }

        public override DateTimeOffset? TimeOf(long offset) => LogTimeline.TimeOf([.. _index], offset);

        private static void Invariant(bool holds) => Assert.True(holds);
    }
}
