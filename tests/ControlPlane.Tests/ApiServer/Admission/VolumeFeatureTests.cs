using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Resources;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class VolumeFeatureTests
{
    [Fact]
    [Trait("FeatureOff", "volume-quotas"), Trait("FeatureOn", "volume-quotas")]
    public Task Only_a_new_local_volume_gets_its_size_enforced() => AssertMarksOnlyNewObjectsAsync(
        ClusterFeature.VolumeQuotas, LocalVolumeAnnotations.EnforceSize, "true", PersistentVolume.Resource,
        "spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, "
        + $"csi: {{driver: {StorageClass.Local}, volumeHandle: a, volumeAttributes: {{node: n1}}}}}}");

    [Fact]
    [Trait("FeatureOff", "database-roles"), Trait("FeatureOn", "database-roles")]
    public Task Only_a_new_database_gets_no_superuser() => AssertMarksOnlyNewObjectsAsync(
        ClusterFeature.DatabaseRoles, DatabaseAnnotations.Superuser, "false", PersistentVolumeClaim.Resource,
        $"metadata: {{labels: {{{AppLabels.Database}: postgres}}}}, "
        + "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}");

    private static async Task AssertMarksOnlyNewObjectsAsync(
        ClusterFeature feature, string annotation, string value, ResourceDescriptor resource, string members)
    {
        await using var api = await TestPipeline.StartAsync();
        var before = await api.CreateAsync(resource, "before", members);
        await api.CreateAsync(Namespace.Resource, "kube-system", "spec: {}");
        await api.CreateAsync(ConfigMap.Resource, ClusterFeature.Key.Name,
            $"metadata: {{namespace: kube-system}}, data: {{{feature.Name}: 'true'}}");

        Assert.Null(MarkOf(await api.PatchAsync(before.Key, "metadata: {labels: {a: b}}")));
        Assert.Equal(value, MarkOf(await api.CreateAsync(resource, "after", members)));

        string? MarkOf(ResourceObject stored) => stored.ToDocument().TextOrNull("metadata", "annotations", annotation);
    }
}
