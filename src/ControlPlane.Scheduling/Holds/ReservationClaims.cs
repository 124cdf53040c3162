using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Preemption;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Holds;

/// <summary>How the reservation takes part in victim searches: its own, and those of other pods.</summary>
internal static class ReservationClaims
{
    /// <summary>Returns how many pods <see cref="RuleFor"/> adds up.</summary>
    public static int CostIn(ClusterState state) => state.Reserving.Count;

    /// <param name="requests">What the preemptor's queue gains.</param>
    public static PreemptionRule RuleFor(ClusterState state, PreemptingPod preemptor,
        ImmutableArray<ResourceAmount> requests, PreemptionHistory history)
    {
        var reservation = ReservedCapacity.TotalIn(state);
        if (reservation is not null && IsBehindHolder(state, preemptor)) requests = Including(reservation, requests);
        return new(state.Queues.Tree, preemptor, requests, history, reservation);
    }

    /// <summary>Lifts the reservation if a pod holds it, so that it can search like any other.</summary>
    /// <param name="podsMax">A larger reservation stays.</param>
    public static bool TryLiftOwn(ClusterState state, Trial trial, ScheduledPod pod, int podsMax)
    {
        if (!pod.IsReserving || state.Reserving.Count > podsMax) return false;
        PodHold.Lift(state, trial, state.Reserving);
        return true;
    }

    // Otherwise a queue claims its share twice. Its backlog preempts other queues, whose replacements then take the
    // reserved capacity by right, and the holder never starts.
    private static bool IsBehindHolder(ClusterState state, PreemptingPod pod)
    {
        var holder = state.Reserving.First();
        return pod.Queue == holder.Queue.Node && !pod.IsService && !pod.Outranks(holder.Priority, holder.IsCritical);
    }

    private static ImmutableArray<ResourceAmount> Including(
        Reservation reservation, ImmutableArray<ResourceAmount> requests) =>
    [
        .. from request in requests
           where request.Amount > 0
           let total = (Int128)request.Amount + NodeTable.AmountOf(reservation.Requests, request.Resource)
           select request with { Amount = long.CreateSaturating(total) },
    ];
}
