using System.Collections.Immutable;
using ControlPlane.Placement.Affinity;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Constraints;
using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Packing;

namespace ControlPlane.Placement.Rounds;

/// <summary>
/// An equivalence class of pods with the same requests and constraints. Constraints are evaluated once per class and
/// node rather than per pod. A class belongs to one table.
/// </summary>
public sealed class PodClass
{
    // A sixth of a GPU. Deferring pods that waste less costs more than it gains.
    private const int WasteMilliMax = 166;

    private AdmittedRows? _admitted;
    private PodClass? _revocable;
    private long _unschedulableAt;
    private (long Capacity, bool FitsEmptyNode) _possible;

    /// <param name="requests">One entry per resource. Must include one unit of <c>pods</c>.</param>
    /// <param name="constraints">The requirements on nodes.</param>
    /// <param name="isSpreading">Whether to prefer the emptiest node over the fullest.</param>
    public PodClass(ImmutableArray<ResourceAmount> requests, PlacementConstraints constraints, bool isSpreading)
    {
        Requests = requests;
        Constraints = constraints;
        IsSpreading = isSpreading;
        // Skip zero requests: a pod without a CPU request fits on a node with no free CPU.
        Dimensions = [.. requests.Where(request => request.Amount > 0)];
        Columns = new long[Dimensions.Length][];
        CoarseColumns = new int[Dimensions.Length][];
        Shape = new(requests);
    }

    public ImmutableArray<ResourceAmount> Requests { get; }

    public PlacementConstraints Constraints { get; }

    public bool IsSpreading { get; }

    /// <summary>Whether it prefers the least loaded node, until the cluster is getting full.</summary>
    public bool IsBalanced { get; init; }

    /// <summary>The inter-pod rules and scheduling preferences.</summary>
    public AffinityProfile Affinity { get; init; } = AffinityProfile.None;

    /// <summary>The class that <see cref="AsRevocable"/> derived this one from, or null.</summary>
    public PodClass? Regular { get; private init; }

    public bool IsRevocable => Regular is not null;

    /// <summary>Adds up the requests of pods.</summary>
    public static ImmutableArray<ResourceAmount> TotalOf(IEnumerable<PodClass> pods) =>
    [
        .. pods.SelectMany(pod => pod.Requests)
            .AggregateBy(request => request.Resource, Int128.Zero, (sum, request) => sum + request.Amount)
            .Select(total => new ResourceAmount(total.Key, long.CreateSaturating(total.Value))),
    ];

    /// <summary>Returns the class of the same pods on revocable capacity. They spread, to keep headroom.</summary>
    public PodClass AsRevocable(NodeTable table) => IsRevocable ? this
        : _revocable ??= new(table.RevocableOf(Requests), Constraints, isSpreading: true)
        {
            Affinity = Affinity,
            Regular = this,
        };

    /// <summary>Returns whether it requests CPU or memory, and no GPUs, huge pages or extended resources.</summary>
    public bool CanBeRevocable(NodeTable table) =>
        Dimensions.Any(asked => asked.Resource is NodeTable.CpuResource or NodeTable.MemoryResource)
        && Dimensions.All(asked => table.IsHostPort(asked.Resource)
            || table.ResourceName(asked.Resource) is "cpu" or "memory" or "pods" or "ephemeral-storage");

    /// <summary>Returns whether a node has the resources for one more such pod, ignoring constraints.</summary>
    public bool FitsOn(NodeTable table, int row) => Shape.FitsOn(table, row);

    /// <summary>Returns whether the class fit no node, and nothing that could help has changed since.</summary>
    public bool IsKnownUnschedulable(NodeTable table) => _unschedulableAt == VersionOf(table);

    /// <summary>Returns whether such a pod would fit on some node if that node were empty.</summary>
    public bool FitsEmptyNode(NodeTable table)
    {
        var version = table.CapacityVersion + (IsRevocable ? table.RevocableVersion : 0);
        if (_possible.Capacity == version) return _possible.FitsEmptyNode;
        var isPossible = FitsBeside(table, static (_, _) => 0);
        _possible = (version, isPossible);
        return isPossible;
    }

    /// <summary>Returns whether such a pod would fit on some node if only some amounts were in use there.</summary>
    /// <param name="usedOn">Returns that amount for a row and a resource.</param>
    public bool FitsBeside(NodeTable table, Func<int, int, long> usedOn)
    {
        var rows = EligibleRows(table);
        var fits = false;
        for (var row = 0; row < table.RowCount && !fits; row++)
        {
            fits = RowBits.Has(rows, row);
            foreach (var (resource, amount) in Dimensions)
            {
                fits = fits && table.AllocatableOf(row, resource) - usedOn(row, resource) >= amount;
            }
        }

        return fits;
    }

    /// <summary>Returns whether some node can take such a pod now. If none can, marks the class as such.</summary>
    public bool FitsSomeNode(NodeTable table)
    {
        if (IsKnownUnschedulable(table)) return false;
        var rows = FeasibleRows(table);
        for (var row = 0; row < table.RowCount; row++)
        {
            if (RowBits.Has(rows, row) && FitsOn(table, row)) return true;
        }

        MarkUnschedulable(table);
        return false;
    }

