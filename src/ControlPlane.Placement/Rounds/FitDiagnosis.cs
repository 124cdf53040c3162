using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;

namespace ControlPlane.Placement.Rounds;

/// <summary>
/// Explains why a pod class fits no node, as the number of nodes excluded for each reason. A node that lacks several
/// resources counts once for each.
/// </summary>
/// <param name="Nearest">
/// The node that is closest to fitting. Null if there are no nodes or there is an obstacle.
/// </param>
/// <param name="Obstacle">A reason that applies to all nodes, or null.</param>
public sealed record FitDiagnosis(
    int NodeCount, IReadOnlyDictionary<string, int> Reasons, NearestFit? Nearest, string? Obstacle = null)
{
    /// <summary>Whether some node that the pod's constraints admit lacks a resource other than a pod slot.</summary>
    public bool LacksResources { get; private init; }

    /// <summary>Whether some such node has no free pod slot.</summary>
    public bool LacksPodSlots { get; private init; }

    public static FitDiagnosis Of(NodeTable table, PodClass wanted)
    {
        var reasons = new SortedDictionary<string, int>(StringComparer.Ordinal);
        if (wanted.Constraints.Obstacle is { } obstacle) return new(table.NodeCount, reasons, null, obstacle);
        var closed = InterPodRejections(table, wanted);
        NearestFit? nearest = null;
        var lacksResources = false;
        var lacksPodSlots = false;
        for (var row = 0; row < table.RowCount; row++)
        {
            if (table.AttributesOf(row) is not { } facts) continue;
            var fit = NearestFit.Of(table, wanted, row, facts, closed[row]);
            // Free capacity elsewhere does not help a pod that is pinned to a node, such as a DaemonSet's.
            var isCandidate = !wanted.Constraints.IsPinned || wanted.Constraints.IsSelected(facts);
            if (isCandidate && (nearest is null || fit.Distance < nearest.Distance)) nearest = fit;
            // A node excluded by inter-pod rules is reported for its resource shortages, if it has any.
            if (fit.Rejection is not null && (!fit.IsExcludedByPods || fit.Shortages.IsEmpty))
            {
                Count(fit.Rejection);
                continue;
            }

            foreach (var shortage in fit.Shortages)
            {
                Count(ReasonOf(shortage));
                if (shortage.Resource == "pods") lacksPodSlots = true;
                else lacksResources = true;
            }
        }

        // Compute this for the nearest node only, since it scans all nodes.
        nearest = nearest is null ? null : nearest with
        {
            Shortages = [.. nearest.Shortages.Select(shortage =>
                shortage with { Largest = table.LargestOf(table.ResourceId(shortage.Resource)) })],
        };
        return new(table.NodeCount, reasons, nearest)
        {
            LacksResources = lacksResources,
            LacksPodSlots = lacksPodSlots,
        };

        void Count(string reason) => reasons[reason] = reasons.GetValueOrDefault(reason) + 1;
    }

    /// <summary>Returns why a pod class does not fit one node, or null if it does.</summary>
    public static string? ReasonOn(NodeTable table, PodClass wanted, int row)
    {
        if (wanted.Constraints.Obstacle is { } obstacle) return obstacle;
        var fit = NearestFit.Of(table, wanted, row, table.AttributesOf(row)!, InterPodRejections(table, wanted)[row]);
        return fit.Rejection ?? fit.Shortages.Select(ReasonOf).FirstOrDefault();
    }

    private static string ReasonOf(Shortage shortage) =>
        shortage.Resource == "pods" ? "Too many pods" : $"Insufficient {shortage.Resource}";

    /// <summary>Returns, for each row, the reason why inter-pod rules exclude it, or null.</summary>
    private static string?[] InterPodRejections(NodeTable table, PodClass wanted)
    {
        var reasons = new string?[table.RowCount];
        var open = new byte[BestFit.Padded(table.RowCount) / 8];
        foreach (var rule in wanted.Affinity.Rules)
        {
            Array.Fill(open, (byte)0xff);
            rule.Filter(open);
            for (var row = 0; row < reasons.Length; row++)
            {
                if (!RowBits.Has(open, row)) reasons[row] ??= rule.Reason;
            }
        }

        return reasons;
    }

    /// <summary>
    /// Formats the message: <c>0/5 nodes are available: 2 Insufficient cpu, 3 node(s) were unschedulable.</c>
    /// </summary>
    public override string ToString()
    {
        if (NodeCount == 0) return "no nodes available to schedule pods";
        var causes = Obstacle ?? string.Join(
            ", ", Reasons.Select(reason => $"{reason.Value} {reason.Key}").Order(StringComparer.Ordinal));
        return $"0/{NodeCount} nodes are available: {causes}.";
    }
}

/// <summary>The reasons why a pod does not fit one node.</summary>
/// <param name="NodeName">The node.</param>
/// <param name="Rejection">The reason why the node is excluded regardless of the pod's requests, or null.</param>
/// <param name="Shortages">The resources of which the node has too little free.</param>
public sealed record NearestFit(string NodeName, string? Rejection, ImmutableArray<Shortage> Shortages)
{
    private const string PortsAreTaken = "node(s) didn't have free ports for the requested pod ports";

    /// <summary>Whether <see cref="Rejection"/> is due only to inter-pod rules.</summary>
    internal bool IsExcludedByPods { get; init; }

    /// <summary>
    /// How far the node is from fitting, for comparing nodes. Below 1, it is the fraction of its request that the pod
    /// would have to give up. 1 means that the node has capacity but excludes the pod. Above 1, neither change alone is
    /// enough.
    /// </summary>
    internal double Distance
    {
        get
        {
            if (Rejection is not null) return 1 + Shortages.Length;
            if (Shortages.IsEmpty) return 0;
            return Shortages.Max(
                shortage => shortage.Free > 0 ? 1 - ((double)shortage.Free / shortage.Requested) : 1.5);
        }
    }

    /// <param name="interPodReason">The reason why inter-pod rules exclude the row, or null.</param>
    internal static NearestFit Of(
        NodeTable table, PodClass wanted, int row, NodeAttributes facts, string? interPodReason)
    {
        var rejection = wanted.Constraints.RejectionReason(facts);
        var shortages = ImmutableArray<Shortage>.Empty;
        foreach (var asked in wanted.Dimensions)
        {
            var (resource, amount) = asked;
            var free = table.UsableOf(row, asked);
            if (free >= amount) continue;
            if (table.IsHostPort(resource)) rejection ??= PortsAreTaken;
            else shortages = shortages.Add(new(table.ResourceName(resource), amount, free, 0));
        }

        return new(facts.Name, rejection ?? interPodReason, shortages) { IsExcludedByPods = rejection is null };
    }
}

/// <param name="Resource">The resource name.</param>
/// <param name="Requested">The pod's request.</param>
/// <param name="Free">The node's free amount, which may be negative.</param>
/// <param name="Largest">The largest allocatable amount on any node.</param>
public readonly record struct Shortage(string Resource, long Requested, long Free, long Largest);
