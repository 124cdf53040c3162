using System.Diagnostics;
using ControlPlane.Agent.Images.Layers;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Transfers;
using ControlPlane.Harness;
using ControlPlane.Images.Layers;

namespace ControlPlane.Tests.Agent.Transfers;

public sealed class VolumeArchiverTests : IDisposable
{
    private const string Listing = "find . -printf '%p %y %m %U %G %T@ %n %l\\n' | sort | od -c";

    private readonly Scratch _scratch = new();
    private string? _missed;

    public void Dispose()
    {
        foreach (var directory in Directory.GetDirectories(_scratch.DirectoryPath)) RecursiveDelete.Delete(directory);
        _scratch.Dispose();
    }

    [Fact]
    public async Task The_agent_and_GNU_tar_restore_every_kind_of_file()
    {
        await ShellAsync("""
            mkdir -p a/d/$(printf %0200d 0) gnu outside; echo swordfish >outside/secret; cd a
            seq 99999 >d/file; ln d/file hard; ln -s ../outside link; mkfifo pipe; : >empty; echo 1 >.wh.hard
            echo 2 >"$(printf 'a\377\n=')"; chmod 2750 d; chown 70:4000000000 empty || true; touch -d 1960-01-01 empty
            truncate -s 1T sparse hole; echo middle | dd of=sparse bs=1 seek=9999999999 conv=notrunc
            """);
        var directory = FileSyscalls.Open(_scratch["a"], FileSyscalls.DirectoryOnly);
        Assert.Equal(0, FileSyscalls.SetAttribute(directory, "hard", "user.a", [0, 255, 10]));
        Assert.Equal(0, FileSyscalls.SetAttribute(directory, "d", "user.overlay.opaque", [(byte)'y']));
        Assert.Equal(0, FileSyscalls.SetAttribute(directory, "hard", "user.b=c %3D%", [(byte)'1']));
        var acl = Convert.FromHexString(
            "0200000001000700ffffffff020007004600000004000500ffffffff10000700ffffffff20000500ffffffff");
        Assert.Equal(0, FileSyscalls.SetAttribute(directory, "d", "system.posix_acl_default", acl));
        _ = Native.Close(directory);

        var digest = Copy(_ => { });
        Assert.DoesNotContain("swordfish", File.ReadAllText(_scratch["tar"]));
        Assert.Equal("\0\u00ff\n", FileSyscalls.GetAttribute(_scratch["b/hard"], "user.a"));
        Assert.Equal("y", FileSyscalls.GetAttribute(_scratch["b/d"], "user.overlay.opaque"));
        Assert.NotNull(FileSyscalls.GetAttribute(_scratch["b/d"], "system.posix_acl_default"));
        Assert.Null(FileSyscalls.GetAttribute(_scratch["b/d/file"], "system.posix_acl_access"));
        Assert.Null(_missed);
        await ShellAsync("tar -xpf tar -C gnu --xattrs");
        foreach (var copy in (string[])["b", "gnu"])
        {
            Assert.Equal(await ShellAsync($"cd a; {Listing}"), await ShellAsync($"cd {copy}; {Listing}"));
            Assert.Equal(digest, DigestOf(copy));
            Assert.Equal("1", FileSyscalls.GetAttribute(_scratch[$"{copy}/hard"], "user.b=c %3D%"));
            await ShellAsync($"cmp a/hard {copy}/hard; cmp -i 9999990000 -n 99999 a/sparse {copy}/sparse");
        }

        await ShellAsync("echo x | dd of=b/hard bs=1 seek=300000 conv=notrunc");
        Assert.NotEqual(digest, DigestOf("b"));
    }

    [Fact]
    public async Task Files_may_shrink_vanish_or_become_symlinks_during_a_copy()
    {
        await ShellAsync("mkdir -p a/d outside; seq 99999 >a/d/1; touch a/d/2 a/e; echo swordfish >outside/2");
        var digest = Copy(count =>
        {
            if (count == 0 || !File.Exists(_scratch["a/e"])) return;
            File.Delete(_scratch["a/e"]);
            File.WriteAllText(_scratch["a/d/1"], "");
            Directory.Move(_scratch["a/d"], _scratch["a/moved"]);
            File.CreateSymbolicLink(_scratch["a/d"], _scratch["outside"]);
        });
        Assert.Equal(("", digest), (File.ReadAllText(_scratch["b/d/2"]), DigestOf("b")));
    }

