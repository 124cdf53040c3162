using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Tests.Controllers.Scheduling;

namespace ControlPlane.Tests.Controllers.PersistentVolumes;

/// <summary>The scheduler, the binder and the attach controller together, on the nodes a, b and c.</summary>
public sealed class VolumeSchedulingTests : IAsyncDisposable
{
    private const string Delayed = "volumeBindingMode: WaitForFirstConsumer, provisioner: ";
    private const string InUse = "status: {volumesInUse: [kubernetes.io/csi/d.test^data]}";

    private readonly StorageCluster _cluster = new();

    public VolumeSchedulingTests()
    {
        foreach (var name in (string[])["a", "b", "c"])
        {
            _cluster.Api.Create(Node.Resource, Given.NodeDocument(name, labels: $"{{'zone':'{name}'}}"));
        }
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Existing_volumes_wait_for_a_pod_and_are_chosen_on_a_node_that_has_one_for_each_claim()
    {
        _cluster.Create("sc/disks", Delayed + "kubernetes.io/no-provisioner");
        foreach (var name in (string[])["a1", "b1", "b2", "c1"])
        {
            _cluster.AddVolume(name, $"storageClassName: disks, local: {{path: /v}}, {In(name[..1])}");
        }

        foreach (var name in (string[])["k", "l", "m", "o", "p"]) _cluster.AddClaim(name, "storageClassName: disks");
        await _cluster.UntilEventAsync("waiting for the scheduler");
        AddPod("pinned", "m", "nodeName: c");
        await _cluster.UntilAsync("pvc/m", claim => claim.Text("spec", "volumeName") == "c1");
        _cluster.StartScheduler();
        AddPod("both", "k l");
        Assert.Equal("b", await NodeOfAsync("both"));

        AddPod("one", "o");
        AddPod("two", "p");
        await _cluster.UntilEventAsync("3 node(s) didn't find available persistent volumes to bind");
        _cluster.AddVolume("c2", $"storageClassName: disks, local: {{path: /v}}, {In("c")}");
        Assert.Equal(["a", "c"], new[] { await NodeOfAsync("one"), await NodeOfAsync("two") }.Order());
    }

    [Theory]
    [InlineData("sc/")]
    [InlineData("pv/")]
    public async Task The_binder_sees_what_was_written_before_a_claim(string laggingKind)
    {
        await using var cluster = new StorageCluster();
        cluster.AddDisk("first");
        await cluster.UntilAsync("pvc/first", claim => claim.Text("status", "phase") == "Bound");
        var lagging = StorageCluster.KeyOf(laggingKind).Resource;
        var stall = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        cluster.Api.DelayOf = kind => kind == lagging ? stall.Task : Task.CompletedTask;
        var requests = cluster.Api.BookmarkRequests.Reader;
        while (requests.TryRead(out _)) continue;

        cluster.Create("sc/disks", Delayed + "kubernetes.io/no-provisioner");
        cluster.AddVolume("v", "storageClassName: disks, hostPath: {path: /v}");
        cluster.AddClaim("data", "storageClassName: disks");
        cluster.AddDisk("second");
        await cluster.UntilAsync("pvc/data", claim => claim.At("spec", "volumeName") is not null
            || cluster.Events().Contains("not found") || (requests.TryRead(out var kind) && kind == lagging));
        stall.SetResult();

        await cluster.UntilAsync("pvc/second", claim => claim.Text("status", "phase") == "Bound");
        await cluster.UntilEventAsync("waiting for the scheduler");
        Assert.Null(cluster.Find("pvc/data").At("spec", "volumeName"));
        Assert.DoesNotContain("not found", cluster.Events());
    }

    [Fact(Explicit = true)]
    public async Task A_provisioner_can_reject_a_node_and_is_left_to_delete_its_volume()
    {
        const string Selected = PersistentVolumeClaim.SelectedNodeAnnotation;
        _cluster.Create("csidrivers/d.test", "spec: {storageCapacity: true}");
        _cluster.Create("sc/disks",
            Delayed + "d.test, allowedTopologies: [{matchLabelExpressions: [{key: zone, values: [b, c]}]}]");
        foreach (var (zone, size) in new[] { ("a", "9Gi"), ("b", "1Mi"), ("c", "1Mi") })
        {
            _cluster.Create($"csistoragecapacities/{zone}",
                $"storageClassName: disks, capacity: {size}, nodeTopology: {{matchLabels: {{zone: {zone}}}}}");
        }

        var uid = _cluster.AddClaim("data", "storageClassName: disks").Uid;
        AddPod("p", "data");
        _cluster.StartScheduler();
        await _cluster.UntilEventAsync("2 node(s) did not have enough free storage for 1Gi of class disks");
        _cluster.Patch("csistoragecapacities/c", "capacity: 1Gi");
        await _cluster.UntilEventAsync("external provisioner 'd.test'");
        Assert.Equal("c", _cluster.Find("pvc/data").Text("metadata", "annotations", Selected));

        _cluster.Delete("csistoragecapacities/c");
        _cluster.Patch("csistoragecapacities/b", "capacity: 1Gi");
        _cluster.AddClaim("next", "storageClassName: disks");
        AddPod("next", "next", "nodeSelector: {zone: b}");
        await _cluster.UntilAsync("pvc/next", claim => claim.Text("metadata", "annotations", Selected) != "");
        _cluster.Patch("pvc/data", $"metadata: {{annotations: {{{Selected}: null}}}}");
        await _cluster.UntilAsync("pvc/data", claim => claim.Text("metadata", "annotations", Selected) == "b");
        Assert.Equal("", _cluster.Find("po/p").Text("spec", "nodeName"));
        Provision("v");
        Assert.Equal("b", await NodeOfAsync("p"));

        _cluster.Delete("po/p");
        _cluster.Delete("pvc/data");
        await _cluster.UntilAsync("pvc/data", claim => claim is null);
        Provision("late");
        await _cluster.UntilAsync("pv/late", volume => volume.Text("status", "phase") == "Released");
        await _cluster.UntilAsync("pv/v", volume => volume.Text("status", "phase") == "Released");
        Assert.Null(_cluster.Find("pv/v").At("metadata", "deletionTimestamp"));

        void Provision(string name) => _cluster.Create($"pv/{name}", $$"""
            metadata: {annotations: {pv.kubernetes.io/provisioned-by: d.test} },
            spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, storageClassName: disks, {{In("b")}},
              csi: {driver: d.test, volumeHandle: {{name}}, volumeAttributes: {node: storage-7} },
              persistentVolumeReclaimPolicy: Delete, claimRef: {namespace: default, name: data, uid: {{uid}} } }
            """);
    }

    [Fact]
    public async Task Pods_stay_within_the_attach_limit_of_the_nodes_that_have_the_driver()
    {
        AddPod("first", "one");
        AddPod("sharing", "one");
        _cluster.Create("csinodes/b", "spec: {drivers: [{name: d.test, nodeID: b, allocatable: {count: 1}}]}");
        _cluster.AddDisk("one");
        _cluster.AddDisk("two");
        _cluster.StartScheduler();
        Assert.Equal("bb", await NodeOfAsync("first") + await NodeOfAsync("sharing"));
        AddPod("second", "two");
        await _cluster.UntilEventAsync("1 node(s) exceed max volume count");
        _cluster.Delete("po/first");
        _cluster.Delete("po/sharing");
        Assert.Equal("b", await NodeOfAsync("second"));
    }

    [Fact]
    public async Task A_ReadWriteOncePod_claim_has_one_pod_at_a_time_also_within_one_round()
    {
        for (var number = 0; number < 4; number++) AddPod($"p{number}", "data");
        _cluster.AddVolume("v", "hostPath: {path: /v}", "ReadWriteOncePod");
        _cluster.AddClaim("data", "storageClassName: '', volumeName: v", "ReadWriteOncePod");
        _cluster.StartScheduler();
        for (var round = 0; round < 2; round++)
        {
            var user = await _cluster.Api.Until(
                () => _cluster.Api.All<Pod>().FirstOrDefault(pod => pod.IsBound)?.Metadata.Name, "a bound pod");
            AddPod($"later{round}", "data");
            await _cluster.UntilEventAsync($"is ReadWriteOncePod, and pod {user} uses it");
            Assert.Single(_cluster.Api.All<Pod>(), pod => pod.IsBound);
            _cluster.Delete($"po/{user}");
        }
    }

    [Theory]
    [InlineData("status: {volumesInUse: null}")]
    [InlineData("spec: {taints: [{key: node.kubernetes.io/out-of-service, effect: NoExecute}]}")]
    public async Task A_volume_moves_only_once_its_node_has_released_it_and_the_driver_has_detached_it(string release)
    {
        await AttachToAAsync();
        _cluster.Patch(AttachmentTo("a"), "metadata: {finalizers: [d.test/attacher]}");
        _cluster.Delete("po/old");

        // A second PersistentVolume for the same disk is no way around.
        _cluster.AddDisk("alias", handle: "data");
        AddPod("new", "alias", "nodeName: b");
        await _cluster.UntilEventAsync("Multi-Attach error for volume \"alias\": it is attached to node a");
        Assert.Contains(
            "out-of-service", Assert.Throws<ApiException>(() => _cluster.Delete(AttachmentTo("a"))).Message);

        _cluster.Patch("no/a", release);
        await _cluster.UntilAsync(AttachmentTo("a"), one => one.Text("metadata", "deletionTimestamp") != "");
        Assert.Contains("attached to node \"a\"", Assert.Throws<ApiException>(() => _cluster.Create(AttachmentTo("b"),
            "spec: {attacher: d.test, nodeName: b, source: {persistentVolumeName: alias}}")).Message);
        _cluster.Patch(AttachmentTo("a"), "metadata: {finalizers: null}");
        await _cluster.UntilAsync(AttachmentTo("b"), one => one is not null);
    }

    [Fact]
    public async Task Deleting_a_node_does_not_release_its_volume()
    {
        await AttachToAAsync();
        _cluster.Delete("no/a");
        AddPod("new", "data", "nodeName: b");
        await _cluster.UntilEventAsync("kubectl delete volumeattachment csi-");
        _cluster.Delete("po/old");
        AddPod("newer", "data", "nodeName: b");
        await _cluster.Api.Until(() => _cluster.Api.All<ControlPlane.Api.Kinds.Events.Event>()
            .FirstOrDefault(one => one.Metadata.Name.StartsWith("newer")), "an event");
        _cluster.Delete(AttachmentTo("a"));
        await _cluster.UntilAsync(AttachmentTo("b"), one => one is not null);
    }

    [Fact]
    public async Task A_ReadWriteMany_volume_is_attached_to_all_its_nodes_and_an_error_reaches_the_pod()
    {
        await AttachToAAsync("ReadWriteMany");
        AddPod("new", "data", "nodeName: b");
        await _cluster.UntilAsync(AttachmentTo("b"), one => one is not null);
        _cluster.Patch(AttachmentTo("b"), "status: {attachError: {message: no free slot}}");
        await _cluster.UntilEventAsync("no free slot");
    }

    private static string In(string zone) => "nodeAffinity: {required: {nodeSelectorTerms: "
        + $"[{{matchExpressions: [{{key: zone, operator: In, values: [{zone}]}}]}}]}}}}";

    private static string AttachmentTo(string node) =>
        $"volumeattachments/{CsiKinds.AttachmentName(new("d.test", "data"), node)}";

    private async Task AttachToAAsync(string access = "ReadWriteOnce")
    {
        _cluster.AddDisk("data", access);
        AddPod("old", "data", "nodeName: a");
        await _cluster.UntilAsync(AttachmentTo("a"), one => one is not null);
        _cluster.Patch("no/a", InUse);
    }

    private void AddPod(string name, string claims, string more = "")
    {
        var volumes = claims.Split(' ').Select(one => $"{{name: {one}, persistentVolumeClaim: {{claimName: {one}}}}}");
        _cluster.Create($"po/{name}",
            $"spec: {{containers: [{{name: c, image: i}}], volumes: [{string.Join(',', volumes)}], {more}}}");
    }

    private async Task<string> NodeOfAsync(string pod)
    {
        await _cluster.UntilAsync($"po/{pod}", found => found.Text("spec", "nodeName") != "");
        return _cluster.Find($"po/{pod}").Text("spec", "nodeName");
    }
}
