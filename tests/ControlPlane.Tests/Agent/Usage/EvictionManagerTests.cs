using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Usage;
using ControlPlane.Harness;
using ControlPlane.Tests.Controllers.Scheduling;
using static ControlPlane.Tests.Agent.TestAgent;

namespace ControlPlane.Tests.Agent.Usage;

public sealed class EvictionManagerTests
{
    [Theory]
    [InlineData(-1, 50)]
    [InlineData(10, 50)]
    [InlineData(1024, 500)]
    [InlineData(1 << 20, 2000)]
    public void Memory_is_checked_more_often_as_it_runs_out(long spareMebibytes, int milliseconds) =>
        Assert.Equal(TimeSpan.FromMilliseconds(milliseconds), EvictionManager.IntervalFor(spareMebibytes << 20));

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_node_that_is_low_on_inodes_has_pressure_and_evicts_the_pod_with_the_most_files()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can mount a file system");
        using var scratch = new Scratch();
        var disk = Directory.CreateDirectory(scratch["disk"]).FullName;
        var mount = await BinaryProcess.RunAsync("mount", "/", null, ["-t", "tmpfs", "-onr_inodes=4000", "few", disk]);
        Assert.True(mount.ExitCode == 0, $"{mount}");
        try
        {
            await using var agent = new TestAgent(data: Path.Combine(disk, "data"),
                change: options => options with { FreeMinBytes = (0, 0) });
            await agent.Host.StartAsync(default);
            agent.Api.AddPod("modest", Sh("sleep 600"));
            await agent.UntilAsync("modest", "Running");
            Assert.False(NodePressure.Of(disk).Disk);
            agent.Api.AddPod("greedy", Sh("seq 151 `stat -fc %d .` | xargs touch; sleep 600", "Always"));

            var status = await agent.UntilAsync("greedy", "Failed");
            Assert.Equal("The node was low on resource: inodes.", (string?)status["message"]);
            Assert.Equal("Running", (string?)agent.Pod("modest")!["status"]!["phase"]);
            while (Inodes.Of(disk).Free > 150) File.WriteAllText(Path.Combine(disk, $"{Guid.NewGuid()}"), "");
            Assert.True(NodePressure.Of(disk).Disk);
        }
        finally
        {
            await BinaryProcess.RunAsync("umount", "/", null, ["--lazy", disk]);
        }
    }

    [Theory(Explicit = true)]
    [Trait("Speed", "Slow")]
    [InlineData("memory", "head -c {0}M /dev/zero | tail -c 1G | sleep 600")]
    [InlineData("ephemeral-storage", "head -c {0}M /dev/zero > hoard; sleep 600")]
    public async Task Under_node_pressure_the_pod_that_exceeds_its_request_is_evicted(
        string resource, string hoard)
    {
        await using var agent = new TestAgent(change: options => options with
        {
            FreeMinBytes = resource == "memory" ? (long.MaxValue, 0) : (0, long.MaxValue),
        });
        await agent.Host.StartAsync(default);
        agent.Api.AddPod("honest", Sh(string.Format(hoard, 60),
            container: main => main["resources"] = Given.Parse($"{{'requests':{{'{resource}':'100Mi'}} }}")));
        await agent.UntilAsync("honest", "Running");
        agent.Api.AddPod("greedy", Sh(string.Format(hoard, 40), "Always"));

        var status = await agent.UntilAsync("greedy", "Failed");
        Assert.Equal($"Evicted: The node was low on resource: {resource}.", $"{status["reason"]}: {status["message"]}");
        var uid = (string)agent.Pod("greedy")!["metadata"]!["uid"]!;
        Assert.False(Path.Exists($"{new PodDirectory(agent.Data, uid).Work}/hoard"));
        Assert.Equal("Running", (string?)agent.Pod("honest")!["status"]!["phase"]);
    }
}
