using System.Collections.Immutable;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Volumes;

public sealed class UsedCopyTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Undoing_a_move_keeps_the_copy_only_if_a_pod_has_mounted_it(bool wasMounted)
    {
        using var scratch = new Scratch();
        var copy = new PersistentVolume { Metadata = new() { Name = "copy-1" }, Spec = new() { Csi = new("", "c") } };
        var path = Directory.CreateDirectory(scratch["volumes/c"]).FullName;
        if (wasMounted) new VolumeDirectories(scratch.DirectoryPath).Ensure(copy, wasUsed: false);

        // As a cluster backup from during the move has it.
        var uncommitted = ImmutableDictionary<string, string>.Empty.Add(LocalVolumeAnnotations.Replaces, "source");
        var restarted = new VolumeDirectories(scratch.DirectoryPath);
        restarted.Remove(copy with { Metadata = copy.Metadata with { Annotations = uncommitted } }, default);
        Assert.Equal(wasMounted, Directory.Exists(path));

        restarted.Remove(copy, default);
        Assert.Empty(Directory.GetFileSystemEntries(restarted.Root));
    }
}
