using System.Diagnostics;
using ControlPlane.Agent.Images.Layers;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Transfers;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Transfers;

/// <summary>Python's SQLite, with its default timeout, writes and checks the databases.</summary>
public sealed class SqliteSnapshotTests : IDisposable
{
    // Each commit adds a row, and rewrites pages all over the file. The file "acked" has a byte for each commit.
    private const string Writer = """
        import os, random, sqlite3, sys, time
        mode, rows, reconnects = sys.argv[1], int(sys.argv[2]) * 256, sys.argv[3] == 'True'
        def connect():
            db = sqlite3.connect('volume/app.db')
            db.executescript(f'pragma journal_mode={mode}; pragma synchronous=off; pragma wal_autocheckpoint=100')
            return db
        db = connect()
        db.executescript('create table blobs(id integer primary key, n, data); create table commits(n)')
        with db: db.executemany('insert into blobs values(?, 0, zeroblob(3900))', ((i,) for i in range(rows)))
        acked = open('acked', 'ab', buffering=0)
        print('writing', flush=True)
        random.seed(1)
        while not os.path.exists('stop'):
            with db:
                db.execute('insert into commits values(1)')
                for _ in range(10):
                    db.execute('update blobs set n = n + 1, data = randomblob(3900) where id = ?',
                        (random.randrange(rows),))
            acked.write(b'.')
            if reconnects: db.close()
            time.sleep(0.005)
            if reconnects: db = connect()
        print('no write failed')
        """;

    private const string Checker = """
        import sqlite3
        db = sqlite3.connect('copy/app.db')
        one = lambda query: db.execute(query).fetchone()[0]
        commits = one('select count(*) from commits')
        print(one('pragma integrity_check'), one('select sum(n) from blobs') - 10 * commits, commits)
        """;

    private readonly Scratch _scratch = new();

    public SqliteSnapshotTests() => Directory.CreateDirectory(_scratch["volume"]);

    public void Dispose() => _scratch.Dispose();

    [Theory(Explicit = true)]
    [InlineData("delete", false)]
    [InlineData("persist", false)]
    [InlineData("wal", false)]
    [InlineData("wal", true)]
    public Task A_backup_under_writes_has_every_earlier_commit(string mode, bool reconnects) =>
        BackUpUnderWritesAsync(mode, reconnects, sizeMiB: 20, count: 4);

    [Theory(Explicit = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "backups")]
    [InlineData("delete")]
    [InlineData("wal")]
    public Task Twenty_backups_of_200_MiB_are_intact_and_fail_no_write(string mode) =>
        BackUpUnderWritesAsync(mode, reconnects: false, sizeMiB: 200, count: 20);

    // The compaction runs at each step of a backup in turn, unless the backup's locks keep it out.
    [Theory(Explicit = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "backups")]
    [InlineData("delete", "vacuum")]
    [InlineData("wal", "vacuum; pragma wal_checkpoint(truncate)")]
    [InlineData("delete", "pragma incremental_vacuum")]
    [InlineData("wal", "pragma incremental_vacuum; pragma wal_checkpoint(truncate)")]
    public async Task A_backup_is_intact_whenever_the_database_is_compacted(string mode, string compaction)
    {
        await PythonAsync($"""
            import sqlite3
            db = sqlite3.connect('app.db')
            db.executescript('pragma auto_vacuum=incremental; pragma journal_mode={mode}; create table commits(n); '
                'create table blobs(n, data); insert into commits values(1)')
            with db: db.executemany('insert into blobs values(?, randomblob(3900))', [(0,)] * 40 + [(1,)] * 10)
            with db: db.execute('delete from blobs where n = 0')
            db.close()
            """);
        var script = $"import sqlite3; sqlite3.connect('volume/app.db', timeout=0).executescript('{compaction}')";
        var stepCount = 1;
        var shrunkCount = 0;
        for (var target = 0; target < stepCount; target++)
        {
            RecursiveDelete.Delete(_scratch["volume"]);
            Directory.CreateDirectory(_scratch["volume"]);
            File.Copy(_scratch["app.db"], _scratch["volume/app.db"]);
            File.SetLastWriteTimeUtc(_scratch["volume/app.db"], DateTime.UtcNow);
            var step = 0;
            BackUp(_ =>
            {
                if (step++ != target) return;
                var start = new ProcessStartInfo("/usr/bin/python3", ["-c", script])
                {
                    WorkingDirectory = _scratch.DirectoryPath,
                    RedirectStandardError = true,
                };
                using var python = Process.Start(start)!;
                Assert.Matches("^$|database is locked", python.StandardError.ReadToEnd());
            });
            stepCount = Math.Max(stepCount, step);
            Assert.Equal("ok 0 1", await PythonAsync(Checker));
            if (new FileInfo(_scratch["copy/app.db"]).Length < new FileInfo(_scratch["app.db"]).Length) shrunkCount++;
        }

        Assert.InRange(shrunkCount, 2, stepCount - 1);
    }

