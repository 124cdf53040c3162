using System.Globalization;
using System.Runtime.CompilerServices;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>A queue and the metrics that the scheduler wrote to its status.</summary>
internal sealed record QueueRow(
    string Name, QueueSpec Spec, double SharePercent, double EntitlementPercent, string Running, string Waiting)
{
    // A page is rendered far more often than a queue changes.
    private static readonly ConditionalWeakTable<ResourceObject, QueueRow> Parsed = [];

    /// <summary>The number of ancestor queues.</summary>
    public int Depth { get; init; }

    /// <summary>The queue's own tier, or else the one that it inherits.</summary>
    public string Tier { get; init; } = Spec.Tier ?? "standard";

    /// <summary>The requests of its running pods. This and the next two include child queues.</summary>
    public ComputeAmounts Used { get; private init; }

    public ComputeAmounts Requested { get; private init; }

    public ComputeAmounts Entitled { get; private init; }

    public long PreemptedCount { get; private init; }

    /// <summary>Null unless one of its own pods or gangs holds the reservation.</summary>
    public ReservationRow? Reservation { get; private init; }

    private static QueueRow Of(ResourceObject item)
    {
        var status = item.ToDocument().Object("status");
        double Percent(string field) =>
            double.TryParse(status.Text(field).TrimEnd('%'), CultureInfo.InvariantCulture, out var value) ? value : 0;
        return new(item.Name, item.As<Queue>().Spec, Percent("share"), Percent("entitlement"),
            status.At("used", "pods")?.ToString() ?? "0", status.At("waiting", "pods")?.ToString() ?? "0")
        {
            Used = ComputeAmounts.In(status.Object("used")),
            Requested = ComputeAmounts.In(status.Object("waiting")),
            Entitled = ComputeAmounts.In(status.Object("entitled")),
            PreemptedCount = status.Number("preemptedPods") ?? 0,
            Reservation = status.Object("reservation") is { } held ? ReservationRow.Of(item.Name, held) : null,
        };
    }

    /// <summary>Returns all queues in depth-first order. A queue whose parent is missing is listed as a root.</summary>
    public static List<QueueRow> TreeOf(ClusterSnapshot cluster)
    {
        var all = cluster.Queues.Select(item => Parsed.GetValue(item.Object, Of)).ToList();
        var below = all.ToLookup(row => row.Spec.Parent);
        var unseen = all.Select(row => row.Name).ToHashSet();
        var open = new Stack<QueueRow>(all.OrderBy(row => unseen.Contains(row.Spec.Parent ?? "")).Reverse());
        var tree = new List<QueueRow>();
        while (open.TryPop(out var row))
        {
            if (!unseen.Remove(row.Name)) continue;
            tree.Add(row);
            foreach (var child in below[row.Name].Reverse())
            {
                open.Push(child with { Depth = row.Depth + 1, Tier = child.Spec.Tier ?? row.Tier });
            }
        }

        return tree;
    }
}
