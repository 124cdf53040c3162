using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Scheduler.Offers;

/// <summary>
/// Free capacity on one node that is reserved for a queue until the offer ends. It counts toward the queue's usage.
/// </summary>
/// <param name="Count">The number of such pods that fit.</param>
/// <param name="ExpiresAt">The expiry time, on the caller's clock.</param>
public sealed record Offer(string NodeName, QueueNode Queue, PodClass Pod, int Count, long ExpiresAt)
{
    /// <summary>The total resources offered.</summary>
    public ImmutableArray<ResourceAmount> Resources =>
        [.. Pod.Requests.Select(request => request with { Amount = request.Amount * Count })];

    /// <summary>The GPUs for each of the pods. Empty if they request none.</summary>
    internal ImmutableArray<GpuSet> Gpus { get; init; } = [];
}

/// <summary>
/// A request for offers from a framework that does its own scheduling: the smallest unit of capacity that it can use,
/// and the maximum number of units.
/// </summary>
/// <param name="Queue">The queue's leaf, from <see cref="QueueTree.Find"/>.</param>
/// <param name="Pod">The unit of capacity, as a pod class with its constraints.</param>
public sealed record OfferRequest(QueueNode Queue, PodClass Pod, int CountMax);
