using ControlPlane.Conformance.Machines;
using ControlPlane.Harness;
using ControlPlane.Tests.Agent.Images;

namespace ControlPlane.Conformance.Differential;

/// <summary>Runs unmodified Kubernetes ecosystem tools against our server.</summary>
public sealed class RealClientTests
{
    private const string ExistsPod = """
        apiVersion: v1
        kind: Pod
        metadata: {name: exists}
        spec:
          containers: [{name: main, image: tools}]
          affinity:
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
              - topologyKey: kubernetes.io/hostname
                labelSelector: {matchExpressions: [{key: db, operator: Exists}]}
        """;

    // Contains empty values, as Helm templates produce them.
    private const string Workloads = """
        apiVersion: apps/v1
        kind: StatefulSet
        metadata: {name: db, annotations: {}}
        spec:
          minReadySeconds: 0
          selector: {matchLabels: {app: db}}
          template:
            metadata: {labels: {app: db}}
            spec:
              hostNetwork: false
              nodeSelector: {controlplane.dev/simulated: "true"}
              tolerations: [{operator: Exists}]
              securityContext: {sysctls: [], supplementalGroups: []}
              containers:
              - name: main
                image: db:1
                env: [{name: A, value: ""}]
                readinessProbe: {httpGet: {port: 80, httpHeaders: [{name: Accept}]}, initialDelaySeconds: 0}
          volumeClaimTemplates:
          - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
        ---
        apiVersion: v1
        kind: Service
        metadata: {name: db}
        spec: {selector: {app: db}, publishNotReadyAddresses: false, ports: [{port: 80, nodePort: 0}]}
        """;

    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(90);

    [SlowFact(budgetSeconds: 200)]
    public async Task The_real_kube_scheduler_binds_a_pod_under_its_own_name()
    {
        var program = KubernetesTools.Require("kube-scheduler");
        using var scratch = new Scratch();
        await using var cluster = await StartAsync(scratch);
        await File.WriteAllTextAsync(scratch["scheduler.yaml"], $$"""
            apiVersion: kubescheduler.config.k8s.io/v1
            kind: KubeSchedulerConfiguration
            clientConnection: {kubeconfig: {{scratch["kubeconfig"]}}}
            profiles: [{schedulerName: second}]
            """);
        await using var scheduler =
            BinaryProcess.Start(program, scratch.DirectoryPath, null, ["--config=scheduler.yaml", "--secure-port=0"]);
        await KubectlAsync(scratch, "create -f -", """
            apiVersion: v1
            kind: Pod
            metadata: {name: p}
            spec:
              schedulerName: second
              nodeSelector: {controlplane.dev/simulated: "true"}
              tolerations: [{operator: Exists}]
              containers: [{name: main, image: app:1}]
            """);
        await KubectlAsync(scratch, "wait pod/p --for=condition=Ready --timeout=100s");
        await Eventually.BecomesAsync(
            () => KubectlAsync(
                scratch, "get events --field-selector=reason=Scheduled -o jsonpath={.items[*].reportingComponent}"),
            reporter => reporter == "second", StartTimeout);
    }

    [SlowFact(budgetSeconds: 200)]
    public async Task Objects_that_pass_through_the_Go_types_and_are_written_back_do_not_change()
    {
        const string Objects = "statefulset/db pod/db-0 service/db persistentvolumeclaim/data-db-0";
        const string Versions = $"get {Objects} -o jsonpath={{.items[*].metadata.resourceVersion}}";
        KubernetesTools.Require("kubectl-convert");
        using var scratch = new Scratch();
        await using var cluster = await StartAsync(scratch);
        await KubectlAsync(scratch, "create -f -", Workloads);
        await KubectlAsync(scratch, "rollout status statefulset/db --timeout=100s");
        var before = await KubectlAsync(scratch, Versions);
        var converted = await KubernetesTools.RunAsync("kubectl-convert", scratch["kubeconfig"], scratch,
            ["-f", "-", "--local", "-o", "yaml"], await KubectlAsync(scratch, $"get {Objects} -o yaml"));
        await KubectlAsync(scratch, "replace -f -", converted);
        Assert.Equal(before, await KubectlAsync(scratch, Versions));
    }

    [SlowFact(budgetSeconds: 300)]
    public async Task The_starter_chart_of_Helm_serves_a_page_beside_a_pod_with_an_Exists_selector()
    {
        KubernetesTools.Require("helm");
        await using var pool = new MachinePool();
        await pool.StartAsync("usual");
        pool.Registry.Add("library/nginx:1.16.0", TestImage.Nginx("from the chart\n"));
        await KubectlAsync(pool.Scratch, "create -f -", ExistsPod);
        await KubernetesTools.RunAsync("helm", pool.KubeConfig, pool.Scratch, ["create", "demo"]);
        await KubernetesTools.RunAsync(
            "helm", pool.KubeConfig, pool.Scratch, ["install", "demo", "demo", "--server-side=false", "--wait"]);
        await KubectlAsync(pool.Scratch, "wait pod/exists --for=condition=Ready --timeout=100s");
        // The node programs the Service a moment after its pod is ready.
        await Eventually.BecomesAsync(
            () => KubernetesTools.RunAsync("kubectl", pool.KubeConfig, pool.Scratch,
                ["exec", "exists", "--", "sh", "-c", "curl -sm 2 demo || true"]),
            page => page == "from the chart\n", StartTimeout);
    }

    private static async Task<BinaryProcess> StartAsync(Scratch scratch)
    {
        var cluster = BinaryProcess.Start(
            scratch.DirectoryPath, ("dev --runtime process --simulated-nodes 2 --data data"
            + " --listen 127.0.0.1:0 --dashboard-listen 127.0.0.1:0 --kubeconfig kubeconfig").Split(' '));
        await cluster.WaitForLineAsync("Ready: ", StartTimeout);
        return cluster;
    }

    private static Task<string> KubectlAsync(Scratch scratch, string arguments, string? input = null) =>
        KubernetesTools.RunAsync("kubectl", scratch["kubeconfig"], scratch, arguments.Split(' '), input);
}
