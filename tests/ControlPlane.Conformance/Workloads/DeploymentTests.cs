using ControlPlane.Harness;

namespace ControlPlane.Conformance.Workloads;

/// <summary>Creates, scales, updates, inspects and rolls back a Deployment with kubectl.</summary>
public sealed class DeploymentTests(DevServer server) : IClassFixture<DevServer>
{
    [Fact]
    public async Task A_deployment_is_rolled_and_rolled_back()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "web";
        await kubectl.OkAsync("create", "namespace", space);
        async Task<string> RunAsync(params string[] arguments) => await kubectl.OkAsync(["-n", space, .. arguments]);

        Assert.Equal("deployment.apps/web created\n", await RunAsync(
            "create", "deployment", "web", "--image=one", "--replicas=2", "--", "/bin/sh", "-c", "sleep 3600"));
        Assert.Contains("successfully rolled out", await RunAsync("rollout", "status", "deployment/web"));
        Assert.Matches(@"web\s+2/2\s+2\s+2\s+\d+s", await RunAsync("get", "deployment", "web"));

        Assert.Equal("deployment.apps/web scaled\n", await RunAsync("scale", "deployment/web", "--replicas=3"));
        await Eventually.BecomesAsync(() => RunAsync("get", "deployment", "web"), shown => shown.Contains("3/3"));

        Assert.Equal(
            "deployment.apps/web image updated\n", await RunAsync("set", "image", "deployment/web", "one=two"));
        Assert.Contains("successfully rolled out", await RunAsync("rollout", "status", "deployment/web"));
        Assert.Matches(@"REVISION\s+CHANGE-CAUSE\s+1\s+<none>\s+2\s+<none>",
            await RunAsync("rollout", "history", "deployment/web"));

        Assert.Equal("deployment.apps/web rolled back\n", await RunAsync("rollout", "undo", "deployment/web"));
        await RunAsync("rollout", "status", "deployment/web");
        Assert.Equal("one", await RunAsync(
            "get", "deployment", "web", "-o", "jsonpath={.spec.template.spec.containers[0].image}"));

        Assert.Equal("deployment.apps/web paused\n", await RunAsync("rollout", "pause", "deployment/web"));
        Assert.Equal("deployment.apps/web resumed\n", await RunAsync("rollout", "resume", "deployment/web"));
        Assert.Equal("deployment.apps/web restarted\n", await RunAsync("rollout", "restart", "deployment/web"));
        await RunAsync("rollout", "status", "deployment/web");
        Assert.Contains("replicaset.apps/web-", await RunAsync("get", "all"));

        await RunAsync("delete", "deployment", "web");
        await Eventually.BecomesAsync(
            () => RunAsync("get", "replicasets,pods", "-o", "name"), left => left.Length == 0);
    }
}
