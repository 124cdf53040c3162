using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Runtimes;

public sealed class VolumeFillerTests : IDisposable
{
    private readonly Scratch _scratch = new();

    public VolumeFillerTests()
    {
        Write("low/srv/a", "low/srv/sub/b", "high/srv/a", "secret/key");
        File.CreateSymbolicLink(_scratch["high/www"], "/srv");
        File.CreateSymbolicLink(_scratch["high/srv/link"], _scratch["secret"]);
        Directory.CreateDirectory(_scratch["volumes/v"]);
    }

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public void An_empty_volume_gets_the_merged_layers_and_no_symlink_leaves_the_image()
    {
        Write("volumes/.v.filling/interrupted");
        Assert.Equal(["a", "link", "sub"], Fill("/www"));
        Assert.Equal("high/srv/a", File.ReadAllText(_scratch["volumes/v/a"]));
        Assert.Equal("low/srv/sub/b", File.ReadAllText(_scratch["volumes/v/sub/b"]));
        Assert.Equal(_scratch["secret"], new FileInfo(_scratch["volumes/v/link"]).LinkTarget);
    }

    [Theory]
    [InlineData("/srv/link")]
    [InlineData("/srv/a")]
    [InlineData("/none")]
    public void Only_a_directory_of_the_image_is_copied(string path) => Assert.Empty(Fill(path));

    [Fact]
    public void A_volume_with_data_is_left_alone()
    {
        Write("volumes/v/mine");
        Assert.Equal(["mine"], Fill("/srv"));
    }

    [Fact]
    public void An_interrupted_move_is_completed()
    {
        Write("volumes/v/moved", "volumes/.v.filled/rest");
        Assert.Equal(["moved", "rest"], Fill("/srv"));
    }

    [Fact]
    public void A_failed_copy_leaves_nothing_behind()
    {
        // The deepest path fits below the layer, but not below the longer name of the volume.
        var deep = _scratch["high/srv"];
        while (deep.Length < 3950) deep = Directory.CreateDirectory(Path.Join(deep, new string('d', 50))).FullName;
        var volume = Directory.CreateDirectory(_scratch[$"other/{new string('v', 200)}"]).FullName;
        Assert.ThrowsAny<IOException>(() => VolumeFiller.Fill(volume, new([_scratch["high"]]), "/srv", 0, false));
        Assert.Equal([volume], Directory.GetFileSystemEntries(_scratch["other"]));
    }

    private List<string?> Fill(string path)
    {
        VolumeFiller.Fill(_scratch["volumes/v"], new([_scratch["high"], _scratch["low"]]), path, 0, keepsOwner: false);
        Assert.Single(Directory.GetFileSystemEntries(_scratch["volumes"]));
        return [.. Directory.GetFileSystemEntries(_scratch["volumes/v"]).Select(Path.GetFileName).Order()];
    }

    private void Write(params string[] paths)
    {
        foreach (var path in paths)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(_scratch[path])!);
            File.WriteAllText(_scratch[path], path);
        }
    }
}
