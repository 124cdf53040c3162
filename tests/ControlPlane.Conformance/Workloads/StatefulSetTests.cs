using ControlPlane.Harness;

namespace ControlPlane.Conformance.Workloads;

/// <summary>Rolls out and rolls back a StatefulSet with kubectl.</summary>
public sealed class StatefulSetTests(DevServer server) : IClassFixture<DevServer>
{
    [SlowFact]
    public Task Deleting_all_pods_returns() => DeleteAllPodsAsync("delete", runs: 2);

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "operators")]
    public Task Deleting_all_pods_returns_in_100_of_100_runs() =>
        Task.WhenAll(Enumerable.Range(0, 4).Select(index => DeleteAllPodsAsync($"delete-{index}", runs: 25)));

    [Fact]
    public async Task A_stateful_set_is_rolled_and_rolled_back()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "group";
        await kubectl.OkAsync("create", "namespace", space);
        async Task<string> RunAsync(params string[] arguments) => await kubectl.OkAsync(["-n", space, .. arguments]);

        var file = server.Scratch[$"{space}.yaml"];
        await File.WriteAllTextAsync(file, """
            apiVersion: apps/v1
            kind: StatefulSet
            metadata:
              name: member
            spec:
              serviceName: member
              replicas: 2
              selector:
                matchLabels:
                  app: member
              template:
                metadata:
                  labels:
                    app: member
                spec:
                  terminationGracePeriodSeconds: 1
                  containers:
                  - name: one
                    image: one
                    command: ["/bin/sh", "-c", "sleep 3600"]
            """);
        Assert.Equal("statefulset.apps/member created\n", await RunAsync("apply", "-f", file));
        await RunAsync("rollout", "status", "statefulset/member");
        Assert.Matches(@"member\s+2/2\s+\d+s", await RunAsync("get", "statefulset", "member"));
        Assert.Equal("pod/member-0\npod/member-1\n", await RunAsync("get", "pods", "-o", "name"));

        Assert.Equal(
            "statefulset.apps/member image updated\n", await RunAsync("set", "image", "statefulset/member", "one=two"));
        await RunAsync("rollout", "status", "statefulset/member");
        Assert.Matches(@"REVISION\s+CHANGE-CAUSE\s+1\s+<none>\s+2\s+<none>",
            await RunAsync("rollout", "history", "statefulset/member"));

        Assert.Equal("statefulset.apps/member rolled back\n", await RunAsync("rollout", "undo", "statefulset/member"));
        await RunAsync("rollout", "status", "statefulset/member");
        Assert.Equal("one one", await RunAsync("get", "pods", "-o", "jsonpath={.items[*].spec.containers[0].image}"));

        Assert.Equal(
            "statefulset.apps/member restarted\n", await RunAsync("rollout", "restart", "statefulset/member"));
        await RunAsync("rollout", "status", "statefulset/member");
        Assert.Equal("statefulset.apps/member scaled\n", await RunAsync("scale", "statefulset/member", "--replicas=1"));
        await Eventually.BecomesAsync(() => RunAsync("get", "pods", "-o", "name"), left => left == "pod/member-0\n");

        await RunAsync("delete", "statefulset", "member");
        await Eventually.BecomesAsync(
            () => RunAsync("get", "controllerrevisions,pods", "-o", "name"), left => left.Length == 0);
    }

    private async Task DeleteAllPodsAsync(string space, int runs)
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        await kubectl.OkAsync("create", "namespace", space);
        await kubectl.OkWithInputAsync("""
            apiVersion: apps/v1
            kind: StatefulSet
            metadata: {name: member}
            spec:
              replicas: 3
              selector: {matchLabels: {app: member}}
              template:
                metadata: {labels: {app: member}}
                spec:
                  containers: [{name: one, image: one, command: [sleep, "3600"]}]
            """, "-n", space, "apply", "-f", "-");
        for (var run = 0; run < runs; run++)
        {
            await Eventually.BecomesAsync(
                () => kubectl.OkAsync("-n", space, "get", "pods", "-o", "jsonpath={.items[*].status.phase}"),
                phases => phases == "Running Running Running");
            var deleted = await kubectl.RunAsync("-n", space, "delete", "pods", "--all");
            Assert.True(deleted.ExitCode == 0, $"run {run}: {deleted}");
        }

        await kubectl.OkAsync("delete", "namespace", space, "--wait=false");
    }
}
