using ControlPlane.Harness;

namespace ControlPlane.Conformance.Scheduling;

/// <summary>Tests right-sizing end to end, from a real process's usage to the patched Deployment.</summary>
public sealed class RecommendTests
{
    private const string Web = """
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: web}
        spec:
          selector: {matchLabels: {app: web}}
          template:
            metadata: {labels: {app: web}, annotations: {controlplane.dev/runtime: process}}
            spec:
              terminationGracePeriodSeconds: 1
              containers:
              - {name: web, image: none, command: [sleep, "600"], resources: {requests: {cpu: 500m, memory: 512Mi}}}
        """;

    [SlowFact]
    public async Task The_printed_patch_shrinks_an_idle_service_and_the_dashboard_opens_with_its_history()
    {
        using var scratch = new Scratch();
        await using var dev = BinaryProcess.Start(scratch.DirectoryPath,
            "dev", "--data", scratch["data"], "--listen", "127.0.0.1:0", "--dashboard-listen", "127.0.0.1:0");
        await dev.WaitForLineAsync("Ready: ");
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, scratch["data/kubeconfig"], scratch);
        await kubectl.OkWithInputAsync(Web, "apply", "-f", "-");
        Assert.Contains("The history is too short", await RecommendAsync("-A"));

        var advice = await Eventually.BecomesAsync(
            () => RecommendAsync("deployment/web", "--min-history=20s"), text => text.Contains("kubectl"));
        Assert.Matches(@"deployment/web +web +cpu +500m +\dm? +10m", advice);
        var command = advice.Split('\n', StringSplitOptions.TrimEntries).Single(line => line.StartsWith("kubectl "));
        await kubectl.OkAsync([.. command.Split(' ').Skip(1).Select(word => word.Trim('\''))]);
        await Eventually.BecomesAsync(
            () => kubectl.OkAsync("get", "pods", "-o=jsonpath={.items[*].spec.containers[0].resources.requests}"),
            requests => requests == """{"cpu":"10m","memory":"16Mi"}""");

        // The replaced pod's history still counts.
        Assert.Matches(@"memory +16Mi +\S+ +keep", await RecommendAsync("--min-history=20s"));
        Assert.Contains("\"requested\": \"10m\"", await RecommendAsync("-o", "json"));

        await using var browser = await Browser.OpenAsync(dev, scratch);
        await browser.DoAsync("see reclaimed", "inspect", "picture overview", "open /o/apps/deployments/default/web",
            "see The history is too short", "absent first sample", "inspect", "picture sizing");

        async Task<string> RecommendAsync(params string[] arguments)
        {
            await using var run = BinaryProcess.Start(
                scratch.DirectoryPath, ["recommend", "--kubeconfig", scratch["data/kubeconfig"], .. arguments]);
            Assert.True(await run.WaitForExitAsync() == 0, run.Output);
            return run.Output;
        }
    }
}
