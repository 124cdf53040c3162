using System.Diagnostics;
using ControlPlane.Agent.Images.Layers;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Transfers;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Transfers;

public sealed class MomentArchiverTests(ITestOutputHelper output) : IAsyncDisposable, IVolumeWriters
{
    private const string Listing = "find . -printf '%p %y %m %T@ %n %l\\n' | sort; find . -type f | sort | xargs cksum";

    private readonly Scratch _scratch = new();
    private BinaryProcess? _writer;
    private Action? _beforePause;
    private Action<ProcessPause>? _onPaused;
    private TimeSpan _pauseLimit = VolumeWriters.PauseMax;
    private TimeSpan _longestPause;
    private long _stagingBytes = long.MaxValue;

    public async ValueTask DisposeAsync()
    {
        if (_writer is not null)
        {
            _writer.KillTree();
            await _writer.DisposeAsync();
        }

        _scratch.Dispose();
    }

    string? IVolumeWriters.Pause(Action<ProcessPause> action)
    {
        _beforePause?.Invoke();
        var clock = Stopwatch.StartNew();
        int[] leaders = _writer is null ? [] : [_writer.Id];
        using var pause = new ProcessPause(() => ProcessTable.FindMembers(leaders, []), _pauseLimit);
        if (pause.IsHeld)
        {
            _onPaused?.Invoke(pause);
            action(pause);
        }

        if (clock.Elapsed > _longestPause) _longestPause = clock.Elapsed;
        return pause.IsHeld ? null : pause.Obstacle ?? "the pause was too short";
    }

    [Theory]
    [InlineData("rm -r old a; echo 2 >>new")]
    [InlineData("mv old renamed; mv a renamed/1; chmod 700 renamed")]
    [InlineData("rm -r old; ln -s kept old; rm link; mkdir link; echo 1 >link/file")]
    [InlineData("echo 2 >>hard; ln a old/another; truncate -s 1M new; mkfifo pipe")]
    [InlineData("chmod 700 . old; echo 7 >old/1; touch -d 2001-01-01 old/1; echo 1 >.controlplane-deleted")]
    public async Task A_backup_has_the_volume_as_it_was_during_the_pause(string script)
    {
        await ShellAsync("""
            mkdir -p volume/old/d volume/kept; cd volume; echo 1 | tee a old/1 old/d/2 kept/1 new; ln kept/1 hard
            ln -s a link
            """);
        _beforePause = () => Run($"cd volume; {script}");
        Assert.Null(BackUp());
        Assert.Equal(await ShellAsync($"cd volume; {Listing}"), await ShellAsync($"cd copy; {Listing}"));
    }

    [Fact(Explicit = true)]
    public async Task Files_that_were_streamed_are_replaced_or_deleted_also_by_GNU_tar_and_need_no_staging()
    {
        await ShellAsync("mkdir -p volume/d; cd volume; head -c 1M /dev/urandom | tee idle gone >d/1; echo 1 >small");
        await WaitUntilSettledAsync("volume/small");
        await ShellAsync("echo 1 >volume/busy");
        _stagingBytes = 64 << 10;
        _beforePause = () => Run("cd volume; rm -r gone d; echo 2 >small");
        Assert.Null(BackUp());
        await ShellAsync("mkdir gnu; tar -xpf tar -C gnu; cd gnu; "
            + "xargs -0 rm -rf .controlplane-deleted <.controlplane-deleted; diff -r . ../volume; diff -r . ../copy");

        _beforePause = () => Run("echo 2 >>volume/idle");
        await ShellAsync("echo 2 >volume/busy");
        Assert.Null(BackUp());
        await ShellAsync("diff -r volume copy");
    }

    [Fact(Explicit = true)]
    public async Task A_write_to_a_page_that_is_already_dirty_is_noticed_after_its_mapping_is_gone()
    {
        await StartAsync("""
            exec /usr/bin/python3 -c "
            import mmap, os, time
            file = open('volume/map', 'w+b'); file.truncate(4096); page = mmap.mmap(file.fileno(), 0)
            page[0] = 65; print('writing', flush=True)
            while not os.path.exists('go'): time.sleep(0.01)
            page[0] = 66; page.close(); open('done', 'w')"
            """);
        await WaitUntilSettledAsync("volume/map");
        await ShellAsync("echo 1 >volume/busy");
        _beforePause = () => Run("touch go; until [ -e done ]; do sleep 0.01; done");
        Assert.Null(BackUp());
        Assert.Equal("B", await ShellAsync("head -c 1 copy/map"));
    }

