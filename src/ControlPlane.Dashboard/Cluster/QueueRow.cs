using System.Globalization;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Resources;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>A queue and the metrics that the scheduler wrote to its status.</summary>
internal sealed record QueueRow(
    string Name, QueueSpec Spec, double SharePercent, double EntitlementPercent, string Running, string Waiting)
{
    // Both percentages are rounded to one decimal place.
    private const double RoundingPercent = 0.15;

    /// <summary>The number of ancestor queues.</summary>
    public int Depth { get; init; }

    /// <summary>The queue's own tier, or else the one that it inherits.</summary>
    public string Tier { get; init; } = Spec.Tier ?? "standard";

    public bool Borrows => SharePercent > EntitlementPercent + RoundingPercent;

    public bool Lends => SharePercent < EntitlementPercent - RoundingPercent;

    public static QueueRow Of(ResourceObject item)
    {
        var status = item.ToDocument().Object("status");
        double Percent(string field) =>
            double.TryParse(status.Text(field).TrimEnd('%'), CultureInfo.InvariantCulture, out var value) ? value : 0;
        return new(item.Name, item.As<Queue>().Spec, Percent("share"), Percent("entitlement"),
            status.At("used", "pods")?.ToString() ?? "0", status.At("waiting", "pods")?.ToString() ?? "0");
    }

    /// <summary>Returns all queues in depth-first order. A queue whose parent is missing is listed as a root.</summary>
    public static List<QueueRow> TreeOf(ClusterSnapshot cluster)
    {
        var all = cluster.Queues.Select(item => Of(item.Object)).ToList();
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
