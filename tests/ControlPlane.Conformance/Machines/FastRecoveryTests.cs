using System.Diagnostics;
using System.Text.Json.Nodes;

namespace ControlPlane.Conformance.Machines;

[Trait("Runs", "Alone")]
public sealed class FastRecoveryTests(ITestOutputHelper output)
{
    private const string Deployments = "/apis/apps/v1/namespaces/default/deployments";

    [SlowFact]
    public async Task The_stateless_pod_of_a_dead_host_is_replaced_and_evicted_within_a_minute()
    {
        await using var pool = new MachinePool();
        await pool.StartAsync("usual", "usual");
        using var cluster = new JsonCluster(pool.KubeConfig);
        await cluster.CreateAsync(Deployments, """
            metadata: {name: web}
            spec:
              selector: {matchLabels: {app: web}}
              template:
                metadata: {labels: {app: web}}
                spec: {containers: [{name: web, image: nginx}]}
            """);
        var first = await RunningPodAsync(exceptOn: "");
        Assert.Equal([300, 15], TolerationsOf(first));

        var lost = first.Text("spec", "nodeName");
        pool.CutPower(lost);
        var clock = Stopwatch.StartNew();
        await RunningPodAsync(exceptOn: lost);
        output.WriteLine($"the replacement ran after {clock.Elapsed.TotalSeconds:0.0} s");
        await cluster.UntilAsync($"/api/v1/namespaces/default/pods?fieldSelector=spec.nodeName={lost}",
            pods => pods.Items("items").All(pod => pod.At("metadata", "deletionTimestamp") is not null));

        output.WriteLine($"the first pod was evicted after {clock.Elapsed.TotalSeconds:0.0} s");
        Assert.InRange(clock.Elapsed.TotalSeconds, 0, 60);

        async Task<JsonObject> RunningPodAsync(string exceptOn) => (await cluster.UntilAsync(
            $"/api/v1/namespaces/default/pods?fieldSelector=status.phase=Running,spec.nodeName!={exceptOn}",
            pods => pods.Count("items") > 0)).Items("items").Single();
    }

    private static IEnumerable<int> TolerationsOf(JsonObject pod) =>
        pod.Items("spec", "tolerations").Select(toleration => (int)toleration["tolerationSeconds"]!);
}