    [Theory(Explicit = true)]
    [InlineData(0, "they did not stop in time")]
    [InlineData(3, "the pause was too short")]
    public async Task A_missed_pause_resumes_the_writer_and_gives_an_incomplete_backup_with_every_file(
        int limitSeconds, string reason)
    {
        await StartAsync("""
            append() { echo . >>volume/log; echo . >>volume/other; }
            append; echo writing; while :; do append; done
            """);
        _pauseLimit = TimeSpan.FromSeconds(limitSeconds);
        _onPaused = pause => Assert.True(SpinWait.SpinUntil(() => !pause.IsHeld, TestTimeout.Value));
        Assert.Equal($"./log changed, and {reason}", BackUp());
        var copiedBytes = new FileInfo(_scratch["copy/log"]).Length;
        await Eventually.UntilAsync(
            () => new FileInfo(_scratch["volume/log"]).Length > copiedBytes + 100, () => "the writer is still stopped");
    }

    [Fact(Explicit = true)]
    public async Task A_volume_that_has_come_to_rest_is_whole_after_a_missed_pause()
    {
        await ShellAsync("mkdir volume; echo 1 | tee volume/a >volume/b");
        _pauseLimit = TimeSpan.Zero;
        Assert.Null(BackUp());
        await ShellAsync("diff -r volume copy");
    }

    [Fact(Explicit = true)]
    public async Task One_growing_file_is_whole_without_a_pause_and_without_staging()
    {
        await StartAsync("echo 1 >volume/log; echo writing; while :; do echo . >>volume/log; sleep 0.01; done");
        _pauseLimit = TimeSpan.Zero;
        _stagingBytes = 0;
        Assert.Null(BackUp());
        await ShellAsync("test -s copy/log; cmp -n $(stat -c %s copy/log) copy/log volume/log");
    }

    [Fact(Explicit = true)]
    public async Task An_idle_transaction_without_a_journal_on_disk_makes_the_backup_incomplete()
    {
        await StartAsync("""
            /usr/bin/python3 -c "
            import sqlite3, time
            db = sqlite3.connect('volume/app.db', isolation_level=None)
            db.executescript('pragma journal_mode=memory; pragma cache_size=10; create table t(a); begin')
            db.executemany('insert into t values(zeroblob(3900))', [()] * 100)
            print('writing', flush=True); time.sleep(999)"
            """);
        await WaitUntilSettledAsync("volume/app.db");
        Assert.Equal("./app.db changed, and it has uncommitted pages and no journal", BackUp());
    }

    [Theory(Explicit = true)]
    [InlineData("delete")]
    [InlineData("wal")]
    [InlineData("mmap")]
    public Task A_backup_under_writes_keeps_an_invariant_across_files(string program) =>
        BackUpUnderWritesAsync(program, sizeMiB: 8, count: 2);

    [Theory(Explicit = true)]
    [InlineData("delete", 5)]
    [InlineData("wal", 0)]
    public async Task Databases_and_a_log_under_writes_are_of_one_moment_without_a_pause(
        string mode, int busyTimeoutSeconds)
    {
        _pauseLimit = TimeSpan.Zero;
        _beforePause = () => Run("ln acked volume/log");
        var count = await BackUpUnderWritesAsync(mode, sizeMiB: 2, count: 1, busyTimeoutSeconds);
        Assert.InRange(count - new FileInfo(_scratch["copy/log"]).Length, 0, 1);
    }

    [Theory(Explicit = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "backups")]
    [InlineData("delete")]
    [InlineData("truncate")]
    [InlineData("persist")]
    [InlineData("wal")]
    [InlineData("memory")]
    [InlineData("off")]
    public Task SQLite_under_writes_is_whole_in_every_journal_mode_without_a_pause(string mode)
    {
        _pauseLimit = TimeSpan.Zero;
        return BackUpUnderWritesAsync(mode, sizeMiB: 20, count: 3, busyTimeoutSeconds: 5);
    }

