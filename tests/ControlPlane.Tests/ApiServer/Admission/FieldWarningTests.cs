using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Admission;

/// <summary>The warnings that depend on a field's value or surroundings. <c>FieldTests</c> covers the others.</summary>
public sealed class FieldWarningTests
{
    private const string Port = "spec: {ports: [{port: 80}], ", Balancer = Port + "type: LoadBalancer, ";
    private const string Volume = "spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /v}";
    private const string Claim = "spec: {resources: {requests: {storage: 1Gi}}, accessModes: [ReadWriteOnce]";
    private const string Target = "spec: {maxReplicas: 2, scaleTargetRef: {name: d, kind: Deployment, apiVersion: ";
    private const string Route = "spec: {defaultBackend: {service: {name: s, port: {number: 80}}}, ingressClassName: ";
    private const string Toleration = "tolerations: [{operator: Exists, effect: NoExecute, tolerationSeconds: 5}]";
    private const string Class = ", volumeBindingMode: WaitForFirstConsumer, allowVolumeExpansion: true";
    private const string Container = "containers: [{name: a, image: i}";

    [Theory]
    [InlineData("svc", Port + "sessionAffinity: None, ipFamilyPolicy: PreferDualStack}", "")]
    [InlineData("svc", Port + "sessionAffinity: ClientIP}", "sessionAffinity")]
    [InlineData("svc", Port + "externalName: a.example}", "externalName")]
    [InlineData("svc", Port + "externalName: a.example, type: ExternalName}", "")]
    [InlineData("svc", Balancer + "loadBalancerIP: 192.0.2.1}", "loadBalancerIP")]
    [InlineData("svc", Balancer + "loadBalancerIP: 192.0.2.1, loadBalancerClass: a.example/b}", "")]
    [InlineData("svc", Balancer + "externalTrafficPolicy: Local, loadBalancerClass: a/b}", "")]
    [InlineData("svc", "spec: {type: LoadBalancer, ports: [{port: 80, protocol: SCTP}]}", "ports")]
    [InlineData("ing", Route + "controlplane, tls: [{hosts: [a.example]}]}", "hosts")]
    [InlineData("ing", Route + "controlplane, tls: [{hosts: [a.example], secretName: s}]}", "")]
    [InlineData("ing", Route + "other, tls: [{hosts: [a.example]}]}", "ingressClassName")]
    [InlineData("pv", Volume + "}", "")]
    [InlineData("pv", Volume + ", persistentVolumeReclaimPolicy: Delete}", "persistentVolumeReclaimPolicy")]
    [InlineData("pvc", Claim + ", storageClassName: disks, volumeMode: Block}", "storageClassName")]
    [InlineData("pvc", Claim + "}", "")]
    [InlineData("pvc", Claim + ", dataSource: {kind: PersistentVolumeClaim, name: a}}", "dataSourceRef")]
    [InlineData("sc", "provisioner: controlplane.dev/local" + Class, "")]
    [InlineData("sc", "provisioner: kubernetes.io/no-provisioner" + Class, "allowVolumeExpansion")]
    [InlineData("sc", "provisioner: kubernetes.io/aws-ebs", "provisioner")]
    [InlineData("sc", "provisioner: a.example/b, parameters: {a: b}", "")]
    [InlineData("hpa", Target + "apps/v1}, behavior: {scaleUp: {tolerance: '0.1'}}}", "")]
    [InlineData("hpa", Target + "a.example/v1}}", "")]
    [InlineData("hpa", Target + "batch/v1}}", "scaleTargetRef")]
    [InlineData("hpa", Target + "apps/v1}, metrics: [{type: External, "
        + "external: {metric: {name: m}, target: {type: Value, value: 5}}}]}", "")]
    [InlineData("hpa.v1.autoscaling", Target + "a.example/v1}}", "")]
    [InlineData("hpa", Target + "apps/v1}, metrics: [{type: Resource, "
        + "resource: {name: ephemeral-storage, target: {type: Utilization, averageUtilization: 5}}}]}", "name")]
    [InlineData("ing", Route + "null}, metadata: {annotations: {kubernetes.io/ingress.class: a}}", "annotations")]
    [InlineData("frameworks", "spec: {resources: {cpu: 1}, " + Toleration + "}", "tolerationSeconds")]
    [InlineData("pods", "spec: {" + Container + "], resources: {limits: {cpu: 1}}, " + Toleration + "}", "")]
    [InlineData("pods", "spec: {" + Container + ", {name: b, image: i}], resources: {limits: {cpu: 1}}}", "limits")]
    [InlineData("pods", "spec: {" + Container + "], securityContext: {sysctls: [{name: a, value: b}]}}", "sysctls[0]")]
    public async Task A_value_draws_a_warning_only_where_it_has_no_effect(string kind, string members, string fields)
    {
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(Namespace.Resource, "kube-system", "spec: {}");
        await api.CreateAsync(ConfigMap.Resource, ClusterFeature.Key.Name,
            "metadata: {namespace: kube-system}, data: {load-balancer: 'true', ingress: 'true'}");
        Assert.True(KindTable.Served.TryFindByUserInput(kind, out var resource));
        var request = TestPipeline.Request();
        await api.CreateAsync(resource, "a", members, request);
        Assert.Equal(fields, string.Join(' ', request.Warnings.Select(text => text.Split(':')[0].Split('.')[^1])));
    }

