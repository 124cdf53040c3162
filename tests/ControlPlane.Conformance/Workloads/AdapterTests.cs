using ControlPlane.Harness;

namespace ControlPlane.Conformance.Workloads;

/// <summary>Autoscaling with a metrics adapter behind a Service.</summary>
public sealed class AdapterTests
{
    private const string Queue =
        "type: External, external: {metric: {name: queue}, target: {type: AverageValue, averageValue: 10}}";

    [SlowFact]
    public async Task A_custom_kind_scales_on_an_adapter_and_keeps_its_budget_while_another_adapter_hangs()
    {
        using var scratch = new Scratch();
        await using var server = BinaryProcess.Start(
            scratch.DirectoryPath, $"server --name s --data s --listen 127.0.0.1:{Scratch.FreePorts(1)[0]}".Split(' '));
        await server.WaitForLineAsync("Ready: ");
        await using var agent = MockAdapter.StartAgent(scratch, scratch["s/kubeconfig"]);
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, scratch["s/kubeconfig"], scratch);
        await using var adapter = await MockAdapter.StartAsync("default");
        adapter.Serve(MockAdapter.External, "queue", "20 10");
        adapter.Serve(MockAdapter.Custom, "metrics/stuck", "hang");
        await CreateAsync([MockAdapter.Definition("Worker"), .. adapter.Deployment,
            adapter.ApiService(MockAdapter.External), adapter.ApiService(MockAdapter.Custom)]);
        await kubectl.OkAsync("wait", "apiservice", "--all", "--for=condition=Available");
        await CreateAsync([Worker("idle"), Worker("busy")]);
        var uid = await kubectl.OkAsync("get", "worker/busy", "-o", "jsonpath={.metadata.uid}");

        // If these held the controller's eight workers, their timeouts of 10 s would add up to more than the test's.
        await CreateAsync(Enumerable.Range(0, 300).Select(index => Autoscaler($"stuck-{index}", "idle",
            "type: Object, object: {describedObject: {apiVersion: v1, kind: Namespace, name: default}, "
            + "metric: {name: stuck}, target: {type: Value, value: 1}}")));
        await Eventually.UntilAsync(() => !adapter.Requests.IsEmpty, () => "the adapter was not called");
        await CreateAsync([
            "{apiVersion: v1, kind: Pod, metadata: {name: busy-0, labels: {app: worker}, ownerReferences: "
                + $"[{{apiVersion: example.com/v1, kind: Worker, name: busy, uid: '{uid}', controller: true}}]}}, "
                + "spec: {schedulerName: none, containers: [{name: a, image: none}]}}",
            "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: busy}, "
                + "spec: {maxUnavailable: 1, selector: {matchLabels: {app: worker}}}}",
            Autoscaler("queue", "busy", Queue)]);
        await kubectl.OkAsync("wait", "worker/busy", "--for=jsonpath={.spec.size}=3");
        await kubectl.OkAsync("wait", "pdb/busy", "--for=jsonpath={.status.desiredHealthy}=2");
        await Eventually.BecomesAsync(
            () => kubectl.OkAsync("get", "hpa/queue"), shown => shown.Contains("30/10 (avg)"));
        await kubectl.OkAsync("delete", "pod/adapter");

        Task CreateAsync(IEnumerable<string> objects) => kubectl.OkWithInputAsync(
            string.Concat(objects.Select(one => $"---\n{one}\n")), "create", "--validate=false", "-f", "-");

        static string Worker(string name) => $"{{apiVersion: example.com/v1, kind: Worker, metadata: {{name: {name}}}, "
            + "spec: {size: 1}, status: {size: 1, pods: app=worker}}";

        static string Autoscaler(string name, string target, string metric) =>
            $"{{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {{name: {name}}}, spec: {{"
            + $"scaleTargetRef: {{apiVersion: example.com/v1, kind: Worker, name: {target}}}, maxReplicas: 9, "
            + $"metrics: [{{{metric}}}]}}}}";
    }
}
