using ControlPlane.Harness;

namespace ControlPlane.Conformance.Workloads;

/// <summary>Tests pod and node metrics end to end, from the processes to <c>kubectl top</c>.</summary>
public sealed class TopTests(DevServer server) : IClassFixture<DevServer>
{
    [Fact]
    public async Task Top_shows_pod_and_node_usage()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "top";
        await kubectl.OkAsync("create", "namespace", space);
        await kubectl.OkAsync("-n", space, "run", "busy", "--image=one", "--labels=app=busy", "--command", "--",
            "/bin/sh", "-c", "while :; do i=0; while [ $i -lt 9999 ]; do i=$((i+1)); done; sleep 0.1; done");

        // kubectl reports an error until the pod runs and has metrics.
        await ShowsAsync(@"busy\s+[1-9]\d*m\s+\d+Mi", "top", "pod", "busy");
        await ShowsAsync(@"busy\s+busy\s+[1-9]\d*m\s+\d+Mi", "top", "pods", "-l", "app=busy", "--containers");
        await ShowsAsync(@"\S+\s+[1-9]\d*m\s+\d+%\s+[1-9]\d*Mi\s+\d+%", "top", "nodes");
        var none = await kubectl.RunAsync("-n", space, "top", "pods", "-l", "app=none");
        Assert.Contains("No resources found", none.Error);
        await kubectl.OkAsync("-n", space, "delete", "pod", "busy", "--grace-period=1");

        async Task ShowsAsync(string pattern, params string[] arguments) => await Eventually.BecomesAsync(
            async () => (await kubectl.RunAsync(["-n", space, .. arguments])).ToString(),
            shown => System.Text.RegularExpressions.Regex.IsMatch(shown, pattern));
    }
}