    [Theory(Explicit = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "backups")]
    [InlineData("delete")]
    [InlineData("truncate")]
    [InlineData("persist")]
    [InlineData("wal")]
    [InlineData("memory")]
    [InlineData("off")]
    [InlineData("mmap")]
    [InlineData("postgres")]
    public Task Twenty_backups_under_writes_are_whole_and_fail_no_write(string program) =>
        BackUpUnderWritesAsync(program, sizeMiB: 20, count: 20);

    [Theory(Explicit = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "backups")]
    [InlineData("wal", 300)]
    [InlineData("log", 300)]
    [InlineData("wal", 10 << 10)]
    [InlineData("log", 10 << 10)]
    public Task A_large_file_under_writes_gets_a_whole_backup(string program, int sizeMiB)
    {
        TestTimeout.RaiseTo(TimeSpan.FromMinutes(15));
        return BackUpUnderWritesAsync(program, sizeMiB, count: 1);
    }

    /// <returns>The second count of the last backup.</returns>
    private async Task<long> BackUpUnderWritesAsync(string program, int sizeMiB, int count, int busyTimeoutSeconds = 0)
    {
        var (write, check) = BusyPrograms.Of(program, sizeMiB, busyTimeoutSeconds);
        await StartAsync(write);
        var acked = 0L;
        var second = 0L;
        for (var backup = 0; backup < count; backup++)
        {
            var earlier = acked;
            acked = await Eventually.BecomesAsync(
                () => Task.FromResult(new FileInfo(_scratch["acked"]).Length), now => now > earlier);
            Assert.Null(BackUp());
            var result = (await ShellAsync(check)).Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries);
            Assert.Equal("ok", result[0]);
            var first = long.Parse(result[1]);
            Assert.InRange(first, acked, long.MaxValue);
            second = long.Parse(result[2]);
            Assert.InRange(first - second, 0, 1);
        }

        File.WriteAllText(_scratch["stop"], "");
        await _writer!.WaitForLineAsync("no write failed");
        output.WriteLine($"{program}, {sizeMiB} MiB: the longest pause took {_longestPause.TotalMilliseconds:f0} ms");
        return second;
    }

    // Under a shell, as under a shim, because the children of this process are not paused.
    private async Task StartAsync(string script)
    {
        await ShellAsync("mkdir -m 777 volume; chmod 777 .; touch acked");
        _writer = BinaryProcess.Start(
            "sh", _scratch.DirectoryPath, null, ["-c", "sh -ec \"$0\" && exec sleep infinity", script]);
        await _writer.WaitForLineAsync("writing");
    }

    private Task WaitUntilSettledAsync(string file) => Eventually.UntilAsync(
        () => DateTime.UtcNow - File.GetLastWriteTimeUtc(_scratch[file]) > TimeSpan.FromSeconds(1.1), () => file);

    /// <returns>What the backup has missed.</returns>
    private string? BackUp()
    {
        RecursiveDelete.Delete(_scratch["copy"]);
        using var archive = File.Create(_scratch["tar"]);
        using var volume = VolumeArchiver.OpenBelow(_scratch["volume"], ".");
        var missed = new MissedFiles();
        var budget = new StagingBudget(_ => _stagingBytes);
        string digest;
        using (var staging = new StagingArea(_scratch.DirectoryPath) { Budget = budget })
        {
            var archiver = new MomentArchiver((int)volume.DangerousGetHandle(), archive, staging, _ => { });
            digest = archiver.Write(this, missed);
        }

        archive.Position = 0;
        using var writer = new LayerWriter(_scratch["copy"]) { IsVolume = true };
        writer.Write(new(archive));
        Assert.Equal(digest, MomentArchiver.DigestOf(_scratch["copy"], _ => { }));
        Assert.Empty(Directory.GetDirectories(_scratch.DirectoryPath, ".staging-*"));
        Assert.True(budget.TryReserve(_scratch.DirectoryPath, _stagingBytes));
        return missed.Summary;
    }

    private void Run(string script)
    {
        using var shell = Process.Start("sh", ["-ec", $"cd $0; {script}", _scratch.DirectoryPath]);
        shell.WaitForExit();
        Assert.Equal(0, shell.ExitCode);
    }

    private async Task<string> ShellAsync(string script)
    {
        var result = await BinaryProcess.RunAsync("sh", _scratch.DirectoryPath, null, ["-ec", script]);
        Assert.True(result.ExitCode == 0, $"{result}");
        return result.Output;
    }
}