    [Theory]
    [InlineData("labels", "scheduling.x-k8s.io/pod-group", "", true)]
    [InlineData("annotations", "scheduling.k8s.io/group-name", "", true)]
    [InlineData("labels", "scheduling.x-k8s.io/pod-group", ", schedulerName: coscheduler", false)]
    [InlineData("labels", "scheduling.x-k8s.io/pod-group", ", schedulingGroup: {podGroupName: g}", false)]
    public async Task The_gang_label_of_another_scheduler_draws_a_warning_that_names_PodGroups(
        string map, string key, string more, bool isWarned)
    {
        await using var api = await TestPipeline.StartAsync();
        Assert.True(KindTable.Served.TryFindByUserInput("jobs", out var jobs));
        var request = TestPipeline.Request();
        await api.CreateAsync(jobs, "a", $"spec: {{template: {{metadata: {{{map}: {{{key}: g}}}}, "
            + $"spec: {{restartPolicy: Never, {Container}]{more}}}}}}}", request);
        Assert.Equal(isWarned, request.Warnings.Exists(text => text.Contains("create a PodGroup")
            && text.StartsWith($"spec.template.metadata.{map}[{key}]: has no effect", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Changing_a_released_volume_to_Delete_draws_a_warning()
    {
        await using var api = await TestPipeline.StartAsync();
        var volume = await api.CreateAsync(PersistentVolume.Resource, "a", Volume + "}");
        await api.PatchAsync(volume.Key, "status: {phase: Released}", subresource: "status");
        var request = TestPipeline.Request();
        await api.PatchAsync(volume.Key, "spec: {persistentVolumeReclaimPolicy: Delete}", request);
        Assert.Contains(request.Warnings, text => text.Contains("already released"));
    }

    [Theory]
    [InlineData("198.51.100.9", 0)]
    [InlineData("198.51.100.8", 1)]
    public async Task A_load_balancer_can_ask_only_for_the_floating_address(string ip, int count)
    {
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(Namespace.Resource, "kube-system", "spec: {}");
        await api.CreateAsync(ConfigMap.Resource, ClusterFeature.Key.Name,
            $"metadata: {{namespace: kube-system}}, data: {{load-balancer: 'true', floating-address: {ip}}}");
        var request = TestPipeline.Request();
        await api.CreateAsync(Service.Resource, "a", $"{Balancer}loadBalancerIP: 198.51.100.9}}", request);
        Assert.Equal(count, request.Warnings.Count(text => text.Contains("loadBalancerIP")));
    }
}