    [Theory]
    [InlineData("delete", "app.db-journal")]
    [InlineData("wal", "app.db-wal")]
    public async Task The_journal_of_a_killed_writer_is_copied_unchanged(string mode, string journal)
    {
        await PythonAsync($"""
            import os, sqlite3
            db = sqlite3.connect('volume/app.db')
            db.executescript('pragma journal_mode={mode}; pragma cache_size=1; create table commits(n); '
                'create table blobs(n, data); insert into blobs values(10, 0); insert into commits values(1)')
            db.executemany('insert into blobs values(1, zeroblob(3900))', [()] * 200)
            open('volume/app.db-a', 'w')
            os._exit(0)
            """);

        var digest = BackUp();

        Assert.True(File.Exists(_scratch[$"copy/{journal}"]));
        Assert.Equal(VolumeArchiver.Write(_scratch["volume"], Stream.Null, _ => { }), digest);
        Assert.Equal(VolumeArchiver.Write(_scratch["copy"], Stream.Null, _ => { }), digest);
        Assert.Equal("ok 0 1", await PythonAsync(Checker));
        Assert.Empty(Directory.GetFiles(_scratch.DirectoryPath, ".staged-*"));
    }

    [Theory(Explicit = true)]
    [InlineData("memory")]
    [InlineData("off")]
    public async Task An_idle_transaction_without_a_journal_on_disk_makes_the_backup_incomplete(string mode)
    {
        await using var writer = BinaryProcess.Start("/usr/bin/python3", _scratch.DirectoryPath, null, ["-c", $"""
            import os, sqlite3, time
            db = sqlite3.connect('volume/app.db', isolation_level=None)
            db.executescript('pragma journal_mode={mode}; pragma cache_size=10; create table t(a); begin')
            db.executemany('insert into t values(zeroblob(3900))', [()] * 100)
            os.utime('volume/app.db', (0, 0))
            print('waiting', flush=True)
            time.sleep(999)
            """]);
        await writer.WaitForLineAsync("waiting");
        var missed = new MissedFiles();
        VolumeArchiver.Write(_scratch["volume"], Stream.Null, _ => { }, null, missed, _scratch.DirectoryPath);
        Assert.Equal("./app.db changed", missed.Summary);
    }

    [Fact]
    public void A_journal_that_is_a_symlink_is_not_followed()
    {
        File.WriteAllText(_scratch["outside"], "swordfish");
        File.WriteAllText(_scratch["volume/app.db"], "SQLite format 3".PadRight(512, '\0'));
        File.CreateSymbolicLink(_scratch["volume/app.db-wal"], _scratch["outside"]);

        BackUp();

        Assert.DoesNotContain("swordfish", File.ReadAllText(_scratch["tar"]));
        Assert.Equal(_scratch["outside"], new FileInfo(_scratch["copy/app.db-wal"]).LinkTarget);
    }

    private async Task BackUpUnderWritesAsync(string mode, bool reconnects, int sizeMiB, int count)
    {
        await using var writer = BinaryProcess.Start(
            "/usr/bin/python3", _scratch.DirectoryPath, null, ["-c", Writer, mode, $"{sizeMiB}", $"{reconnects}"]);
        await writer.WaitForLineAsync("writing");
        var acked = 0L;
        for (var backup = 0; backup < count; backup++)
        {
            var earlier = acked;
            acked = await Eventually.BecomesAsync(
                () => Task.FromResult(new FileInfo(_scratch["acked"]).Length), now => now > earlier);
            BackUp();
            var result = (await PythonAsync(Checker)).Split(' ');
            Assert.Equal(["ok", "0"], result[..^1]);
            Assert.InRange(long.Parse(result[^1]), acked, long.MaxValue);
        }

        File.WriteAllText(_scratch["stop"], "");
        await writer.WaitForLineAsync("no write failed");
    }

    private string BackUp(Action<int>? onRead = null)
    {
        RecursiveDelete.Delete(_scratch["copy"]);
        using var archive = File.Create(_scratch["tar"]);
        var missed = new MissedFiles();
        onRead ??= _ => { };
        var digest = VolumeArchiver.Write(_scratch["volume"], archive, onRead, null, missed, _scratch.DirectoryPath);
        Assert.Null(missed.Summary);
        archive.Position = 0;
        using var writer = new LayerWriter(_scratch["copy"]) { IsVolume = true };
        writer.Write(new(archive));
        return digest;
    }

    private async Task<string> PythonAsync(string script)
    {
        var result = await BinaryProcess.RunAsync("/usr/bin/python3", _scratch.DirectoryPath, null, ["-c", script]);
        Assert.True(result.ExitCode == 0, $"{result}");
        return result.Output.Trim();
    }
}