    /// <summary>Returns whether the inter-pod rules admit such a pod on any eligible node, ignoring capacity.</summary>
    public bool SatisfiesRulesSomewhere(NodeTable table) =>
        Affinity.Rules.IsEmpty || FeasibleRows(table).AsSpan().ContainsAnyExcept((byte)0);

    /// <summary>Returns whether the inter-pod rules admit such a pod on a node.</summary>
    /// <param name="ignored">The classes of pods on that node that do not count, such as the pod itself.</param>
    public bool SatisfiesRulesOn(int row, IReadOnlyList<PodClass> ignored)
    {
        if (Affinity.Rules.IsEmpty) return true;
        foreach (var pods in ignored.SelectMany(other => other.Affinity.Sets)) pods.Adjust(row, -1);
        var isAdmitted = Affinity.Rules.All(rule => rule.Admits(row));
        foreach (var pods in ignored.SelectMany(other => other.Affinity.Sets)) pods.Adjust(row, 1);
        return isAdmitted;
    }

    /// <summary>Returns whether a node satisfies the class's constraints, ignoring capacity.</summary>
    public bool IsAdmittedBy(NodeTable table, int row) => RowBits.Has(EligibleRows(table), row);

    /// <summary>Returns whether a node is overcommitted in a resource that the class requests.</summary>
    public bool IsOvercommitted(NodeTable table, int row) =>
        Dimensions.Any(asked => table.FreeOf(row, asked.Resource) < 0)
            || (table.GpuMilliOf(Requests) > 0 && table.Gpus.IdleOf(row).ContainsAnyInRange(int.MinValue, -1));

    /// <summary>Records an arriving pod of this class for packing. Call once per pod.</summary>
    public void RecordArrival(NodeTable table, NodePacking packing) =>
        packing.RecordArrival(Shape, EligibleRows(table));

    /// <summary>Returns whether such a pod leaves a large GPU fragment that the typical mix cannot use.</summary>
    public bool FitsBadly(NodePacking packing) => packing.Gpus.WasteOf(Shape) > WasteMilliMax;

    /// <summary>Assigns a pod of this class to a row.</summary>
    /// <param name="gpus">The GPUs to use, or an empty set for any.</param>
    /// <returns>The allocated GPUs.</returns>
    public GpuSet Assign(NodeTable table, int row, GpuSet gpus = default)
    {
        Shape.CountRunning(1);
        foreach (var pods in Affinity.Sets) pods.Add(row, 1);
        return table.Allocate(row, Requests, gpus);
    }

    /// <summary>Removes a pod of this class from a row.</summary>
    /// <param name="gpus">The result of <see cref="Assign"/>.</param>
    public void Unassign(NodeTable table, int row, GpuSet gpus = default)
    {
        Shape.CountRunning(-1);
        table.Release(row, Requests, gpus);
        foreach (var pods in Affinity.Sets) pods.Add(row, -1);
    }

    internal ImmutableArray<ResourceAmount> Dimensions { get; }

    internal PodShape Shape { get; }

    /// <summary>Finds the best of <see cref="AdmittedRows.Preferred"/>.</summary>
    internal BestRows BestPreferred { get; } = new();

    /// <summary>Finds the best of <see cref="EligibleRows"/>.</summary>
    internal BestRows BestEligible { get; } = new();

    /// <summary>
    /// A reusable buffer for the columns of <see cref="Dimensions"/>, so that a scan does not allocate.
    /// </summary>
    internal long[][] Columns { get; }

    /// <summary>The corresponding buffer for the coarse columns.</summary>
    internal int[][] CoarseColumns { get; }

    /// <summary>Returns the nodes that currently satisfy the constraints.</summary>
    internal AdmittedRows AdmittedIn(NodeTable table)
    {
        _admitted ??= AdmittedRows.Of(table, Constraints);
        _admitted.Refresh(table);
        return _admitted;
    }

    /// <summary>Returns a bitmap of the nodes that currently satisfy the constraints.</summary>
    internal ReadOnlySpan<byte> EligibleRows(NodeTable table) => AdmittedIn(table).Eligible;

    /// <summary>
    /// Returns a bitmap of the nodes that satisfy the constraints and the inter-pod rules, ignoring capacity.
    /// </summary>
    internal byte[] FeasibleRows(NodeTable table)
    {
        var rows = EligibleRows(table)[..(BestFit.Padded(table.RowCount) / 8)].ToArray();
        foreach (var rule in Affinity.Rules) rule.Filter(rows);
        return rows;
    }

    /// <summary>Clears the unschedulable mark.</summary>
    public void ClearUnschedulable() => _unschedulableAt = 0;

    /// <summary>Marks the class as unschedulable for the table's current state.</summary>
    public void MarkUnschedulable(NodeTable table) => _unschedulableAt = VersionOf(table);

    // The versions only increase, so the sum changes whenever one does.
    private long VersionOf(NodeTable table)
    {
        var version = table.AvailabilityVersion + (IsRevocable ? table.RevocableVersion : 0);
        foreach (var rule in Affinity.Rules) version += rule.Pods.Version;
        return version;
    }
}
