using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Kernels;

namespace ControlPlane.Scheduler.Rounds;

/// <summary>Why no node has room for a class of pods: per reason, how many nodes it excludes. A node may be short of
/// several resources and then counts for each.</summary>
/// <param name="Nearest">The node on which the smallest change would help. Null: there are no nodes, or an
/// obstacle.</param>
/// <param name="Obstacle">What stands against every node alike. Null: nothing does.</param>
public sealed record Explanation(
    int NodeCount, IReadOnlyDictionary<string, int> Reasons, NearestFit? Nearest, string? Obstacle = null)
{
    public static Explanation Of(NodeTable table, PodClass wanted)
    {
        var reasons = new SortedDictionary<string, int>(StringComparer.Ordinal);
        if (wanted.Constraints.Obstacle is { } obstacle) return new(table.NodeCount, reasons, null, obstacle);
        var closed = ClosedRows(table, wanted);
        NearestFit? nearest = null;
        for (var row = 0; row < table.RowCount; row++)
        {
            if (table.FactsOf(row) is not { } facts) continue;
            var fit = NearestFit.Of(table, wanted, row, facts, closed[row]);
            // A pod that names its node, such as a DaemonSet's, is not helped by free capacity elsewhere.
            var isCandidate = !wanted.Constraints.IsPinned || wanted.Constraints.IsSelected(facts);
            if (isCandidate && (nearest is null || fit.Distance < nearest.Distance)) nearest = fit;
            // A node that is closed by other pods counts for what it lacks, if it lacks anything.
            if (fit.Refusal is not null && (!fit.IsClosedByPods || fit.Shortages.IsEmpty))
            {
                Count(fit.Refusal);
                continue;
            }

            foreach (var shortage in fit.Shortages)
            {
                Count(shortage.Resource == "pods" ? "Too many pods" : $"Insufficient {shortage.Resource}");
            }
        }

        // Only now, and for one node: it looks at all others.
        nearest = nearest is null ? null : nearest with
        {
            Shortages = [.. nearest.Shortages.Select(shortage =>
                shortage with { Largest = table.LargestOf(table.ResourceId(shortage.Resource)) })],
        };
        return new(table.NodeCount, reasons, nearest);

        void Count(string reason) => reasons[reason] = reasons.GetValueOrDefault(reason) + 1;
    }

    /// <summary>For each row, why the pods that are placed close it. Null: they do not.</summary>
    private static string?[] ClosedRows(NodeTable table, PodClass wanted)
    {
        var reasons = new string?[table.RowCount];
        var open = new byte[BestFit.Padded(table.RowCount) / 8];
        foreach (var rule in wanted.Neighbours.Rules)
        {
            Array.Fill(open, (byte)0xff);
            rule.Close(open);
            for (var row = 0; row < reasons.Length; row++)
            {
                if (!RowBits.Has(open, row)) reasons[row] ??= rule.Reason;
            }
        }

        return reasons;
    }

    /// <summary><c>0/5 nodes are available: 2 Insufficient cpu, 3 node(s) were unschedulable.</c></summary>
    public override string ToString() => NodeCount == 0
        ? "no nodes available to schedule pods"
        : Obstacle is not null ? $"0/{NodeCount} nodes are available: {Obstacle}."
        : $"0/{NodeCount} nodes are available: "
            + $"{string.Join(", ", Reasons.Select(reason => $"{reason.Value} {reason.Key}").Order(StringComparer.Ordinal))}.";
}

/// <summary>What keeps a pod from one node.</summary>
/// <param name="NodeName">The node.</param>
/// <param name="Refusal">Why the node does not take the pod whatever it asks for. Null: it would.</param>
/// <param name="Shortages">Resources of which the node has less free than the pod asks for.</param>
public sealed record NearestFit(string NodeName, string? Refusal, ImmutableArray<Shortage> Shortages)
{
    private const string PortsAreTaken = "node(s) didn't have free ports for the requested pod ports";

    /// <summary>Nothing but the pods that are placed speaks for <see cref="Refusal"/>.</summary>
    internal bool IsClosedByPods { get; init; }

    /// <summary>How much would have to change, to compare nodes: the part of its request that the pod would have to
    /// give up, below 1; 1 when the pod must be allowed on a node that has room; more when neither is enough.</summary>
    internal double Distance => Refusal is not null
        ? 1 + Shortages.Length
        : Shortages.IsEmpty ? 0
            : Shortages.Max(shortage => shortage.Free > 0 ? 1 - ((double)shortage.Free / shortage.Asked) : 1.5);

    /// <param name="closedReason">Why the pods that are placed close the row. Null: they do not.</param>
    internal static NearestFit Of(NodeTable table, PodClass wanted, int row, NodeFacts facts, string? closedReason)
    {
        var refusal = wanted.Constraints.Refusal(facts);
        var shortages = ImmutableArray<Shortage>.Empty;
        foreach (var asked in wanted.Dimensions)
        {
            var (resource, amount) = asked;
            var free = table.UsableOf(row, asked);
            if (free >= amount) continue;
            if (table.IsHostPort(resource)) refusal ??= PortsAreTaken;
            else shortages = shortages.Add(new(table.ResourceName(resource), amount, free, 0));
        }

        return new(facts.Name, refusal ?? closedReason, shortages) { IsClosedByPods = refusal is null };
    }
}

/// <param name="Resource">The resource's name.</param>
/// <param name="Asked">By the pod.</param>
/// <param name="Free">On the node; may be negative.</param>
/// <param name="Largest">The most that one node has of it, used or free.</param>
public readonly record struct Shortage(string Resource, long Asked, long Free, long Largest);
