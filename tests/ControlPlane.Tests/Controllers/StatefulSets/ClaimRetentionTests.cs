using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.StatefulSets;
using ControlPlane.Tests.Agent;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.StatefulSets;

public sealed class ClaimRetentionTests
{
    [Fact]
    public async Task A_scale_down_gives_a_claim_to_its_pod_even_if_the_claim_cache_lags()
    {
        using var stop = new CancellationTokenSource();
        var stall = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var claims = PersistentVolumeClaim.Resource;
        var api = new TestApi { DelayOf = kind => kind == claims ? stall.Task : Task.CompletedTask };
        var set = api.Create(StatefulSet.Resource, Given.Parse("""
            {'metadata':{'name':'s'},'spec':{'selector':{'matchLabels':{'app':'s'}},
            'persistentVolumeClaimRetentionPolicy':{'whenScaled':'Delete'},
            'volumeClaimTemplates':[{'metadata':{'name':'data'},
            'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1Gi'}}}}],
            'template':{'metadata':{'labels':{'app':'s'}},'spec':{'containers':[{'name':'c','image':'i'}]}}}}
            """));
        var running = new ControllerManager(
            api, context => [new ReconcilerController<StatefulSet, StatefulSetReconciler>(context, new(), workers: 1)])
            .RunAsync(stop.Token);
        bool HasPod() => api.All(Pod.Resource).Count > 0;
        await TestAgent.UntilAsync(HasPod, () => "no pod was created");

        api.Patch(set.Key, Given.Parse("{'spec':{'replicas':0}}"));
        await TestAgent.UntilAsync(
            () => !HasPod() || (api.BookmarkRequests.Reader.TryRead(out var kind) && kind == claims),
            () => "the controller neither waited nor scaled down");
        stall.SetResult();

        await TestAgent.UntilAsync(() => !HasPod(), () => "the pod was not deleted");
        await stop.CancelAsync();
        await running;
        var claim = Assert.Single(api.All<PersistentVolumeClaim>());
        Assert.Equal("s-0", Assert.Single(claim.Metadata.OwnerReferences ?? []).Name);
    }
}
