using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Kernels;
using ControlPlane.Scheduler.Packing;
using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Scheduler.Offers;

/// <summary>
/// Offers free capacity to frameworks that do their own scheduling. Not thread-safe; use it only from the owner of the
/// table and the tree.
/// </summary>
/// <remarks>
/// A regular scheduling round chooses the capacity, treating each request as a queue of pods. Queues that take offers
/// and queues with pods therefore share the same fairness rule and limits.
/// </remarks>
public sealed class OfferManager(NodeTable table, QueueTree tree)
{
    private readonly List<Offer> _open = [];

    /// <summary>The outstanding offers.</summary>
    public IReadOnlyList<Offer> Open => _open;

    /// <summary>Makes offers until no request can get more capacity.</summary>
    /// <param name="requests">One request per queue.</param>
    /// <param name="countMax">The maximum number of pods to offer capacity for.</param>
    /// <param name="expiresAt">The offers' expiry time.</param>
    /// <returns>One offer per queue and node.</returns>
    public IReadOnlyList<Offer> MakeOffers(
        IReadOnlyList<OfferRequest> requests, int countMax, long expiresAt, NodePacking? packing = null)
    {
        var lines = requests.Select(request =>
            new QueueBacklog(request.Queue, [.. Enumerable.Repeat(request.Pod, Math.Min(request.CountMax, countMax))]))
                .ToList();
        Round.Place(table, tree, lines, countMax, packing);
        var made = new List<Offer>();
        foreach (var (line, request) in lines.Zip(requests))
        {
            made.AddRange(line.Placed.GroupBy(place => place.Row).Select(places =>
                new Offer(table.AttributesOf(places.Key)!.Name, request.Queue, request.Pod, places.Count(), expiresAt)
                {
                    Gpus = [.. places.Select(place => place.Gpus)],
                }));
        }

        _open.AddRange(made);
        return made;
    }

    /// <summary>
    /// Releases an offer's capacity. To accept the offer, place the pods on its node immediately afterward, before any
    /// other pod.
    /// </summary>
    /// <returns>False if the offer had already ended, so its capacity may be in use.</returns>
    public bool Release(Offer offer)
    {
        // Compare by reference, since offers can be equal by value.
        var index = _open.FindIndex(open => ReferenceEquals(open, offer));
        if (index < 0) return false;
        _open.RemoveAt(index);
        var row = table.RowOf(offer.NodeName);
        Invariant.That(row != BestFit.None);
        foreach (var gpus in offer.Gpus)
        {
            offer.Pod.Unassign(table, row, gpus);
            tree.Release(offer.Queue, offer.Pod.Requests);
        }

        return true;
    }

    /// <summary>Releases the expired offers.</summary>
    public void ReleaseExpired(long now) => ReleaseAll(offer => offer.ExpiresAt <= now);

    /// <summary>Releases the offers on a node. Call before removing the node from the table.</summary>
    public void ReleaseOnNode(string nodeName) => ReleaseAll(offer => offer.NodeName == nodeName);

    private void ReleaseAll(Predicate<Offer> isOver)
    {
        foreach (var offer in _open.FindAll(isOver)) Release(offer);
    }
}
