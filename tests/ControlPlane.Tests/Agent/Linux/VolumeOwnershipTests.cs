using ControlPlane.Agent.Linux;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Linux;

public sealed class VolumeOwnershipTests
{
    [Fact]
    public void The_fsGroup_is_applied_to_a_volume_without_following_symlinks()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can give files away");
        using var scratch = new Scratch();
        string[] files = [scratch["volume/deep/file"], scratch["outside/file"]];
        foreach (var file in files)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(file)!);
            File.WriteAllText(file, "");
            File.SetUnixFileMode(file, UnixFileMode.UserRead);
        }

        File.CreateSymbolicLink(scratch["volume/folder"], scratch["outside"]);
        File.CreateSymbolicLink(scratch["volume/file"], files[1]);
        VolumeOwnership.ApplyOnRootMismatch(scratch["volume"], 9);
        Assert.Equal([UnixFileMode.UserRead | UnixFileMode.GroupRead | UnixFileMode.GroupWrite, UnixFileMode.UserRead],
            files.Select(File.GetUnixFileMode));
    }
}
