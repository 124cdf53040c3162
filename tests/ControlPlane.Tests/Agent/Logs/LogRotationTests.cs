using ControlPlane.Agent.Logs;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Logs;

public sealed class LogRotationTests
{
    [Fact]
    public async Task A_log_that_cannot_be_indexed_blocks_neither_other_pods_nor_its_own_limit_and_exit()
    {
        await using var agent = await StartAsync(null);
        var stem = await RunAsync(agent, "broken");
        Directory.CreateDirectory(stem + ".idx");
        await PrintAndFailAsync(agent);

        await UntilRotatedAsync(agent, await RunAsync(agent, "other"));
        await UntilRotatedAsync(agent, stem);
        File.WriteAllText($"{agent.Shared}/end", "");
        await agent.UntilAsync("broken", "Succeeded");
    }

    [Fact]
    public async Task Rotation_resumes_after_a_time_without_free_inodes()
    {
        using var disk = new Scratch();
        var mount = await BinaryProcess.RunAsync(
            "mount", "/", null, ["-t", "tmpfs", "-o", "nr_inodes=200", "inodes", disk.DirectoryPath]);
        Assert.SkipUnless(mount.ExitCode == 0, $"cannot mount a tmpfs: {mount.Error}");
        try
        {
            await using var agent = await StartAsync(disk["agent"]);
            var stem = await RunAsync(agent, "first");
            var filler = Directory.CreateDirectory(disk["filler"]);
            Assert.Throws<IOException>(() =>
            {
                for (var index = 0; index < 200; index++) File.WriteAllText(disk[$"filler/{index}"], "");
            });
            try
            {
                await PrintAndFailAsync(agent);
            }
            finally
            {
                filler.Delete(recursive: true);
            }

            await UntilRotatedAsync(agent, stem);
            await UntilRotatedAsync(agent, await RunAsync(agent, "later"));
        }
        finally
        {
            await BinaryProcess.RunAsync("umount", "/", null, ["--lazy", disk.DirectoryPath]);
        }
    }

    private static async Task<TestAgent> StartAsync(string? data)
    {
        var agent = new TestAgent(
            data: data, change: options => options with { LogSizeMaxBytes = LogRotator.DropSizeBytes });
        await agent.Host.StartAsync(default);
        return agent;
    }

    /// <returns>The path of the pod's log, without extension.</returns>
    private static async Task<string> RunAsync(TestAgent agent, string name)
    {
        string WaitFor(string file) => $"until [ -e {agent.Shared}/{file} ]; do sleep 0.05; done";
        var pod = agent.Api.AddPod(name, TestAgent.Sh(
            $": >{agent.Shared}/{name}; {WaitFor("print")}; head -c 3M /dev/zero; {WaitFor("end")}"));
        await agent.UntilAsync(name, "Running");
        // The shim creates files until the script runs.
        await TestAgent.UntilAsync(() => File.Exists($"{agent.Shared}/{name}"), () => agent.Dump(name));
        return $"{agent.Data}/pods/{pod.Metadata.Uid}/logs/main/0";
    }

    private static Task PrintAndFailAsync(TestAgent agent)
    {
        File.WriteAllText($"{agent.Shared}/print", "");
        return TestAgent.UntilAsync(() => agent.Dump("").Contains("task log-rotation failed"), () => agent.Dump(""));
    }

    private static Task UntilRotatedAsync(TestAgent agent, string stem) => TestAgent.UntilAsync(
        () => new FileInfo(stem + ".floor") is { Exists: true, Length: 2 }, () => agent.Dump(""));
}
