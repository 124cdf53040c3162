using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Simulation.Checking;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>The invariants of revocable pods. See <see cref="BorrowerTenant"/>.</summary>
internal static class BorrowerCheck
{
    /// <param name="known">The pods that the scheduler must have counted, including this one.</param>
    public static void Check(Pod pod, Pod? before, IEnumerable<Pod> known)
    {
        if (before is { IsBound: true })
        {
            Guarantee.That(Reclaiming.IsRevocable(before) == Reclaiming.IsRevocable(pod), pod,
                static pod => $"the revocable mark of pod {pod.Metadata.Name} changes after its binding");
            return;
        }

        if (!Reclaiming.IsRevocable(pod)) return;
        Guarantee.That(BorrowerTenant.Namespaces.Contains(pod.Metadata.Namespace) && Reclaiming.MayBorrow(pod), pod,
            static pod => $"pod {pod.Metadata.Name} must not borrow, but does");
        Guarantee.That(!pod.Spec.NodeName!.StartsWith(BorrowerTenant.StaleHost, StringComparison.Ordinal), pod,
            static pod => $"pod {pod.Metadata.Name} borrows on {pod.Spec.NodeName}, whose report is stale");
        var onNode = known.Where(other => other.Spec.NodeName == pod.Spec.NodeName && !other.IsFinished).ToList();
        var total = onNode.Sum(other => PodTotals.Requests(other.Spec)["cpu"].MilliValue);
        Guarantee.That(
            total <= SimulatedHost.Capacity + BorrowerTenant.LentMax
                || !onNode.Exists(other => other.Metadata.Uid == pod.Metadata.Uid),
            (pod, total),
            static at => $"pod {at.pod.Metadata.Name} borrows more than its node lends: its pods have {at.total}m");
    }
}
