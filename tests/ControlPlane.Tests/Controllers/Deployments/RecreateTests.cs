using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Client.Events;
using ControlPlane.Controllers.Deployments;
using ControlPlane.Controllers.ReplicaSets;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Controllers.Deployments;

public sealed class RecreateTests
{
    private readonly TestApi _api = new();

    private ApiWorld World => new(_api, DateTimeOffset.UtcNow);

    [Fact]
    public async Task The_new_set_waits_until_the_old_one_has_observed_its_scale_down()
    {
        var deployment = _api.Create(Deployment.Resource, Given.Parse("""
            {'metadata':{'name':'d'},'spec':{'selector':{'matchLabels':{'app':'d'}},'strategy':{'type':'Recreate'},
            'template':{'metadata':{'labels':{'app':'d'}},'spec':{'containers':[{'name':'c','image':'one'}]}}}}
            """));
        await ReconcileAsync();
        _api.Patch(deployment.Key,
            Given.Parse("{'spec':{'template':{'spec':{'containers':[{'name':'c','image':'two'}]}}}}"));

        await ReconcileAsync();
        await ReconcileAsync();
        var old = Assert.Single(_api.All<ReplicaSet>());
        Assert.Equal(0, old.Replicas);

        await ExecuteAsync(new ReplicaSetReconciler().Reconcile(old, World));
        await ReconcileAsync();
        Assert.Equal([0, 1], _api.All<ReplicaSet>().Select(set => set.Replicas).Order());
    }

    private Task ReconcileAsync() =>
        ExecuteAsync(new DeploymentReconciler().Reconcile(_api.All<Deployment>().Single(), World));

    private async Task ExecuteAsync(Plan plan)
    {
        var events = new EventRecorder(_api, TimeProvider.System, NullLogger.Instance);
        var executor = new PlanExecutor(_api, events, "test");
        Assert.IsType<PlanOutcome.Succeeded>(await executor.ExecuteAsync(plan, CancellationToken.None));
    }
}
