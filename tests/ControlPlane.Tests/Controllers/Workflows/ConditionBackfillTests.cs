using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Workflows;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.Workflows;

public sealed class ConditionBackfillTests
{
    [Fact]
    public void A_backup_that_failed_under_an_earlier_release_is_written_once_after_the_switch()
    {
        var api = new TestApi { VersionFloor = 7 };
        api.Create(Namespace.Resource, TestPipeline.Parse("metadata: {name: kube-system}"));
        var backup = api.Create(
            VolumeBackup.Resource, TestPipeline.Parse("metadata: {name: b, namespace: ns}, spec: {claim: c}"));
        api.Patch(backup.Key, TestPipeline.Parse("status: {phase: Failed}"), "status");
        Assert.Empty(Sweep());

        api.Create(ConfigMap.Resource, TestPipeline.Parse(
            "metadata: {name: controlplane-features, namespace: kube-system}, data: {version-level-8: 'true'}"));
        api.VersionFloor = 8;
        var patch = Assert.Single(Sweep());

        Assert.True(api.Patch(patch.Key, patch.Body, patch.Subresource).As<VolumeBackup>().Status.Conditions
            .IsTrue("Stalled"));
        Assert.Empty(Sweep());

        IEnumerable<PlanStep.Patch> Sweep() =>
            ConditionBackfill.Sweep(new ApiWorld(api, DateTimeOffset.UnixEpoch)).Steps.Cast<PlanStep.Patch>();
    }
}
