namespace ControlPlane.Conformance.Workloads;

/// <summary>Rolls out, updates and rolls back a DaemonSet with kubectl.</summary>
public sealed class DaemonSetTests(DevServer server) : IClassFixture<DevServer>
{
    [Fact]
    public async Task A_daemon_set_is_rolled_out_and_rolled_back()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "daemons";
        await kubectl.OkAsync("create", "namespace", space);
        async Task<string> RunAsync(params string[] arguments) => await kubectl.OkAsync(["-n", space, .. arguments]);

        await RunAsync("apply", "-f", Path.Combine(AppContext.BaseDirectory, "examples", "daemonset.yaml"));
        Assert.Contains("successfully rolled out", await RunAsync("rollout", "status", "daemonset/watchman"));
        Assert.Matches(@"watchman\s+1\s+1\s+1\s+1\s+1\s+<none>\s+\d+s", await RunAsync("get", "daemonset", "watchman"));

        await RunAsync("set", "image", "daemonset/watchman", "watchman=two");
        Assert.Contains("successfully rolled out", await RunAsync("rollout", "status", "daemonset/watchman"));
        Assert.Matches(@"REVISION\s+CHANGE-CAUSE\s+1\s+<none>\s+2\s+<none>",
            await RunAsync("rollout", "history", "daemonset/watchman"));

        Assert.Contains("rolled back", await RunAsync("rollout", "undo", "daemonset/watchman"));
        await RunAsync("rollout", "status", "daemonset/watchman");
        Assert.Equal("busybox", await RunAsync(
            "get", "daemonset", "watchman", "-o", "jsonpath={.spec.template.spec.containers[0].image}"));
        await kubectl.OkAsync("delete", "namespace", space);
    }
}
