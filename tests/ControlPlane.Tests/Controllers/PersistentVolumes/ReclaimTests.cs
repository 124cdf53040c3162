using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Tests.Controllers.Scheduling;

namespace ControlPlane.Tests.Controllers.PersistentVolumes;

/// <summary>When a volume's data may be deleted, and which data a claim gets.</summary>
public sealed class ReclaimTests : IAsyncDisposable
{
    private const string Request = "accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}";

    private readonly StorageCluster _cluster = new();

    public ReclaimTests()
    {
        _cluster.Api.Create(Node.Resource, Given.NodeDocument("a"));
        _cluster.Api.Create(Node.Resource, Given.NodeDocument("b", labels: "{'zone':'b'}"));
        _cluster.Create("sc/local", "provisioner: controlplane.dev/local");
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_volume_is_deleted_only_after_the_last_finalizer_of_its_claim()
    {
        var volume = await ProvisionAsync("data");
        _cluster.Patch("pvc/data", "metadata: {finalizers: [kubernetes.io/pvc-protection, example.com/snapshot]}");
        _cluster.Delete("pvc/data");
        await _cluster.UntilAsync("pvc/data", claim => claim.Count("metadata", "finalizers") == 1);
        await DeleteAnotherAsync();
        Assert.Equal("Bound", StateOf(volume));

        _cluster.Patch("pvc/data", "metadata: {finalizers: null}");
        await UntilAsync(volume, "Released, deleted");
    }

    [Fact]
    public async Task A_volume_outlives_a_pod_whose_claim_was_deleted_by_force()
    {
        var volume = await ProvisionAsync("data");
        AddPod("data", "nodeName: a");
        await DeleteAnotherAsync();
        _cluster.Delete("pvc/data");
        _cluster.Patch("pvc/data", "metadata: {finalizers: null}");
        await DeleteAnotherAsync();
        Assert.Equal("Bound", StateOf(volume));

        // The annotation stands in for the next poll.
        _cluster.Delete("po/data");
        await DeleteAnotherAsync();
        _cluster.Patch(volume, "metadata: {annotations: {a: b}}");
        await UntilAsync(volume, "Released, deleted");
    }

    [Fact]
    public async Task A_volume_is_deleted_with_a_claim_that_did_not_name_it_yet()
    {
        _cluster.Api.Reject = (verb, key) =>
            verb == "patch" && key.Resource == PersistentVolumeClaim.Resource ? ApiErrors.BadRequest("not yet") : null;
        var volume = CreateLocalClaim("data");
        await _cluster.UntilEventAsync("Successfully provisioned");
        _cluster.Delete("pvc/data");
        _cluster.Api.Reject = (_, _) => null;
        await UntilAsync(volume, "Released, deleted");
    }

    [Fact]
    public async Task A_retained_volume_that_is_bound_again_can_have_the_policy_Delete()
    {
        var volume = await ProvisionAsync("old");
        _cluster.Patch(volume, "spec: {persistentVolumeReclaimPolicy: Retain}");
        _cluster.Delete("pvc/old");
        await UntilAsync(volume, "Released");
        var uid = _cluster.AddClaim("new", $"volumeName: {volume["pv/".Length..]}").Uid;
        _cluster.Patch(volume, $"spec: {{claimRef: {{name: new, uid: {uid}}}, persistentVolumeReclaimPolicy: Delete}}");
        await UntilAsync(volume, "Bound");
        await UntilAsync("pvc/new", "Bound");
    }

    [Fact]
    public async Task A_volume_that_is_imported_with_the_UID_of_a_former_claim_keeps_its_data()
    {
        _cluster.AddVolume("v", "claimRef: {namespace: default, name: data, uid: former}, "
            + "persistentVolumeReclaimPolicy: Delete, "
            + "csi: {driver: controlplane.dev/local, volumeHandle: v, volumeAttributes: {node: a}}");
        await UntilAsync("pv/v", "Released");
        await DeleteAnotherAsync();
        Assert.Equal("Released", StateOf("pv/v"));
    }

    [Fact]
    public async Task A_claim_of_the_default_class_gets_its_reserved_volume_and_its_pod_follows()
    {
        _cluster.Api.Reject = (verb, key) =>
            verb == "patch" && key.Resource == PersistentVolume.Resource ? ApiErrors.BadRequest("not yet") : null;
        _cluster.AddVolume("files", "hostPath: {path: /files}, claimRef: {namespace: default, name: data}, "
            + "nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: zone, operator: Exists}]}]}}");
        _cluster.AddClaim("data", "storageClassName: local");
        AddPod("data");
        _cluster.StartScheduler();
        await _cluster.UntilEventAsync("it is being bound to persistentvolume \"files\"");
        _cluster.Api.Reject = (_, _) => null;
        await _cluster.UntilAsync("po/data", pod => pod.Text("spec", "nodeName") == "b");
        await UntilAsync("pvc/data", "Bound");
        Assert.Equal("files", _cluster.Find("pvc/data").Text("spec", "volumeName"));
    }

    [Fact]
    public async Task A_claim_with_a_data_source_gets_no_empty_directory()
    {
        _cluster.AddClaim("data", "storageClassName: local, "
            + "dataSourceRef: {apiGroup: snapshot.storage.k8s.io, kind: VolumeSnapshot, name: last}");
        AddPod("data", "nodeName: a");
        await _cluster.UntilEventAsync("cannot be filled from VolumeSnapshot \"last\"");
        await DeleteAnotherAsync();
        Assert.Equal("Pending", StateOf("pvc/data"));
    }

    /// <summary>Returns the ID that the claim's volume will have.</summary>
    private string CreateLocalClaim(string claim)
    {
        var uid = _cluster.Create($"pvc/{claim}", "metadata: {annotations: {volume.kubernetes.io/selected-node: a}}, "
            + $"spec: {{storageClassName: local, {Request}}}").Uid;
        return $"pv/pvc-{uid}";
    }

    private async Task<string> ProvisionAsync(string claim)
    {
        var volume = CreateLocalClaim(claim);
        await UntilAsync($"pvc/{claim}", "Bound");
        await UntilAsync(volume, "Bound");
        var annotations = _cluster.Find($"pvc/{claim}").At("metadata", "annotations");
        Assert.Equal("yes", annotations.Text("pv.kubernetes.io/bind-completed"));
        return volume;
    }

    // Shows that the controllers have processed what came before, and do delete a volume when they may.
    private async Task DeleteAnotherAsync()
    {
        var volume = await ProvisionAsync("another");
        _cluster.Delete("pvc/another");
        await UntilAsync(volume, "Released, deleted");
    }

    private void AddPod(string claim, string more = "") => _cluster.Create($"po/{claim}", "spec: {containers: "
        + $"[{{name: c, image: i}}], volumes: [{{name: v, persistentVolumeClaim: {{claimName: {claim}}}}}], {more}}}");

    private Task UntilAsync(string id, string state) => _cluster.UntilAsync(id, _ => StateOf(id) == state);

    private string StateOf(string id)
    {
        var found = _cluster.Find(id);
        return found.Text("status", "phase") + (found.At("metadata", "deletionTimestamp") is null ? "" : ", deleted");
    }
}
