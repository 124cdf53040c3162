using ControlPlane.Agent.Linux;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Linux;

public sealed class RecursiveDeleteTests : IDisposable
{
    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData(3)]
    [InlineData(100)]
    public async Task Nothing_is_moved_out_of_the_tree_where_a_second_attempt_would_miss_it(int depth)
    {
        CreateTree(depth);
        var moved = new TaskCompletionSource<string?>();
        using var watcher = new FileSystemWatcher(_scratch.DirectoryPath);
        watcher.Created += (_, change) => moved.TrySetResult(change.Name);
        watcher.EnableRaisingEvents = true;

        RecursiveDelete.Delete(_scratch["tree"]);
        Assert.Empty(Directory.GetFileSystemEntries(_scratch.DirectoryPath));

        // Events arrive in order, so this one is the first unless an entry has appeared beside the tree.
        File.WriteAllText(_scratch["marker"], "");
        Assert.Equal("marker", await moved.Task.OrTimeoutAsync());
    }

    [Fact]
    public async Task A_mount_in_the_tree_keeps_its_files_and_the_next_attempt_finishes()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can mount");
        CreateTree(depth: 3);
        await RunAsync("mkdir tree/d/d/volume; mount -t tmpfs volume tree/d/d/volume; touch tree/d/d/volume/rows");
        try
        {
            Assert.Throws<IOException>(() => RecursiveDelete.Delete(_scratch["tree"]));
            Assert.True(File.Exists(_scratch["tree/d/d/volume/rows"]));
        }
        finally
        {
            await RunAsync("umount $(find . -name volume)");
        }

        RecursiveDelete.Delete(_scratch["tree"]);
        Assert.Empty(Directory.GetFileSystemEntries(_scratch.DirectoryPath));
    }

    private async Task RunAsync(string script)
    {
        var finished = await BinaryProcess.RunAsync("sh", _scratch.DirectoryPath, null, ["-ec", script]);
        Assert.True(finished.ExitCode == 0, $"{finished}");
    }

    private void CreateTree(int depth)
    {
        var directory = _scratch["tree"];
        for (var level = 0; level < depth; level++)
        {
            directory = Directory.CreateDirectory(Path.Combine(directory, "d")).FullName;
            File.WriteAllText(Path.Combine(directory, "file"), "data");
        }
    }
}
