using System.Collections.Immutable;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Volumes;

[Trait("Suite", "Long")]
[Trait("Part", "quotas")]
public sealed class VolumeQuotaTests
{
    [Theory(Explicit = true)]
    [InlineData("ext4")]
    [InlineData("xfs")]
    public async Task A_volume_holds_its_size_and_no_more(string fileSystem)
    {
        var mounts = Environment.GetEnvironmentVariable("QUOTA_MOUNTS");
        Assert.SkipWhen(mounts is null, "run .ci/long quotas");
        var data = $"{mounts}/{fileSystem}";
        var path = new VolumeDirectories(data).Ensure(Volume("a", "2Mi"), wasUsed: false);
        Directory.CreateDirectory($"{data}/layer/srv/sub");
        VolumeFiller.Fill(path, new([$"{data}/layer"]), "/srv", user: 0, keepsOwner: false);
        Assert.Equal(2, await FillAsync($"{path}/sub"));

        var restarted = new VolumeDirectories(data);
        Assert.Equal(3, await FillAsync(restarted.Ensure(Volume("b", "3Mi"), wasUsed: false)));
        Assert.Equal(8, await FillAsync(restarted.Ensure(Volume("old", "1Mi", "false"), wasUsed: false)));
        restarted.ApplyQuota(Volume("a", "4Mi"));
        Assert.Equal(4, await FillAsync($"{path}/sub"));
        restarted.ApplyQuota(Volume("a", "4Mi", "false"));
        Assert.Equal(8, await FillAsync($"{path}/sub"));
        restarted.Remove(Volume("a", "4Mi"), default);
        Assert.Equal(["b", "old"], restarted.Names().Order());

        // As a move or restore publishes it.
        ProjectQuota.Assign(Directory.CreateDirectory($"{restarted.Root}/.c").FullName);
        Directory.CreateDirectory($"{restarted.Root}/.c/sub");
        Directory.Move($"{restarted.Root}/.c", $"{restarted.Root}/c");
        Assert.Equal(2, await FillAsync($"{restarted.Ensure(Volume("c", "2Mi"), wasUsed: true)}/sub"));
        Assert.True(ProjectQuota.IsAssigned($"{restarted.Root}/c"));

        // A volume that left an administrator's project could not be deleted.
        var capped = new VolumeDirectories(Directory.CreateDirectory($"{data}/capped").FullName);
        Assert.Equal(0, (await BinaryProcess.RunAsync("chattr", data, null, ["+P", "-p", "42", "capped"])).ExitCode);
        Directory.CreateDirectory($"{capped.Ensure(Volume("d", "2Mi"), wasUsed: false)}/sub/inner");
        capped.Remove(Volume("d", "2Mi"), default);
        Assert.Empty(capped.Names());
    }

    // Returns how many of 8 MiB root can write without CAP_SYS_RESOURCE, as in a container.
    private static async Task<double> FillAsync(string directory)
    {
        await BinaryProcess.RunAsync("setpriv", directory, null,
            "--bounding-set -sys_resource dd if=/dev/zero of=file bs=64k count=128".Split(' '));
        return Math.Round(new FileInfo($"{directory}/file").Length / 1048576.0);
    }

    private static PersistentVolume Volume(string name, string size, string isEnforced = "true") => new()
    {
        Metadata = new()
        {
            Annotations = ImmutableDictionary<string, string>.Empty.Add(LocalVolumeAnnotations.EnforceSize, isEnforced),
        },
        Spec = new() { Csi = new("", name), Capacity = new Dictionary<string, string> { ["storage"] = size } },
    };
}
