using System.Collections.Immutable;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Views;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Volumes;

public sealed class VolumeSafetyTests
{
    [Fact]
    public void Undoing_a_move_deletes_its_copy_only_if_no_pod_has_used_it()
    {
        using var scratch = new Scratch();
        var directories = new VolumeDirectories(scratch.DirectoryPath);
        var live = new PersistentVolume
        {
            Metadata = new() { Name = "copy-1" },
            Spec = new() { Csi = new("local", "copy-1") },
        };
        var replaces = ImmutableDictionary<string, string>.Empty.Add("controlplane.dev/replaces", "source");
        var uncommitted = live with { Metadata = live.Metadata with { Annotations = replaces } };
        Directory.CreateDirectory(directories.PathOf(live));
        directories.Remove(uncommitted, default);
        Assert.Empty(directories.Names());

        directories.Ensure(live, wasUsed: false);
        directories.Remove(uncommitted, default);
        Assert.Equal(["copy-1"], directories.Names());
        directories.Remove(live, default);
        Assert.Empty(Directory.GetFileSystemEntries(directories.Root));
    }

    [Fact]
    public void A_removed_source_still_names_its_successor_but_only_to_its_own_claim()
    {
        using var scratch = new Scratch();
        var directories = new VolumeDirectories(scratch.DirectoryPath);
        var owner = new ObjectReference { Namespace = "ns", Name = "data", Uid = "u" };
        var source = new PersistentVolume
        {
            Metadata = new() { Name = "copy-1" },
            Spec = new() { Csi = new("local", "copy-1"), ClaimRef = owner },
        };
        directories.Ensure(source, wasUsed: false);
        Assert.Equal((true, "ns/data"), (directories.IsNewestCopy("copy-1"), directories.ClaimOf("copy-1")));
        var moved = ImmutableDictionary<string, string>.Empty.Add(LocalVolumeAnnotations.SupersededBy, "u/b/copy-2");
        directories.Record(source with { Metadata = source.Metadata with { Annotations = moved } });
        Assert.False(directories.IsNewestCopy("copy-1"));
        var rebound = source.Spec with { ClaimRef = owner with { Uid = "other" } };
        Assert.Null(directories.StalenessOf(source with { Spec = rebound }));

        directories.Remove(source, default);
        var error = Assert.Throws<VolumeMountException>(() => directories.Ensure(source, wasUsed: false));
        Assert.Contains("volumes/copy-2 on node b", error.Message);
    }

    [Fact]
    public void A_node_registers_with_its_mounted_volumes()
    {
        var node = new NodeIdentity("n", "127.0.0.1", NodeCapacity.SimulatedDefault,
            HostInspector.SystemInfo("process", "1"), new Dictionary<string, string>());
        var document = NodeDocument.Create(node with { VolumesInUse = () => ["disk"] }, "id", default, default);
        Assert.Equal("disk", Assert.Single(document.Texts("status", "volumesInUse")));
    }

    [Theory]
    [InlineData("ReadWriteOnce ReadOnlyMany", false)]
    [InlineData("ReadWriteOnce ReadWriteMany", true)]
    [InlineData("ReadOnlyMany", true)]
    public void A_volume_with_a_single_writer_stays_on_one_node(string modes, bool isShared) => Assert.Equal(
        isShared, new PersistentVolume { Spec = new() { AccessModes = [.. modes.Split(' ')] } }.IsMultiNode);
}
