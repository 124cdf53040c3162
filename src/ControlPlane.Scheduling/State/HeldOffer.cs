using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Scheduling.State;

/// <summary>An offer whose resources are allocated on its node and charged to its queue.</summary>
/// <param name="requests">The total for all of its tasks.</param>
internal sealed class HeldOffer(
    ScheduledFramework framework, string name, string nodeName, ImmutableArray<ResourceAmount> requests)
{
    public ScheduledFramework Framework => framework;

    public ResourceKey Key => new(Offer.Resource, framework.Name.Namespace, name);

    public string NodeName => nodeName;

    public ImmutableArray<ResourceAmount> Requests => requests;

    /// <summary>The maximum number of tasks.</summary>
    public required int Count { get; init; }

    public required ImmutableArray<int> Ports { get; init; }

    public bool IsRevocable { get; init; }

    public GpuSet Gpus { get; set; }

    /// <summary>The time at which this leader made or found it, on the clock of <see cref="OfferMap.Now"/>.</summary>
    public TimeSpan MadeAt { get; set; }

    /// <summary>The reason why it must be deleted, or null while it is open.</summary>
    public OfferEnd? End { get; set; }

    /// <summary>The framework's response, which can arrive just before a rescission.</summary>
    public OfferStatus? Response { get; set; }

    /// <summary>The revision of that response.</summary>
    public long RespondedAt { get; set; }

    public long AmountOf(int resource) => requests.FirstOrDefault(request => request.Resource == resource).Amount;
}

internal enum OfferEnd
{
    /// <summary>A client answered or deleted it.</summary>
    Closed,
    Rescinded,
    Expired,
}
