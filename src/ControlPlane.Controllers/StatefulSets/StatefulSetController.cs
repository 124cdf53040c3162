using System.Collections.Concurrent;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.StatefulSets;

/// <summary>Runs the reconciler, and keeps the <see cref="VacatedNames"/> of each StatefulSet.</summary>
internal sealed class StatefulSetController(ControllerContext context, int workers)
    : ReconcilerController<StatefulSet, StatefulSetReconciler>(context, new(), workers)
{
    private readonly ConcurrentDictionary<ObjectName, VacatedNames> _vacated = [];

    protected override Plan Decide(
        ObjectName key, StatefulSet resource, CacheWorld world, CancellationToken cancellationToken)
    {
        var vacated = _vacated.GetOrAdd(key, _ => new());
        var delays = vacated.Observe(world.OwnedBy<Pod>(resource), Context.Time.GetUptime());
        var plan = StatefulSetReconciler.Reconcile(resource, world, delays);
        vacated.IgnoreDeletionsOf(plan);
        return plan;
    }

    protected override void Forget(ObjectName key)
    {
        base.Forget(key);
        _vacated.TryRemove(key, out _);
    }
}
