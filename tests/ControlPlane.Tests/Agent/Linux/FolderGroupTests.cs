using ControlPlane.Agent.Linux;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Linux;

public sealed class FolderGroupTests
{
    [Fact]
    public void A_group_gets_the_files_of_a_volume_and_none_that_a_link_leads_to()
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
        FolderGroup.GiveOnce(scratch["volume"], 9);
        Assert.Equal([UnixFileMode.UserRead | UnixFileMode.GroupRead | UnixFileMode.GroupWrite, UnixFileMode.UserRead],
            files.Select(File.GetUnixFileMode));
    }
}
