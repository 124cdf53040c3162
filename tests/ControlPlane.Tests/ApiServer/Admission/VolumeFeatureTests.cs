using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class VolumeFeatureTests
{
    [Fact]
    public Task Only_a_new_local_volume_gets_its_size_enforced() => AssertMarksOnlyNewObjectsAsync(
        LocalVolumeAnnotations.EnforceSize, "true", PersistentVolume.Resource,
        "spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, "
        + $"csi: {{driver: {StorageClass.Local}, volumeHandle: a, volumeAttributes: {{node: n1}}}}}}");

    [Fact]
    public Task Only_a_new_database_gets_no_superuser() => AssertMarksOnlyNewObjectsAsync(
        DatabaseAnnotations.Superuser, "false", PersistentVolumeClaim.Resource,
        $"metadata: {{labels: {{{AppLabels.Database}: postgres}}}}, "
        + "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}");

    private static async Task AssertMarksOnlyNewObjectsAsync(
        string annotation, string value, ResourceDescriptor resource, string members)
    {
        await using var api = await TestPipeline.StartAsync();
        var before = await api.CreateAsync(resource, "before", members);
        await api.OverwriteAsync(before, stored => stored.Object("metadata", "annotations")!.Remove(annotation));

        Assert.Null(MarkOf(await api.PatchAsync(before.Key, "metadata: {labels: {a: b}}")));
        Assert.Equal(value, MarkOf(await api.CreateAsync(resource, "after", members)));

        string? MarkOf(ResourceObject stored) => stored.ToDocument().TextOrNull("metadata", "annotations", annotation);
    }
}