    // The script runs while the copy reads "journal", after "cur" and before "new" and "old".
    [Theory]
    [InlineData("mv new/1 cur", "./cur/1 moved")]
    [InlineData("mkdir cur/more; mv new/1 cur/more", "./cur/more/1 moved")]
    [InlineData("mv old renamed", "./renamed moved")]
    [InlineData("truncate -s 9 journal", "./journal shrank")]
    [InlineData("echo x | dd of=journal conv=notrunc", "./journal changed")]
    [InlineData("echo x | dd of=journal conv=notrunc; echo more >>journal", "./journal changed")]
    [InlineData("mv new/* cur; rm -r old", "./cur/N moved, ./cur/N moved, ./cur/N moved, and 1 more changed")]
    [InlineData("rm -r old new/1", null)]
    [InlineData("echo more >>journal", null)]
    [InlineData("mv cur/0 new; touch cur/added; echo 2 >next; mv next journal", null)]
    public async Task A_copy_reports_what_it_has_missed(string script, string? expected)
    {
        await CopyDuringAsync(script, descriptorCount: 99);
        Assert.Matches($"^{expected?.Replace("N", "[1-4]")}$", _missed ?? "");
    }

    [Theory]
    [InlineData("cat old/1 >compacted; rm -r old", "./old vanished")]
    [InlineData("cat old/1 >>cur/0; rm -r old", "./old vanished")]
    [InlineData("cat old/1 >>cur/0; rm old/1", "a file in ./old vanished")]
    [InlineData("echo more >>journal; rm -r old", "./old vanished")]
    [InlineData("cat old/1 >new/compacted; rm -r old", null)]
    [InlineData("echo commit >db-wal; rm -r old", null)]
    [InlineData("rm -r old", null)]
    public async Task A_deleted_file_is_copied_and_else_is_missed_beside_a_lost_write(string script, string? expected)
    {
        await CopyDuringAsync(script, descriptorCount: 99);
        Assert.Null(_missed);
        Assert.Equal("data\n", File.ReadAllText(_scratch["b/old/1"]));

        await CopyDuringAsync(script, descriptorCount: 0);
        Assert.Equal(expected, _missed);
    }

    [Fact]
    public async Task A_deleted_symlink_is_copied_a_deleted_journal_is_not_and_a_moved_file_only_once()
    {
        await CopyDuringAsync("rm link old/app-journal; mv new/1 old/moved; echo 1 >>journal", descriptorCount: 99);
        Assert.Null(_missed);
        Assert.Equal("new/2 new/3 new/4 old/1 old/moved\n", await ShellAsync("cd b; echo new/* old/*"));
        Assert.Equal("../tar", new FileInfo(_scratch["b/link"]).LinkTarget);
    }

    [Fact]
    public void A_header_holds_a_size_of_more_than_8_GiB()
    {
        using var archive = new MemoryStream();
        new PaxWriter(archive).Begin(new(LayerEntryKind.File, "a") { SizeBytes = 10_000_000_001 });
        archive.Position = 0;
        Assert.Equal(10_000_000_001, new LayerReader(archive).Next()!.SizeBytes);
    }

    [Fact]
    public async Task The_directory_of_a_hook_gets_the_mode_of_the_root_that_it_replaces()
    {
        await ShellAsync("mkdir -m 777 a; umask 077; mkdir -p a/db/snapshot/data; ln -s db a/link");
        Assert.Equal(Copy(_ => { }, "db/snapshot/"), DigestOf("b"));
        Assert.Equal("b 777 b/data 700 ", await ShellAsync("find b -printf '%p %m '"));
        foreach (var path in (string[])["link", "link/snapshot", "db/../..", "/tmp", "db\0"])
        {
            Assert.Throws<IOException>(() => VolumeArchiver.OpenBelow(_scratch["a"], path));
        }
    }

    [Fact]
    public async Task An_import_stops_at_the_capacity_which_excludes_holes()
    {
        await ShellAsync("mkdir a; head -c 8192 /dev/urandom | tee a/1 >a/2; truncate -s 1G a/2");
        Assert.Equal(Copy(_ => { }, capacityBytes: 16_384), DigestOf("b"));
        RecursiveDelete.Delete(_scratch["b"]);
        Assert.Contains("exceeds", Assert.Throws<IOException>(() => Copy(_ => { }, capacityBytes: 16_383)).Message);
    }

