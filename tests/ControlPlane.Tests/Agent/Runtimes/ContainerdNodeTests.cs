using ControlPlane.Agent;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Harness.Images;

namespace ControlPlane.Tests.Agent.Runtimes;

[Collection(ImageSupport.OneAtATime)]
[Trait("Suite", "Long")]
[Trait("Part", "runtimes")]
[Trait("Speed", "Slow")]
public sealed class ContainerdNodeTests
{
    public ContainerdNodeTests()
    {
        if (RuntimeNode.Missing(AgentRuntime.Oci) is { } missing) Assert.Skip(missing);
    }

    [Fact(Explicit = true)]
    public async Task A_container_has_a_PID_limit_and_no_IPv6_link_to_the_host()
    {
        await using var node = await RuntimeNode.StartAsync(AgentRuntime.Oci);
        var file = ControlGroup.V1Hierarchies.Count > 0 ? "pids/pids.max" : "pids.max";
        node.Start("p", $"containers: [{{script: 'while grep -q max /sys/fs/cgroup/{file}; do sleep 0.1; done; "
            + $"grep -q ^[1-9] /sys/fs/cgroup/{file} && echo limited; sleep 600'}}]");
        await node.UntilLogAsync("p", "limited");
        await node.Agent.UntilAsync("p", "Running");
        NodeIsolationTests.AssertNoIpv6(node, "p");
    }

    [Fact(Explicit = true)]
    public async Task Under_disk_pressure_a_writable_layer_counts()
    {
        await using var node = await RuntimeNode.StartAsync(
            AgentRuntime.Oci, change: options => options with { FreeMinBytes = (0, long.MaxValue) });
        node.Start("p", "containers: [{script: 'head -c 50000000 /dev/zero > /hoard; sleep 600'}]");
        var status = await node.Agent.UntilAsync("p", "Failed");
        Assert.Equal("Evicted", status.Text("reason"));
    }

    [Fact(Explicit = true)]
    public async Task A_switch_of_the_runtime_leaves_one_copy_of_a_container_and_a_restart_keeps_it()
    {
        await using var node = await RuntimeNode.StartAsync(AgentRuntime.Oci);
        var shared = node.Agent.Shared;
        node.Start("p", $$"""
            restartPolicy: Always
            volumes: [{name: v, hostPath: {path: {{shared}} } }]
            containers: [{script: 'echo >> /v/starts; exec sleep 60417', volumeMounts: [{name: v, mountPath: /v}]}]
            """);
        var directory = new PodDirectory(node.Agent.Data, Path.GetFileName(node.DirectoryOf("p")));
        await UntilOneCopyAsync(starts: 1);
        foreach (var (index, runtime) in ((AgentRuntime[])[AgentRuntime.Images, AgentRuntime.Oci]).Index())
        {
            await node.RestartAsync(runtime);
            await UntilOneCopyAsync(starts: index + 2);
            var before = Copies();
            await node.RestartAsync(runtime);
            Assert.True(before.SequenceEqual(Copies()), $"a restart with {runtime} has replaced the container");
        }

        // The process runs before its start has returned, and stopping the agent would cancel that start.
        Task UntilOneCopyAsync(int starts) => TestAgent.UntilAsync(
            () => new FileInfo($"{shared}/starts") is { Exists: true } file && file.Length == starts
                && Copies().Count == 1 && directory.LoadState()?.Containers[0].Phase == ContainerPhase.Running,
            () => $"start {starts}, with {Copies().Count} copies: {node.Agent.Dump("p")}");
    }

    private static List<string> Copies() => [.. Directory.GetDirectories("/proc").Where(process =>
    {
        try
        {
            return File.ReadAllText($"{process}/cmdline") == string.Join('\0', "sleep", "60417", "");
        }
        catch (IOException)
        {
            // It has exited, or is no process.
            return false;
        }
    })];
}
