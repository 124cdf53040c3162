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
        var acl = Convert.FromHexString(
            "0200000001000700ffffffff020007004600000004000500ffffffff10000700ffffffff20000500ffffffff");
        Assert.Equal(0, FileSyscalls.SetAttribute(directory, "d", "system.posix_acl_default", acl));
        _ = Native.Close(directory);

        var digest = Copy(_ => { });
        Assert.DoesNotContain("swordfish", File.ReadAllText(_scratch["tar"]));
        Assert.Equal("\0\u00ff\n", FileSyscalls.GetAttribute(_scratch["b/hard"], "user.a"));
        Assert.NotNull(FileSyscalls.GetAttribute(_scratch["b/d"], "system.posix_acl_default"));
        Assert.Null(FileSyscalls.GetAttribute(_scratch["b/d/file"], "system.posix_acl_access"));
        await ShellAsync("tar -xpf tar -C gnu");
        foreach (var copy in (string[])["b", "gnu"])
        {
            Assert.Equal(await ShellAsync($"cd a; {Listing}"), await ShellAsync($"cd {copy}; {Listing}"));
            Assert.Equal(digest, DigestOf(copy));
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

    [Fact]
    public void A_header_holds_a_size_of_more_than_8_GiB()
    {
        using var archive = new MemoryStream();
        new PaxWriter(archive).Begin(new(LayerEntryKind.File, "a") { SizeBytes = 10_000_000_001 });
        archive.Position = 0;
        Assert.Equal(10_000_000_001, new LayerReader(archive).Next()!.SizeBytes);
    }

    private string Copy(Action<int> onRead)
    {
        using var archive = File.Create(_scratch["tar"]);
        var digest = VolumeArchiver.Write(_scratch["a"], archive, onRead);
        archive.Position = 0;
        using var writer = new LayerWriter(_scratch["b"]) { IsVolume = true };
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
