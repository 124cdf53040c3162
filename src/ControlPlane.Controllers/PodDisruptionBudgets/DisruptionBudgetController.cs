using System.Collections.Concurrent;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Controllers.Definitions;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.PodDisruptionBudgets;

/// <summary>Runs the reconciler, and gives it the replica counts of custom and aggregated kinds.</summary>
internal sealed class DisruptionBudgetController : ReconcilerController<PodDisruptionBudget, DisruptionBudgetReconciler>
{
    // Aggregated kinds are not watched, and a failed read is repeated.
    private static readonly TimeSpan RereadPeriod = TimeSpan.FromSeconds(15);

    private readonly CustomKindInformers _custom;
    private readonly BackgroundReads<OwnerScales> _reads;

    // Only the budgets that have such owners.
    private readonly ConcurrentDictionary<ObjectName, HashSet<string>> _ownerUids = [];

    public DisruptionBudgetController(ControllerContext context, CustomKindInformers custom, int workers)
        : base(context, new(), workers)
    {
        _custom = custom;
        _reads = new(key => Queue.Add(key));
        custom.OnChange(change =>
        {
            foreach (var (budget, uids) in _ownerUids)
            {
                if (uids.Contains(change.Latest.Uid)) Queue.Add(budget);
            }
        });
    }

    protected override Plan? Decide(
        ObjectName key, PodDisruptionBudget resource, CacheWorld world, CancellationToken cancellationToken)
    {
        var pods = DisruptionBudgetReconciler.PodsOf(resource, world);
        var owners = OwnerScales.NeededBy(resource, pods);
        if (owners.Count == 0)
        {
            ForgetOwners(key);
            return DisruptionBudgetReconciler.Reconcile(resource, world, pods, OwnerScales.None);
        }

        _ownerUids[key] = [.. owners.Select(owner => owner.Uid)];
        var versions = string.Join(',', owners.Select(owner => $"{owner.Uid}/{VersionOf(key, owner)}"));
        var scales = _reads.Poll(key, versions,
            canceled => OwnerScales.ReadAsync(Context.Client.Extensions, key.Namespace!, owners, canceled),
            cancellationToken);
        return scales is null
            ? null
            : DisruptionBudgetReconciler.Reconcile(resource, world, pods, scales).RequeueAfter(RereadPeriod);
    }

    protected override void Forget(ObjectName key)
    {
        base.Forget(key);
        ForgetOwners(key);
    }

    private long? VersionOf(ObjectName budget, OwnerReference owner) =>
        _custom.Find(OwnerScales.KindOf(owner))?.Cache.Get(budget.Namespace, owner.Name)?.ResourceVersion;

    private void ForgetOwners(ObjectName key)
    {
        _ownerUids.TryRemove(key, out _);
        _reads.Forget(key);
    }
}
