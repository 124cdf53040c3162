using ControlPlane.Conformance.Machines;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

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

    [SlowFact]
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
        await KubectlAsync(scratch, $"wait pod/p --for=condition=Ready {TestTimeout.Flag}");
        await Eventually.BecomesAsync(
            () => KubectlAsync(
                scratch, "get events --field-selector=reason=Scheduled -o jsonpath={.items[*].reportingComponent}"),
            reporter => reporter == "second");
    }

    [SlowFact]
    public async Task Objects_that_pass_through_the_Go_types_and_are_written_back_do_not_change()
    {
        const string Objects = "statefulset/db pod/db-0 service/db persistentvolumeclaim/data-db-0";
        const string Versions = $"get {Objects} -o jsonpath={{.items[*].metadata.resourceVersion}}";
        KubernetesTools.Require("kubectl-convert");
        using var scratch = new Scratch();
        await using var cluster = await StartAsync(scratch);
        await KubectlAsync(scratch, "create -f -", Workloads);
        await KubectlAsync(scratch, "rollout status statefulset/db");
        var before = await KubectlAsync(scratch, Versions);
        var converted = await KubernetesTools.RunAsync("kubectl-convert", scratch["kubeconfig"], scratch,
            ["-f", "-", "--local", "-o", "yaml"], await KubectlAsync(scratch, $"get {Objects} -o yaml"));
        await KubectlAsync(scratch, "replace -f -", converted);
        Assert.Equal(before, await KubectlAsync(scratch, Versions));
    }

    [SlowFact]
    public async Task The_starter_chart_of_Helm_serves_a_page_beside_a_pod_with_an_Exists_selector()
    {
        KubernetesTools.Require("helm");
        await using var pool = new MachinePool();
        await pool.StartAsync("usual");
        pool.Registry.Add("library/nginx:1.16.0", TestImage.Nginx("from the chart\n"));
        await KubectlAsync(pool.Scratch, "create -f -", ExistsPod);
        await HelmAsync(pool.Scratch, "create demo");
        await HelmAsync(pool.Scratch, "install demo demo --wait");
        await KubectlAsync(pool.Scratch, $"wait pod/exists --for=condition=Ready {TestTimeout.Flag}");
        // The node programs the Service a moment after its pod is ready.
        await Eventually.BecomesAsync(
            () => KubernetesTools.RunAsync("kubectl", pool.KubeConfig, pool.Scratch,
                ["exec", "exists", "--", "sh", "-c", "curl -sm 2 demo || true"]),
            page => page == "from the chart\n");
    }

    [SlowFact]
    public async Task Helm_with_its_defaults_installs_upgrades_rolls_back_and_uninstalls()
    {
        const string State = "get deployment demo -o jsonpath={.spec.replicas}/{.spec.template.metadata.labels.tier}"
            + "/{.metadata.managedFields[?(@.manager==\"helm\")].operation}";
        KubernetesTools.Require("helm");
        using var scratch = new Scratch();
        await using var cluster = await StartAsync(scratch);
        await HelmAsync(scratch, "create demo");
        await HelmAsync(scratch, "install demo demo");
        Assert.Equal("1//Apply", await KubectlAsync(scratch, State));
        await HelmAsync(scratch, "upgrade demo demo --set replicaCount=2,podLabels.tier=web");
        Assert.Equal("2/web/Apply", await KubectlAsync(scratch, State));
        await HelmAsync(scratch, "rollback demo");
        Assert.Equal("1//Apply", await KubectlAsync(scratch, State));
        await HelmAsync(scratch, "uninstall demo");
        Assert.Empty(await KubectlAsync(scratch, "get deployment,service -l app.kubernetes.io/instance=demo -o name"));

        // A release that was installed with client-side apply moves over, and loses the fields that it drops.
        await HelmAsync(scratch, "install demo demo --server-side=false --set podLabels.tier=web");
        await HelmAsync(scratch, "upgrade demo demo --server-side=true --reset-values --set replicaCount=3");
        Assert.Equal("3//Apply", await KubectlAsync(scratch, State));
    }

    [SlowFact]
    public async Task Kubectl_moves_from_client_side_to_server_side_apply_and_back()
    {
        const string Data = "get configmap c -o jsonpath={.data}";
        KubernetesTools.Require("kubectl");
        using var scratch = new Scratch();
        await using var cluster = await StartAsync(scratch);
        await KubectlAsync(scratch, "apply -f -", Manifest("a: '1', b: '1', c: '1'"));
        await KubectlAsync(scratch, "apply --server-side -f -", Manifest("a: '2', b: '1'"));
        Assert.Equal("""{"a":"2","b":"1"}""", await KubectlAsync(scratch, Data));
        await KubectlAsync(scratch, "apply -f -", Manifest("a: '3'"));
        Assert.Equal("""{"a":"3"}""", await KubectlAsync(scratch, Data));

        static string Manifest(string data) =>
            $"apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: c\ndata: {{{data}}}";
    }

    private static Task<string> HelmAsync(Scratch scratch, string arguments) =>
        KubernetesTools.RunAsync("helm", scratch["kubeconfig"], scratch, arguments.Split(' '));

    private static async Task<BinaryProcess> StartAsync(Scratch scratch)
    {
        var cluster = BinaryProcess.Start(
            scratch.DirectoryPath, ("dev --runtime process --simulated-nodes 2 --data data"
            + " --listen 127.0.0.1:0 --dashboard-listen 127.0.0.1:0 --kubeconfig kubeconfig").Split(' '));
        await cluster.WaitForLineAsync("Ready: ");
        return cluster;
    }

    private static Task<string> KubectlAsync(Scratch scratch, string arguments, string? input = null) =>
        KubernetesTools.RunAsync("kubectl", scratch["kubeconfig"], scratch, arguments.Split(' '), input);
}
