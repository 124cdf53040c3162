using ControlPlane.Harness;

namespace ControlPlane.Conformance.Workloads;

/// <summary>Drains a node while an application has a disruption budget.</summary>
public sealed class DrainTests(DevServer server) : IClassFixture<DevServer>
{
    [SlowFact]
    public async Task Drain_waits_for_the_budget()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "drain";
        await kubectl.OkAsync("create", "namespace", space);
        async Task<string> RunAsync(params string[] arguments) => await kubectl.OkAsync(["-n", space, .. arguments]);
        await RunAsync(
            "create", "deployment", "web", "--image=one", "--replicas=2", "--", "/bin/sh", "-c", "sleep 3600");
        await RunAsync("rollout", "status", "deployment/web");
        Assert.Equal(
            "poddisruptionbudget.policy/web created\n",
            await RunAsync("create", "poddisruptionbudget", "web", "--selector=app=web", "--min-available=2"));
        const string Counts = "jsonpath={.status.currentHealthy}/{.status.desiredHealthy}";
        await Eventually.BecomesAsync(() => RunAsync("get", "pdb", "web", "-o", Counts), shown => shown == "2/2");
        Assert.Matches(@"web\s+2\s+N/A\s+0\s+\d+", await RunAsync("get", "pdb", "web"));

        var node = (await kubectl.OkAsync("get", "nodes", "-o", "jsonpath={.items[0].metadata.name}")).Trim();
        try
        {
            await using var drain = kubectl.Start("drain", node, "--pod-selector=app=web");
            await drain.WaitForLineAsync("Cannot evict pod as it would violate the pod's disruption budget");
            Assert.Equal(
                "True True",
                await RunAsync(
                    "get", "pods", "-o", "jsonpath={.items[*].status.conditions[?(@.type==\"Ready\")].status}"));
            await RunAsync("patch", "pdb", "web", "--type=merge", "-p", """{"spec":{"minAvailable":0}}""");
            Assert.Equal(0, await drain.WaitForExitAsync());
            Assert.Contains($"node/{node} drained", drain.Output);
        }
        finally
        {
            await kubectl.OkAsync("uncordon", node);
        }

        await kubectl.OkAsync("delete", "namespace", space);
    }

    [SlowFact]
    public async Task A_service_with_one_pod_stays_available_while_its_node_is_drained()
    {
        using var scratch = new Scratch();
        await using var dev = BinaryProcess.Start(
            scratch.DirectoryPath, "dev", "--data", scratch["data"], "--listen", "127.0.0.1:0",
            "--dashboard-listen", "127.0.0.1:0", "--simulated-nodes", "2");
        await dev.WaitForLineAsync("Ready: ");
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, scratch["data/kubeconfig"], scratch);
        await kubectl.OkAsync("create", "deployment", "web", "--image=one", "--", "/bin/sh", "-c", "sleep 3600");
        await kubectl.OkAsync("create", "poddisruptionbudget", "web", "--selector=app=web", "--min-available=1");
        await kubectl.OkAsync("rollout", "status", "deployment/web");
        const string Available = """jsonpath={.status.conditions[?(@.type=="Available")]}""";
        var before = await kubectl.OkAsync("get", "deployment", "web", "-o", Available);
        const string Node = "jsonpath={.items[*].spec.nodeName}";
        var node = await kubectl.OkAsync("get", "pods", "-o", Node);

        var drained = await kubectl.RunAsync(["drain", node], null);

        Assert.True(drained.ExitCode == 0, drained.ToString());
        Assert.Contains("only replica and cannot be evicted until its replacement", drained.Error);
        Assert.EndsWith($"node/{node} drained\n", drained.Output);
        Assert.DoesNotContain(node, await kubectl.OkAsync("get", "pods", "-o", Node));
        // The condition includes its last transition time, so equality proves that it stayed available.
        Assert.Equal(before, await kubectl.OkAsync("get", "deployment", "web", "-o", Available));
    }
}
