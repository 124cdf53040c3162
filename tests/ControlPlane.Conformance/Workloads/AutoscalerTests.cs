using ControlPlane.Harness;

namespace ControlPlane.Conformance.Workloads;

/// <summary>Horizontal pod autoscaling against real load.</summary>
public sealed class AutoscalerTests(DevServer server) : IClassFixture<DevServer>
{
    [Fact]
    public async Task Autoscale_keeps_a_deployment_within_its_bounds()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "autoscale";
        await kubectl.OkAsync("create", "namespace", space);
        async Task<string> RunAsync(params string[] arguments) => await kubectl.OkAsync(["-n", space, .. arguments]);
        await RunAsync("create", "deployment", "web", "--image=one", "--", "/bin/sh", "-c", "sleep 3600");
        Assert.Contains(
            "horizontalpodautoscaler.autoscaling/web autoscaled",
            await RunAsync("autoscale", "deployment", "web", "--min=2", "--max=5", "--cpu-percent=50"));
        await Eventually.BecomesAsync(() => RunAsync("get", "hpa", "web"), shown => System.Text.RegularExpressions.Regex
            .IsMatch(shown, @"web\s+Deployment/web\s+cpu: <unknown>/50%\s+2\s+5\s+[12]\s"));
        await Eventually.BecomesAsync(
            () => RunAsync("get", "deployment", "web", "-o", "jsonpath={.spec.replicas}"), shown => shown == "2");
        await Eventually.BecomesAsync(() => RunAsync("describe", "hpa", "web"),
            shown => shown.Contains("New size: 2; reason: Current number of replicas below Spec.MinReplicas"));
        await kubectl.OkAsync("delete", "namespace", space);
    }

    [SlowFact]
    public async Task A_busy_application_gets_more_pods()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        await kubectl.OkAsync("create", "deployment", "busy", "--image=one", "--", "/bin/sh", "-c",
            "while :; do i=0; while [ $i -lt 9999 ]; do i=$((i+1)); done; sleep 0.1; done");
        await kubectl.OkAsync("set", "resources", "deployment/busy", "--requests=cpu=10m");
        await kubectl.OkAsync("autoscale", "deployment", "busy", "--min=1", "--max=2", "--cpu-percent=50");
        await Eventually.BecomesAsync(() => kubectl.OkAsync("describe", "hpa", "busy"), shown => shown.Contains(
            "New size: 2; reason: cpu resource utilization (percentage of request) above target"));
        await kubectl.OkAsync("delete", "deployment,hpa", "busy");
    }
}
