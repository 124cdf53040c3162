using System.Text.Json.Nodes;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>A queue's <c>status.reservation</c>.</summary>
internal sealed record ReservationRow(
    string Queue, string PodUid, ComputeAmounts Requested, ComputeAmounts Collected, DateTimeOffset? Since,
    DateTimeOffset? StartsBy)
{
    /// <summary>The resource of which it has the smallest part, such as <c>15 of 32 GPUs</c>.</summary>
    public string Progress
    {
        get
        {
            var wanted = ComputeResource.All.Where(one => one.Of(Requested) > 0);
            var resource = wanted.MinBy(one => one.PartOf(Collected, Requested)) ?? ComputeResource.Cpu;
            return $"{resource.Show(Collected)} of {resource.Describe(resource.Of(Requested))}";
        }
    }

    public static ReservationRow Of(string queue, JsonObject status)
    {
        return new(queue, status.Text("podUid"), ComputeAmounts.In(status.Object("requested")),
            ComputeAmounts.In(status.Object("collected")), TimeOf("since"), TimeOf("startsBy"));

        DateTimeOffset? TimeOf(string name) => Timestamps.TryParse(status.Text(name), out var time) ? time : null;
    }

    /// <summary>Returns the newest, or null. Statuses are written one by one, so two can have one.</summary>
    public static ReservationRow? In(ClusterSnapshot cluster) =>
        QueueRow.TreeOf(cluster).Select(queue => queue.Reservation).OfType<ReservationRow>().MaxBy(one => one.Since);
}
