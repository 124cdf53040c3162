using ControlPlane.Placement.Kernels;

namespace ControlPlane.Scheduling.State;

/// <summary>Decides which open offers must end.</summary>
internal static class OfferExpiry
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    /// <summary>The timeout of an offer whose capacity a pod or another framework is waiting for.</summary>
    public static readonly TimeSpan ContendedTimeout = TimeSpan.FromSeconds(5);

    // A node appears overcommitted for a moment if the tasks of an offer arrive before its acceptance.
    private static readonly TimeSpan OvercommitTolerance = TimeSpan.FromSeconds(1);

    public static void Check(ClusterState state)
    {
        var offers = state.Offers;
        var nodes = state.Nodes;
        if (offers.All.Any(offer => offer.IsRevocable)) state.Revocable.Refresh();
        HashSet<HeldOffer>? contended = null;
        foreach (var offer in offers.All.Where(offer => offer.End is null))
        {
            var age = offers.Now - offer.MadeAt;
            var row = nodes.RowOf(offer.NodeName);
            if (offer.Framework.View is null || row == BestFit.None || !offer.Framework.Size.IsAdmittedBy(nodes, row)
                || (offer.IsRevocable
                    && (offer.Framework.View.Spec.Revocable != true || offers.QueueOf(offer)?.UsesRevocable == false))
                || (age >= OvercommitTolerance && offers.IsOvercommitted(offer)
                    && offers.On(offer.NodeName).All(other => other.End is null)))
            {
                offers.End(offer, OfferEnd.Rescinded);
            }
            else if (age >= Timeout || (age >= ContendedTimeout && (contended ??= Contended(state)).Contains(offer)))
            {
                offers.End(offer, OfferEnd.Expired);
            }
        }

        offers.Version += state.Frameworks.All.Count(framework => framework.Tick(offers.Now));
    }

    private static HashSet<HeldOffer> Contended(ClusterState state)
    {
        var pods = state.Queues.All.SelectMany(queue => queue.Classes.Keys.Select(wanted => (wanted, queue))).ToList();
        var tasks = state.Frameworks.All.Where(one => one is { Offers.Count: 0, WantedCount: > 0 })
            .SelectMany(one => one.View!.Spec.Revocable == true ? [one.Unit, one.RevocableUnit] : new[] { one.Unit },
                (one, wanted) => (wanted, queue: state.Queues.Of(one.Name.Namespace!)));
        pods.AddRange(state.Revocable.Queues.SelectMany(queue => state.Revocable.CandidatesOf(queue, _ => true)
            .Select(pod => (pod.Class.AsRevocable(state.Nodes), queue))));
        return [.. pods.Union(tasks).Where(one => one.queue.Node is not null)
            .SelectMany(one => state.Offers.Blocking(one.wanted, one.queue.Node!))];
    }
}
