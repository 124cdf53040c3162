using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Scheduling;

/// <summary>Small apps on three simulated nodes, with default settings.</summary>
public sealed class BalancingTests
{
    [SlowFact]
    public async Task Apps_use_all_nodes_spread_again_after_drains_and_appear_in_the_usage()
    {
        using var scratch = new Scratch();
        await using var dev = BinaryProcess.Start(
            scratch.DirectoryPath, "dev", "--data", scratch["data"], "--listen", "127.0.0.1:0",
            "--dashboard-listen", "127.0.0.1:0", "--simulated-nodes", "3");
        await dev.WaitForLineAsync("Ready: ");
        var kubeconfig = scratch["data/kubeconfig"];
        using var api = new JsonCluster(kubeconfig);
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, kubeconfig, scratch);
        await api.UntilAsync("/api/v1/nodes?labelSelector=controlplane.dev/simulated=true",
            nodes => nodes.Items("items").Count(node => !$"{node.At("spec")}".Contains("not-ready")) == 3);

        for (var number = 0; number < 20; number++) await CreateAsync(api, $"app{number}", replicas: 1);
        await UntilSpreadAsync(api, "app", "6 7 7");

        await CreateAsync(api, "web", replicas: 3);
        await UntilSpreadAsync(api, "app=web", "1 1 1");
        foreach (var node in (string[])["sim-00000", "sim-00001", "sim-00002"])
        {
            await kubectl.OkAsync("drain", node, "--pod-selector=app=web");
            await UntilSpreadAsync(api, "app=web", "1 2");
            await kubectl.OkAsync("uncordon", node);
        }

        await UntilSpreadAsync(api, "app=web", "1 1 1");

        var usage = await RunAsync(kubeconfig, "usage", "default", "--period", "yesterday..today", "-o", "json");
        var hours = JsonNode.Parse(usage.Output).Items("items").Single();
        Assert.InRange((double)hours["cpuHours"]!, 0.0001, 0.2);

        await kubectl.OkAsync("create", "clusterrole", "own", "--verb=get", "--resource=queueusages",
            "--resource-name=default");
        await kubectl.OkAsync("create", "clusterrolebinding", "own", "--clusterrole=own", "--user=ann");
        await kubectl.OkAsync("get", "queueusage", "default", "--as=ann");
        Assert.Contains("Forbidden", (await kubectl.RunAsync("get", "queueusages", "--as=ann")).Error);
        Assert.Contains("\"May\" is not a period", (await RunAsync(kubeconfig, "usage", "--period", "May")).Error);
    }

    private static Task<Finished> RunAsync(string kubeconfig, params string[] command) =>
        BinaryProcess.RunAsync(BinaryProcess.BinaryPath, "/", null, [.. command, "--kubeconfig", kubeconfig]);

    private static Task<JsonObject> CreateAsync(JsonCluster api, string name, int replicas) =>
        api.CreateAsync("/apis/apps/v1/namespaces/default/deployments", $$"""
            metadata: {name: {{name}} }
            spec:
              replicas: {{replicas}}
              selector: {matchLabels: {app: {{name}} } }
              template:
                metadata: {labels: {app: {{name}} } }
                spec:
                  nodeSelector: {controlplane.dev/simulated: "true"}
                  containers: [{name: web, image: busybox, resources: {requests: {cpu: 50m, memory: 64Mi} } }]
            """);

    private static async Task UntilSpreadAsync(JsonCluster api, string selector, string expected) =>
        await Eventually.BecomesAsync(async () =>
        {
            var pods = await api.FindAsync($"/api/v1/namespaces/default/pods?labelSelector={selector}");
            var nodes = pods.Items("items").Select(pod => pod.Text("spec", "nodeName")).Where(name => name != "");
            return string.Join(' ', nodes.CountBy(name => name).Select(node => node.Value).Order());
        }, counts => counts == expected);
}