    [Fact(Explicit = true)]
    public async Task A_very_fragmented_file_is_copied_without_reading_a_hole()
    {
        const long Extents = 16_500;
        Directory.CreateDirectory(_scratch["a"]);
        using (var file = File.OpenHandle(_scratch["a/disk"], FileMode.Create, FileAccess.Write))
        {
            for (var i = 1L; i < Extents; i++) RandomAccess.Write(file, "x"u8, i << 20);
            RandomAccess.Write(file, "x"u8, 1L << 39);
            RandomAccess.SetLength(file, 1L << 40);
        }

        var readBytes = 0L;
        var digest = Copy(count => Assert.True((readBytes += count) <= Extents * 4096), capacityBytes: Extents * 4096);
        await ShellAsync("mkdir gnu; tar -xf tar -C gnu");
        Assert.Equal((digest, digest), (DigestOf("b"), DigestOf("gnu")));
    }

    [Fact]
    public void An_attribute_that_the_destination_cannot_store_is_reported()
    {
        using var archive = new MemoryStream();
        var headers = new PaxWriter(archive);
        var directory = FileSyscalls.Open(_scratch.DirectoryPath, FileSyscalls.DirectoryOnly);
        var (user, group, _) = FileSyscalls.OwnerOf(directory)!.Value;
        _ = Native.Close(directory);
        headers.Begin(
            new(LayerEntryKind.File, "f") { User = user, Group = group, Attributes = [new("system.x", [1])] });
        headers.Finish();
        archive.Position = 0;
        using var writer = new LayerWriter(_scratch["b"]) { IsVolume = true };
        writer.Write(new(archive));
        Assert.Equal("set system.x on ./f", writer.FirstLoss);
    }

    private async Task CopyDuringAsync(string script, int descriptorCount)
    {
        await ShellAsync("""
            rm -rf a b; mkdir -p a/cur a/new a/old; cd a; touch cur/0 new/1 new/2 new/3 new/4 old/app-journal
            echo data >old/1; seq 99999 >journal; printf 'SQLite format 3' >db; truncate -s 512 db
            touch -d 2000-01-01 journal db; ln -s ../tar link
            """);
        var budget = new DescriptorBudget(descriptorCount);
        var hasRun = false;
        var digest = Copy(RunOnce, budget: budget);
        Assert.Equal(digest, DigestOf("b"));
        Assert.Equal(descriptorCount, Enumerable.Range(0, descriptorCount + 1).Count(_ => budget.TryAcquire()));

        void RunOnce(int count)
        {
            // Only "journal" is larger.
            if (count <= 512 || hasRun) return;
            hasRun = true;

            // Birth times come from a clock that advances in ticks, so wait for the next one.
            const string Wait = "now=$(date +%s.%N); until touch tick; find tick -newermt @$now | grep .; do :; done";
            using var shell = Process.Start("sh", ["-ec", $"exec >/dev/null 2>&1; cd $0; {Wait}; cd a; {script}",
                _scratch.DirectoryPath]);
            shell.WaitForExit();
            Assert.Equal(0, shell.ExitCode);
        }
    }

    private string Copy(
        Action<int> onRead, string subPath = ".", long? capacityBytes = null, DescriptorBudget? budget = null)
    {
        using var archive = File.Create(_scratch["tar"]);
        using var top = VolumeArchiver.OpenBelow(_scratch["a"], subPath);
        var missed = new MissedFiles { Budget = budget ?? DescriptorBudget.Shared };
        var path = $"/proc/self/fd/{top.DangerousGetHandle()}";
        var digest = VolumeArchiver.Write(path, archive, onRead, _scratch["a"], missed, _scratch.DirectoryPath);
        _missed = missed.Summary;
        archive.Position = 0;
        using var writer = new LayerWriter(_scratch["b"]) { IsVolume = true, CapacityBytes = capacityBytes };
        writer.Write(new(archive));
        return digest;
    }

    private string DigestOf(string name) => VolumeArchiver.Write(_scratch[name], Stream.Null, _ => { });

    private async Task<string> ShellAsync(string script)
    {
        var result = await BinaryProcess.RunAsync("sh", _scratch.DirectoryPath, null, ["-ec", script]);
        Assert.True(result.ExitCode == 0, $"{result}");
        return result.Output;
    }
}
