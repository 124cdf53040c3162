using System.IO.Compression;
using ControlPlane.Harness;
using ControlPlane.PluginHosting;

namespace ControlPlane.Tests.Plugins;

public sealed class EmbeddedLoaderTests
{
    [Fact]
    public void Nothing_is_written_unless_the_whole_loader_fits()
    {
        using var scratch = new Scratch();
        Directory.CreateDirectory(scratch["source"]);
        File.WriteAllText(scratch["source/loader"], "12345");
        ZipFile.CreateFromDirectory(scratch["source"], scratch["loader.zip"]);
        using var zip = ZipFile.OpenRead(scratch["loader.zip"]);
        var path = scratch["loader"];

        var error = Assert.Throws<IOException>(() => EmbeddedLoader.Extract(zip.Entries[0], path, freeBytes: 4));
        Assert.Contains("needs 1 MiB", error.Message);
        Assert.False(File.Exists(path));

        EmbeddedLoader.Extract(zip.Entries[0], path, freeBytes: 5);
        Assert.Equal("12345", File.ReadAllText(path));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserExecute, File.GetUnixFileMode(path));
    }
}
