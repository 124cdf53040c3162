using System.IO.Compression;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Runtimes.Cri;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Harness;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Logs;

public sealed class LogExporterTests : IDisposable
{
    private readonly Scratch _scratch = new();
    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 1, 2, 3, 4, 5, TimeSpan.Zero));

    [Fact]
    public void Lines_are_copied_once_across_a_crash_and_long_ones_are_split()
    {
        var full = new string('x', 16 * 1024);
        Copy("one\r\n\ntw");
        var cursor = File.ReadAllBytes(_scratch["cursor"]);
        Copy($"o\n{full}\n{full}y\nlast");
        File.WriteAllBytes(_scratch["cursor"], cursor);
        Copy("", hasEnded: true);
        Copy("", hasEnded: true);

        string[] records = ["F one", "F ", "F two", $"F {full}", $"P {full}", "F y", "F last"];
        Assert.Equal(records.Select(one => $"stdout {one}"), Records(_scratch["0.log"]));
    }

    [Fact]
    public void Rotation_keeps_five_files_and_compresses_the_older_ones()
    {
        for (var line = 0; line < 8; line++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            Copy($"{line}\n", fileBytesMax: 1);
        }

        string[] suffixes = ["10.gz", "11.gz", "12.gz", "13"];
        Assert.Equal(suffixes.Select(suffix => $"0.log.20260102-0304{suffix}").Prepend("0.log"),
            Directory.GetFiles(_scratch.DirectoryPath, "0*").Select(Path.GetFileName).Order(StringComparer.Ordinal));
        using var oldest = new StreamReader(
            new GZipStream(File.OpenRead(_scratch["0.log.20260102-030410.gz"]), CompressionMode.Decompress));
        Assert.EndsWith(" F 4\n", oldest.ReadToEnd());
    }

    [Fact]
    public void The_streams_and_times_that_containerd_reports_are_kept_wherever_a_poll_ends()
    {
        var random = new Random(1);
        var records = Enumerable.Range(0, 600).Select(index => $"2026-01-02T03:04:01.{index:d7}00Z "
            + $"std{(random.Next(2) == 0 ? "out" : "err")} F {new string('x', random.Next(12))}\n").ToList();
        foreach (var part in string.Concat(records).Chunk(300))
        {
            File.AppendAllText(_scratch["raw.cri"], part);
            CriLog.Copy(_scratch["raw"]);
            if (random.Next(3) == 0) Copy("");
        }

        Copy("");
        Assert.Equal(string.Concat(records), File.ReadAllText(_scratch["0.log"]));
    }

    [Fact]
    public void A_directory_that_is_full_at_the_start_is_used_once_it_has_space()
    {
        Assert.SkipUnless(Sandbox.IsPossible, "mounting needs root");
        var root = Directory.CreateDirectory(_scratch["log"]).FullName;
        Assert.Equal(0, Native.Mount("tmpfs", root, "tmpfs", 0, "nr_inodes=1"));
        List<string> warnings = [];
        var directory = LogDirectory.Open(_scratch["a"], null, root, new LineLogger(warnings.Add));
        Assert.Equal(0, Native.Unmount(root, Native.UnmountDetach));

        Assert.Contains("until space is freed", Assert.Single(warnings));
        directory!.Create(new() { Metadata = new() { Namespace = "n", Name = "p", Uid = "u" } }, "c", 0, _time);
        Assert.Equal(["n_p_u"], LogDirectory.Find(_scratch["a"])!.Entries);
    }

    [Fact]
    public void Dropped_output_is_skipped()
    {
        File.WriteAllBytes(_scratch["raw.floor"], [0]);
        Copy(new string('\0', LogRotator.DropSizeBytes) + "cut\nwhole\n");
        Assert.Equal(["stdout F whole"], Records(_scratch["0.log"]));
    }

    [Fact]
    public async Task A_pod_that_is_deleted_at_once_is_exported_and_an_agent_deletes_only_its_own_entries()
    {
        await using var tasks = new TaskSupervisor(NullLogger.Instance, _time);
        await using var first = Run("a", "job");
        await using var second = Run("b", new string('n', 253));
        new PodDirectory(_scratch["a"], "a").Delete();
        first.CopyAll();
        second.CopyAll();
        first.Sweep();
        Assert.Equal(["stdout F a", "stdout F b"], Links().SelectMany(Records));
        Assert.All(Links(), link => Assert.Matches(@"/(job|n+)_shop_main-[0-9a-f]{64}\.log$", link));

        first.Sweep();
        Assert.Equal(["stdout F b"], Links().SelectMany(Records));
        Assert.Null(LogDirectory.Open(_scratch["b"], LogDirectory.Disabled));
        Assert.Empty(Links().Concat(Directory.GetDirectories(_scratch["log/pods"])));

        IEnumerable<string> Links() => Directory.GetFiles(_scratch["log/containers"]).Order();

        LogExporter Run(string uid, string name)
        {
            var exporter = new LogExporter(LogDirectory.Open(_scratch[uid], _scratch["log"])!, tasks, _time);
            File.WriteAllText(new PodDirectory(_scratch[uid], uid).PrepareRun("main", 0) + ".log", uid);
            var pod = new Pod { Metadata = new() { Namespace = "shop", Name = name, Uid = uid } };
            exporter.Observe(pod, "main", 0, hasEnded: true);
            return exporter;
        }
    }

    [Fact]
    public void Streams_that_interrupt_each_other_are_copied_as_whole_lines_and_identically_after_a_crash()
    {
        var log = new TwoStreamLog(_scratch["raw"]);
        var random = new Random(2);
        var cursor = Array.Empty<byte>();
        for (var write = 0; write < 300; write++)
        {
            log.WriteRandom(random, lineBytesMax: write % 50 == 0 ? 40_000 : 30);
            if (random.Next(4) == 0) Copy("");
            if (write == 150) cursor = File.ReadAllBytes(_scratch["cursor"]);
        }

        Copy("", hasEnded: true);
        var first = File.ReadAllText(_scratch["0.log"]);
        File.WriteAllBytes(_scratch["cursor"], cursor);
        _time.Advance(TimeSpan.FromHours(1));
        Copy("", hasEnded: true);
        Copy("", hasEnded: true);

        Assert.Equal(first, File.ReadAllText(_scratch["0.log"]));
        foreach (var stream in (string[])["stdout", "stderr"])
        {
            var own = Records(_scratch["0.log"]).Where(record => record.StartsWith(stream));
            var text = string.Concat(own.Select(record => record[9..] + (record[7] == 'F' ? "\n" : "")));
            Assert.Equal(log.TextOf(stream == "stderr").TrimEnd('\n'), text.TrimEnd('\n'));
        }
    }

    [Fact]
    public void A_copy_continues_after_an_earlier_release_has_moved_the_cursor()
    {
        Copy("one\ntw");
        File.AppendAllText(_scratch["raw.log"], "o\n");
        File.AppendAllText(_scratch["0.log"], "2026-01-02T03:04:05.001000000Z stdout F o\n");
        using (var cursor = File.OpenWrite(_scratch["cursor"]))
        {
            cursor.Write(BitConverter.GetBytes(8L));
            cursor.Write(BitConverter.GetBytes(new FileInfo(_scratch["0.log"]).Length));
        }

        _time.Advance(TimeSpan.FromSeconds(1));
        Copy("three\n");
        Assert.Equal(["stdout F one", "stdout F o", "stdout F three"], Records(_scratch["0.log"]));
    }

    [Fact]
    public void Logs_without_exact_times_start_with_different_records()
    {
        File.WriteAllText(_scratch["raw.log"], "starting\n");
        using var source = FileLogSource.Open(_scratch["raw"])!;
        var starts = Enumerable.Range(0, 8).Select(replica =>
        {
            new CriLogWriter(_scratch[$"{replica}.log"], _scratch[$"{replica}.cursor"], _time).Copy(source, false);
            return File.ReadAllText(_scratch[$"{replica}.log"]);
        });

        // The shifts are hashes of the scratch directory, and a few may collide.
        Assert.InRange(starts.Distinct().Count(), 5, 8);
    }

    [Fact]
    public void A_file_is_rotated_only_after_a_whole_line()
    {
        for (var line = 0; line < 2; line++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            Copy($"{new string('x', 70_000)}\n", fileBytesMax: 20_000);
        }

        var tags = Records(_scratch["0.log.20260102-030407"]).Select(record => record[7]);
        Assert.Equal("PPPPF", string.Concat(tags));
    }

    public void Dispose() => _scratch.Dispose();

    /// <summary>Returns a file's records without their times, which must increase strictly.</summary>
    internal static List<string> Records(string path)
    {
        var records = File.ReadAllLines(path).Select(line => line.Split(' ', 2)).ToList();
        var times = records.ConvertAll(record => record[0]);
        Assert.All(times, time => Assert.Matches(@"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z$", time));
        Assert.Equal(times.Distinct().Order(StringComparer.Ordinal), times);
        return records.ConvertAll(record => record[1]);
    }

    private void Copy(string output, bool hasEnded = false, long fileBytesMax = 1 << 20)
    {
        File.AppendAllText(_scratch["raw.log"], output);
        using var source = FileLogSource.Open(_scratch["raw"])!;
        var writer = new CriLogWriter(_scratch["0.log"], _scratch["cursor"], _time, fileBytesMax);
        Assert.True(writer.Copy(source, hasEnded));
    }
}
