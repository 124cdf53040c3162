using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.EphemeralVolumes;
using ControlPlane.Placement.Constraints;
using ControlPlane.Scheduling.Constraints;
using ControlPlane.Tests.Agent.Runtimes;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.EphemeralVolumes;

public sealed class EphemeralVolumeTests
{
    [Fact]
    public void An_ephemeral_volume_gets_a_claim_that_only_its_pod_may_use()
    {
        var api = new TestApi();
        var pod = api.Create(Pod.Resource, RuntimeNode.Parse("""
            metadata: {name: p, namespace: default}
            spec:
              containers: [{name: c, image: i}]
              volumes:
              - name: v
                ephemeral:
                  volumeClaimTemplate:
                    metadata: {labels: {tier: scratch}}
                    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
            """)).As<Pod>();
        var reconciler = new EphemeralVolumeReconciler();
        var places = new VolumeConstraints((resource, home, name) => api.Find(new(resource, home, name)));
        Assert.StartsWith("waiting for ephemeral volume", places.AddTo(PlacementConstraints.None, pod).Obstacle);

        var create = Assert.IsType<PlanStep.Create>(Assert.Single(reconciler.Reconcile(pod, World.Of(pod)).Steps));
        var claim = api.Create(PersistentVolumeClaim.Resource, create.Document).As<PersistentVolumeClaim>();
        Assert.Equal(("p-v", "scratch"), (claim.Metadata.Name, claim.Metadata.Labels!["tier"]));
        Assert.Empty(reconciler.Reconcile(pod, World.Of(pod, claim)).Steps);

        var successor = pod with { Metadata = pod.Metadata with { Uid = "another" } };
        Assert.IsType<PlanStep.Event>(Assert.Single(reconciler.Reconcile(successor, World.Of(claim)).Steps));
        Assert.Contains("pod is not owner", places.AddTo(PlacementConstraints.None, successor).Obstacle);
    }
}
