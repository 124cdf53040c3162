using System.Diagnostics;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Conformance.Machines;

[Trait("Runs", "Alone")]
public sealed class FastRecoveryTests(ITestOutputHelper output)
{
    private const string Deployments = "/apis/apps/v1/namespaces/default/deployments";

    [SlowFact]
    [Trait("FeatureOff", "fast-recovery"), Trait("FeatureOn", "fast-recovery")]
    [Trait("FeatureOff", "early-replacement")]
    public async Task A_new_cluster_replaces_the_stateless_pod_of_a_dead_host_within_a_minute()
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

        // The first switch affects only the pods that are created afterward.
        await cluster.PatchAsync("/api/v1/namespaces/kube-system/configmaps/controlplane-features",
            "data: {fast-recovery: 'false', early-replacement: 'false'}");
        pool.CutPower(first.Text("spec", "nodeName"));
        var clock = Stopwatch.StartNew();
        var second = await RunningPodAsync(exceptOn: first.Text("spec", "nodeName"));

        output.WriteLine($"the replacement ran after {clock.Elapsed.TotalSeconds:0.0} s");
        Assert.InRange(clock.Elapsed.TotalSeconds, 30, 60);
        Assert.Equal([300, 300], TolerationsOf(second));

        async Task<JsonObject> RunningPodAsync(string exceptOn) => (await cluster.UntilAsync(
            $"/api/v1/namespaces/default/pods?fieldSelector=status.phase=Running,spec.nodeName!={exceptOn}",
            pods => pods.Count("items") > 0)).Items("items").Single();
    }

    private static IEnumerable<int> TolerationsOf(JsonObject pod) =>
        pod.Items("spec", "tolerations").Select(toleration => (int)toleration["tolerationSeconds"]!);
}
