namespace ControlPlane.Scheduling.State;

/// <summary>The preemption counts and the reservation, which the queues' statuses carry to the next leader.</summary>
internal sealed class PoolHistory
{
    private readonly Dictionary<string, long> _preemptedCounts = [];

    /// <summary>The reservation in a queue's status when the queue was first observed, or null.</summary>
    public (string PodUid, DateTimeOffset Since)? StoredReservation { get; private set; }

    /// <summary>When the current reservation was made.</summary>
    public DateTimeOffset ReservedSince { get; set; }

    public long PreemptedCountOf(string queue) => _preemptedCounts.GetValueOrDefault(queue);

    public void CountPreemption(string queue) => _preemptedCounts[queue] = PreemptedCountOf(queue) + 1;

    /// <summary>Applies a change to a Queue.</summary>
    public void Observe(ClusterChange change)
    {
        var name = change.Latest.Name;
        if (change.IsDeleted) _preemptedCounts.Remove(name);
        if (change.IsDeleted || _preemptedCounts.ContainsKey(name)) return;
        var status = change.Latest.ToDocument().Object("status");
        _preemptedCounts[name] = Math.Clamp(status.Number("preemptedPods") ?? 0, 0, long.MaxValue / 2);

        // Statuses are written one by one, so two can have a reservation.
        if (!Timestamps.TryParse(status.Text("reservation", "since"), out var since)) return;
        if (since < StoredReservation?.Since) return;
        StoredReservation = (status.Text("reservation", "podUid"), since);
    }
}
