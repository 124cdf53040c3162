using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Setup;
using ControlPlane.Health.Surveys;
using ControlPlane.Replica;
using ControlPlane.Server.Migrations;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.Health.Surveys;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Server.Migrations;

public sealed class UpgradeCheckTests
{
    private const string Nginx = "nginx.ingress.kubernetes.io";
    private const string Class = "IngressClass controlplane spec: {controller: controlplane.dev/ingress}; ";
    private const string Rules = "spec: {ingressClassName: controlplane, rules: [{host: a.test}]}";
    private const string Password = $"annotations: {{{Nginx}/auth-type: basic, {Nginx}/auth-secret: a}}";
    private const string Baseline = "labels: {pod-security.kubernetes.io/enforce: baseline}";
    private const string Ports = "containers: [{name: c, ports: [{containerPort: 9100}]}]";
    private const string Limited = "status: {conditions: [{type: ContainersLimited, status: 'True'}]}";
    private const string Running = "spec: {nodeName: n}, status: {phase: Running}, "
        + "metadata: {ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: set, uid: set}]}";

    private readonly TestApi _api = new();

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("network-policy", "NetworkPolicy ns/a spec: {}", "networkpolicy ns/a")]
    [InlineData("health-check-ports", "Service ns/a spec: {healthCheckNodePort: 30001}; Service ns/b", "service ns/a")]
    [InlineData("ingress-redirects",
        $"{Class}Ingress ns/a metadata: {{annotations: {{{Nginx}/rewrite-target: /}}}}, {Rules}; Ingress ns/b {Rules}",
        "ingress ns/a")]
    [InlineData("ingress-redirects",
        $"{Class}Ingress ns/a metadata: {{annotations: {{konghq.com/plugins: key}}}}, {Rules}", "ingress ns/a")]
    [InlineData("ingress-nginx",
        $"{Class}Ingress ns/a metadata: {{annotations: {{{Nginx}/proxy-body-size: 1m}}}}, {Rules}",
        "ingress ns/a")]
    [InlineData("nginx-https", "IngressClass nginx spec: {controller: controlplane.dev/ingress}; "
        + "Ingress ns/a spec: {ingressClassName: nginx, tls: [{hosts: [a.test]}]}; "
        + "Ingress ns/b spec: {ingressClassName: nginx}", "ingress ns/a")]
    [InlineData("strict-balancers", "Service ns/a spec: {type: LoadBalancer, clusterIP: 10.96.0.9, "
        + "ports: [{port: 80, nodePort: 30001}]}; Service ns/b spec: {type: NodePort}", "service ns/a")]
    [InlineData("private-pods", "Node a spec: {podCIDR: 10.244.0.0/24}", "node a")]
    [InlineData("unprivileged-ports", "Pod ns/a spec: {containers: [{securityContext: {privileged: true}}]}; "
        + "Pod ns/b spec: {hostNetwork: true, containers: [{securityContext: {privileged: true}}]}", "pod ns/a")]
    [InlineData("tenant-isolation", $"{Class}Ingress ns/a {Rules}; Ingress other/b {Rules}",
        "ingress ns/a, ingress other/b")]
    [InlineData("tenant-isolation", "Deployment ns/a; Deployment kube-system/b", "namespace ns")]
    [InlineData("runtime-classes", "RuntimeClass known; Pod ns/b spec: {runtimeClassName: known}; "
        + "CronJob ns/a spec: {jobTemplate: {spec: {template: {spec: {runtimeClassName: gvisor}}}}}; "
        + "Pod ns/ended spec: {runtimeClassName: gvisor}, status: {phase: Succeeded}", "cronjob ns/a")]
    [InlineData("volume-scheduling", "PersistentVolumeClaim ns/a spec: {accessModes: [ReadWriteOncePod]}; "
        + "PersistentVolumeClaim ns/b spec: {accessModes: [ReadWriteOnce]}", "persistentvolumeclaim ns/a")]
    [InlineData("reclaim", "Queue a spec: {tier: preemptible}; Queue b spec: {tier: preemptible, revocable: false}",
        "queue a")]
    [InlineData("reclaim", "Framework ns/a", "framework ns/a")]
    [InlineData("device-plugins",
        "DaemonSet ns/a spec: {template: {spec: {volumes: [{hostPath: {path: /var/lib/kubelet/device-plugins}}]}}}",
        "daemonset ns/a")]
    [InlineData("system-reserved", "Node a status: {allocatable: {cpu: '1', memory: 1Gi}}; "
        + "Node b status: {allocatable: {cpu: '2', memory: 1Gi}}; "
        + "Pod ns/a spec: {nodeName: a, containers: [{resources: {requests: {cpu: 950m}}}]}; "
        + "Pod ns/b spec: {nodeName: b, containers: [{resources: {requests: {cpu: 950m}}}]}", "node a")]
    [InlineData("extended-autoscaling", "HorizontalPodAutoscaler ns/a spec: {metrics: [{type: External}]}; "
        + "HorizontalPodAutoscaler ns/b spec: {scaleTargetRef: {apiVersion: apps/v1}, metrics: [{type: Resource}]}",
        "horizontalpodautoscaler ns/a")]
    [InlineData("rebalance-replicas", $"Node n; Node m; Pod ns/a {Running}; Pod ns/b {Running}; "
        + "ReplicaSet ns/set metadata: {ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: web, uid: w}]}",
        "deployment ns/web")]
    [InlineData("gpu-requests", "Node a status: {allocatable: {nvidia.com/gpu: '1'}}; Node b", "node a")]
    [InlineData("queue-parents", "Queue a spec: {parent: gone}; Queue b spec: {parent: a}", "queue a")]
    [InlineData("queue-bounds", "Queue q spec: {limit: {cpu: '1'}}; Pod ns/a spec: {schedulerName: other}; Pod ns/b",
        "pod ns/a")]
    public async Task What_a_switch_would_affect_is_named_only_while_it_is_off(
        string name, string objects, string affected)
    {
        StoreSettings(off: name);
        Assert.Empty(await UpgradeCheck.RunAsync(_api, [], Stop));

        Store(objects);
        var findings = await UpgradeCheck.RunAsync(_api, [], Stop);
        Assert.Contains(findings, one => one.Problem.StartsWith($"the upgrade affects {affected}: "));

        StoreSettings(off: null);
        Assert.Empty(await UpgradeCheck.RunAsync(_api, [], Stop));
    }

    [Theory]
    [InlineData("Node a metadata: {labels: {controlplane.dev/runtime: process}}, status: {conditions: "
        + "[{type: ContainersLimited, status: 'True', message: This agent cannot run images}]}; "
        + $"Node b metadata: {{labels: {{controlplane.dev/runtime: process}}}}, {Limited}", "node a")]
    [InlineData("Deployment ns/a spec: {template: {spec: {hostUsers: false, containers: [{name: c}]}}}; "
        + "Pod ns/b spec: {hostUsers: true, containers: [{name: c}]}", "deployment ns/a")]
    [InlineData($"Node k {Limited}; Node m; NetworkPolicy ns/all; Pod ns/a spec: {{nodeName: k}}; "
        + "Pod ns/b spec: {nodeName: m}; Pod other/c spec: {nodeName: k}", "pod ns/a")]
    [InlineData("Namespace a; Namespace b; ClusterRole runner rules: [{apiGroups: [apps], resources: ['*'], "
        + "verbs: [patch]}]; RoleBinding a/r roleRef: {kind: ClusterRole, name: runner}, subjects: [{kind: User, "
        + "name: ann}]; RoleBinding b/r roleRef: {kind: Role, name: runner}, subjects: [{kind: User, name: ann}]",
        "namespace a")]
    [InlineData($"Ingress ns/a metadata: {{labels: {{controlplane.dev/app: a}}, {Password}}}; "
        + $"Ingress ns/b metadata: {{{Password}}}", "ingress ns/a")]
    [InlineData($"Ingress ns/a metadata: {{{Password}}}, spec: {{tls: [{{hosts: [a.test]}}]}}", "ingress ns/a")]
    [InlineData($"Namespace a metadata: {{{Baseline}}}; Namespace b; Namespace idle metadata: {{{Baseline}}}; "
        + $"Namespace c metadata: {{{Baseline}, annotations: {{controlplane.dev/allow-link-local: 'true'}}}}; "
        + "Pod a/p; Pod b/p; Pod c/p", "namespace a")]
    [InlineData($"Pod ns/a spec: {{hostNetwork: true, {Ports}}}; Pod ns/b spec: {{{Ports}}}; "
        + $"Pod kube-system/controlplane-ingress-a spec: {{hostNetwork: true, {Ports}}}", "pod ns/a")]
    [InlineData("Node a metadata: {labels: {controlplane.dev/runtime: process}}, "
        + "status: {capacity: {nvidia.com/gpu: '1'}}; Node b metadata: {labels: {controlplane.dev/runtime: oci}}, "
        + "status: {capacity: {nvidia.com/gpu: '1'}}", "node a")]
    public async Task Work_that_runs_without_its_protection_is_named(string objects, string affected)
    {
        StoreSettings(off: null);
        Store(objects);
        var finding = Assert.Single(await UpgradeCheck.RunAsync(_api, [], Stop));
        Assert.StartsWith($"the upgrade affects {affected}: ", finding.Problem);
    }

    [Theory]
    [InlineData("198.51.100.9", true)]
    [InlineData("10.0.0.9", false)]
    public async Task A_load_balancer_that_leaves_the_floating_address_is_named(string address, bool isNamed)
    {
        StoreSettings(off: null, $", floating-address: {address}");
        Store("Service ns/a spec: {type: LoadBalancer}; Service ns/b spec: {type: NodePort}; "
            + "Service ns/c spec: {type: LoadBalancer, loadBalancerIP: 198.51.100.9}; "
            + "Service ns/d spec: {type: LoadBalancer, loadBalancerSourceRanges: [0.0.0.0/0]}");
        var affected = (await UpgradeCheck.RunAsync(_api, [], Stop)).Select(finding => finding.Problem.Split(':')[0]);
        Assert.Equal(isNamed ? "the upgrade affects service ns/a" : null, affected.SingleOrDefault());
    }

    [Fact]
    public async Task An_existing_binding_gives_its_namespace_the_level_baseline_unless_it_has_one()
    {
        const string Label = "pod-security.kubernetes.io/enforce";
        const string Binding = "roleRef: {kind: ClusterRole, name: runner}, subjects: [{kind: Group, name: team}]";
        Store($"Namespace a; Namespace b metadata: {{labels: {{{Label}: privileged}}}}; "
            + "ClusterRole runner rules: [{apiGroups: [''], resources: [pods], verbs: [create]}]; "
            + $"RoleBinding a/r {Binding}; RoleBinding b/r {Binding}");

        await BindingLevelMigration.RunAsync(new(_api, null), Stop);

        Assert.Equal(["baseline", "privileged"], _api.All(Namespace.Resource).Where(one => one.Name is "a" or "b")
            .Select(one => one.ToDocument().Text("metadata", "labels", Label)));
    }

    [Theory]
    [InlineData("1Gi", 2048, false, 200, 1000, null)]
    [InlineData("1Gi", 2048, false, 300, 0, "300 MiB of 344 MiB")]
    [InlineData("1Gi", 2048, false, 100, 102_400, "300 MiB of 344 MiB")]
    [InlineData("1Gi", 2048, true, 300, 0, null)]
    [InlineData("8Gi", 2048, false, 300, 0, null)]
    [InlineData("8Gi", 400, true, 300, 0, "300 MiB of 400 MiB")]
    public async Task A_store_that_would_be_near_its_quota_is_named(
        string memory, long quotaMiB, bool hasFlag, long liveMiB, int keyCount, string? sizes)
    {
        StoreSettings(off: null);
        Store($"Node s status: {{capacity: {{memory: {memory}}}}}; Node worker status: {{capacity: {{memory: 1Mi}}}}");
        var server = new Surveyed("server s", GivenSurvey.Page($$"""
            etcd_server_quota_backend_bytes {{quotaMiB << 20}}
            etcd_mvcc_db_total_size_in_use_in_bytes {{liveMiB << 20}}
            etcd_debugging_mvcc_keys_total {{keyCount}}
            controlplane_server_setting{flag="quota"} {{(hasFlag ? 7 : 0)}}
            """));

        var findings = await UpgradeCheck.RunAsync(_api, [server], Stop);

        string[] expected = sizes is null ? [] : [$"the upgrade affects the store, with up to {sizes}"];
        Assert.Equal(expected, findings.Select(one => one.Problem.Split(':')[0]));
    }

    [Theory]
    [InlineData("controlplane_backup_last_success_timestamp_seconds 0", true)]
    [InlineData("controlplane_server_setting{flag=\"volume-backup-to\"} 7", true)]
    [InlineData("controlplane_server_setting{flag=\"volume-backup-to\"} 0\n"
        + "controlplane_backup_last_success_timestamp_seconds 0", false)]
    [InlineData("", false)]
    public async Task Setup_prints_the_size_of_the_first_backups_without_stopping(string metrics, bool hasStorage)
    {
        StoreSettings(off: null);
        var source = $"driver: {StorageClass.Local}, volumeAttributes: {{{PersistentVolume.NodeAttribute}: a}}";
        Store($"PersistentVolume local spec: {{csi: {{{source}}}}}; PersistentVolume nfs");
        StoreClaim("small", "local", "1Gi");
        StoreClaim("large", "local", "10Gi");
        StoreClaim("shared", "nfs", "1Ti");
        StoreClaim("scheduled", "local", "1Ti", "annotations: {controlplane.dev/backup-schedule: '@daily'}");
        StoreClaim("cache", "local", "1Ti", "annotations: {controlplane.dev/disposable: 'true'}");
        StoreClaim("uploads", "local", "1Ti", "labels: {controlplane.dev/app: shop}");

        var server = new Surveyed("server s", GivenSurvey.Page(metrics));
        var listing = new MemberListing([], VersionFloor: VersionLevel.Previous);

        var printed = await UpgradeApproval.RequireAsync(listing, _api, [server], isAccepted: false, Stop);

        const string Expected = "the upgrade affects claims of 11 GiB in all, ns/large (10 GiB), ns/small (1 GiB)";
        Assert.Equal(hasStorage ? Expected : null, printed.FirstOrDefault()?.Split(':')[0]);

        void StoreClaim(string name, string volume, string size, string metadata = "") =>
            Store($"PersistentVolumeClaim ns/{name} metadata: {{{metadata}}}, "
                + $"spec: {{volumeName: {volume}, resources: {{requests: {{storage: {size}}}}}}}");
    }

    [Fact]
    public async Task A_stored_canary_is_named()
    {
        StoreSettings(off: null);
        Store($"{Class}Ingress ns/main {Rules}; "
            + $"Ingress ns/next metadata: {{annotations: {{{Nginx}/canary: 'true'}}}}, {Rules}");
        var finding = Assert.Single(await UpgradeCheck.RunAsync(_api, [], Stop));
        Assert.StartsWith("the upgrade affects ingress ns/next: a canary gets the requests", finding.Problem);
    }

    [Fact]
    public async Task A_plugin_that_would_no_longer_start_is_named()
    {
        StoreSettings(off: null);
        Store("Secret kube-system/plugin.notes metadata: {labels: {controlplane.dev/plugin: notes}}, "
            + "type: controlplane.dev/plugin, data: {version: YWJj, pieces: MQ==}");
        var finding = Assert.Single(await UpgradeCheck.RunAsync(_api, [], Stop));
        Assert.StartsWith("the upgrade affects plug-in notes: ", finding.Problem);
    }

    [Fact]
    public async Task The_first_setup_stops_until_the_effects_are_accepted_and_a_later_one_asks_nothing()
    {
        StoreSettings(off: "network-policy");
        Assert.Empty(await ApproveAsync(isAccepted: false, 8, 8));
        Store("NetworkPolicy ns/a");

        var error = await Assert.ThrowsAsync<UserException>(() => ApproveAsync(isAccepted: false, 8, 8));

        Assert.EndsWith("add --accept-changes", error.Summary);
        Assert.Contains("networkpolicy ns/a", error.Details[0]);
        Assert.Equal(error.Details, await ApproveAsync(isAccepted: true, 8, 8));
        Assert.Empty(await ApproveAsync(isAccepted: false, 9, 8));
    }

    [Theory]
    [InlineData(7, "v0.7.0", "the server s2")]
    [InlineData(8, "v0.6.0", "the agent on n")]
    public async Task An_older_cluster_gets_the_steps_of_a_stopped_upgrade(int level, string agent, string part)
    {
        Store($"Node n status: {{nodeInfo: {{kubeletVersion: {agent}}}, "
            + "conditions: [{type: Ready, status: 'True'}]}");
        var error = await Assert.ThrowsAsync<UserException>(() => ApproveAsync(isAccepted: true, 8, level));
        Assert.StartsWith($"{part} is of a release before 0.7", error.Summary);
        Assert.Contains(error.Details, step => step.Contains("systemctl stop controlplane-server"));
    }

    private Task<List<string>> ApproveAsync(bool isAccepted, params int[] levels)
    {
        var members = levels.Select((level, index) =>
            new ListedMember($"s{index + 1}", "1", "follower", "h:1", ListedMember.Reachable, VersionLevel: level));
        var listing = new MemberListing([.. members], VersionFloor: VersionLevel.Previous);
        return UpgradeApproval.RequireAsync(listing, _api, [], isAccepted, Stop);
    }

    private void StoreSettings(string? off, string more = "")
    {
        var names = RetiredSwitches.Names.Concat(ClusterFeature.All.Select(feature => feature.Name));
        var data = string.Join(", ", names.Where(name => name != off).Select(name => $"{name}: 'true'"));
        Store($"ConfigMap kube-system/controlplane-features data: {{{data}{more}}}");
    }

    // Without admission, because today's rules reject some of what an earlier release has stored.
    private void Store(string objects)
    {
        foreach (var words in objects.Split("; ").Select(one => one.Split(' ', 3)))
        {
            var kind = KindTable.Served.All.Where(one => one.Kind.Kind == words[0]).MaxBy(one => one.Kind.Version)!;
            var path = words[1].Split('/');
            var document = words.Length > 2 ? TestPipeline.Parse(words[2]) : new JsonObject();
            document["apiVersion"] = kind.Kind.ApiVersion;
            document["kind"] = kind.Kind.Kind;
            document.Metadata()["name"] = path[^1];
            document.Metadata()["uid"] = path[^1];
            if (kind.IsNamespaced) document.Metadata()["namespace"] = path[0];
            _api.PutOffline(new(kind, kind.IsNamespaced ? path[0] : null, path[^1]), document);
        }
    }
}
