using ControlPlane.Harness;

namespace ControlPlane.Tests.Platform;

public sealed class AtomicFileTests : IDisposable
{
    private readonly Scratch _scratch = new();

    [Fact]
    public void Readers_see_whole_files_while_several_writers_replace_one_with_the_longest_name()
    {
        var path = _scratch[new('n', 255)];
        Parallel.For(0, 100, writer =>
        {
            AtomicFile.Write(path, new string((char)writer, 50_000), AtomicFile.OwnerOnly, Durability.ProcessCrash);
            var read = File.ReadAllText(path);
            Assert.Equal(new string(read[0], 50_000), read);
        });
        Assert.Equal([path], Directory.GetFiles(_scratch.DirectoryPath));
    }

    [Fact]
    public void A_failed_write_leaves_no_temporary_file()
    {
        var path = Directory.CreateDirectory(_scratch["taken"]).FullName;
        Assert.ThrowsAny<IOException>(() => AtomicFile.Write(path, "new", AtomicFile.OwnerOnly, Durability.PowerLoss));
        Assert.Empty(Directory.GetFiles(_scratch.DirectoryPath));
    }

    [Fact]
    public void The_umask_does_not_narrow_the_mode()
    {
        const UnixFileMode Mode = AtomicFile.WorldReadable | UnixFileMode.OtherWrite;
        AtomicFile.Write(_scratch["file"], "", Mode, Durability.ProcessCrash);
        Assert.Equal(Mode, File.GetUnixFileMode(_scratch["file"]));
    }

    [Fact]
    public void Only_a_secret_follows_a_symbolic_link_and_it_is_private()
    {
        var link = _scratch["link"];
        var target = _scratch["volume/key"];
        File.CreateSymbolicLink(link, target);
        AtomicFile.WriteSecret(link, "secret");
        AtomicFile.Write(link, "other", AtomicFile.WorldReadable, Durability.ProcessCrash);
        Assert.Equal(("other", "secret"), (File.ReadAllText(link), File.ReadAllText(target)));
        Assert.Equal(AtomicFile.OwnerOnly, File.GetUnixFileMode(target));
        Assert.Equal(AtomicFile.OwnerOnly | UnixFileMode.UserExecute, File.GetUnixFileMode(_scratch["volume"]));
    }

    public void Dispose() => _scratch.Dispose();
}
