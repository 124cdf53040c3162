using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Constraints;
using ControlPlane.Scheduler.Kernels;
using ControlPlane.Scheduler.Neighbours;
using ControlPlane.Scheduler.Packing;

namespace ControlPlane.Scheduler.Rounds;

/// <summary>Pods that are alike to the scheduler: same requests, same constraints. Constraints are evaluated once a
/// class and node, not once a pod. A class belongs to one table.</summary>
public sealed class PodClass
{
    // A sixth of a GPU. Holding back pods that waste less gains less than it costs.
    private const int WasteMilliMax = 166;

    private AdmittedRows? _admitted;
    private long _noRoomAt;
    private (long Capacity, bool IsPossible) _possible;

    /// <param name="requests">By resource, each once; must hold one of <c>pods</c>.</param>
    /// <param name="constraints">What it asks of nodes.</param>
    /// <param name="isSpreading">Prefers the emptiest node to the fullest.</param>
    public PodClass(ImmutableArray<ResourceAmount> requests, PlacementConstraints constraints, bool isSpreading)
    {
        Requests = requests;
        Constraints = constraints;
        IsSpreading = isSpreading;
        // A dimension that is not asked for cannot refuse: a pod without CPU request fits on a node without CPU left.
        Dimensions = [.. requests.Where(request => request.Amount > 0)];
        Columns = new long[Dimensions.Length][];
        ShortColumns = new int[Dimensions.Length][];
        Shape = new(requests);
    }

    public ImmutableArray<ResourceAmount> Requests { get; }

    public PlacementConstraints Constraints { get; }

    public bool IsSpreading { get; }

    /// <summary>Relations to other pods, and wishes.</summary>
    public Neighbourhood Neighbours { get; init; } = Neighbourhood.None;

    /// <summary>Whether no node had room for the class, and nothing has changed since that could help.</summary>
    public bool IsHopeless(NodeTable table) => _noRoomAt == VersionOf(table);

    /// <summary>Whether some node would take such a pod if it were empty.</summary>
    public bool IsPossible(NodeTable table)
    {
        if (_possible.Capacity == table.CapacityVersion) return _possible.IsPossible;
        var rows = EligibleRows(table);
        var isPossible = false;
        for (var row = 0; row < table.RowCount && !isPossible; row++)
        {
            isPossible = RowBits.Has(rows, row);
            foreach (var (resource, amount) in Dimensions)
            {
                isPossible = isPossible && table.AllocatableOf(row, resource) >= amount;
            }
        }

        _possible = (table.CapacityVersion, isPossible);
        return isPossible;
    }

    /// <summary>Whether a node takes such pods, if it has room.</summary>
    public bool IsAdmittedBy(NodeTable table, int row) => RowBits.Has(EligibleRows(table), row);

    /// <summary>Whether a node has given away more than it has of something that the class asks for.</summary>
    public bool IsOvercommitted(NodeTable table, int row) =>
        Dimensions.Any(asked => table.FreeOf(row, asked.Resource) < 0)
            || (table.GpuMilliOf(Requests) > 0 && table.Gpus.IdleOf(row).ContainsAnyInRange(int.MinValue, -1));

    /// <summary>Tells packing of a pod of the class that has come. Once for each pod.</summary>
    public void Arrive(NodeTable table, NodePacking packing) => packing.Arrive(Shape, EligibleRows(table));

    /// <summary>Whether such a pod leaves much of its GPU in a gap that the usual pods cannot use.</summary>
    public bool FitsBadly(NodePacking packing) => packing.Gpus.WasteOf(Shape) > WasteMilliMax;

    /// <summary>A pod of the class takes its place on a row.</summary>
    /// <param name="gpus">The GPUs that it has or is to have. None: any.</param>
    /// <returns>The GPUs that it has now.</returns>
    public GpuSet Enter(NodeTable table, int row, GpuSet gpus = default)
    {
        Shape.CountRunning(1);
        foreach (var pods in Neighbours.Sets) pods.Add(row, 1);
        return table.Take(row, Requests, gpus);
    }

    /// <summary>A pod of the class gives its place back.</summary>
    /// <param name="gpus">The answer of <see cref="Enter"/>.</param>
    public void Leave(NodeTable table, int row, GpuSet gpus = default)
    {
        Shape.CountRunning(-1);
        table.Give(row, Requests, gpus);
        foreach (var pods in Neighbours.Sets) pods.Add(row, -1);
    }

    internal ImmutableArray<ResourceAmount> Dimensions { get; }

    internal PodShape Shape { get; }

    /// <summary>Finds the best of <see cref="AdmittedRows.Preferred"/>.</summary>
    internal BestRows BestPreferred { get; } = new();

    /// <summary>Finds the best of <see cref="EligibleRows"/>.</summary>
    internal BestRows BestEligible { get; } = new();

    /// <summary>The space in which a round lays out the columns of <see cref="Dimensions"/>, so that a look allocates
    /// nothing.</summary>
    internal long[][] Columns { get; }

    /// <summary>The same for the short amounts.</summary>
    internal int[][] ShortColumns { get; }

    /// <summary>The nodes that the constraints admit, brought up to date with the table.</summary>
    internal AdmittedRows AdmittedIn(NodeTable table)
    {
        _admitted ??= AdmittedRows.Of(table, Constraints);
        _admitted.Renew(table);
        return _admitted;
    }

    /// <summary>The same, one bit a row.</summary>
    internal ReadOnlySpan<byte> EligibleRows(NodeTable table) => AdmittedIn(table).Eligible;

    /// <summary>One bit a row: the node takes such pods if it has room.</summary>
    internal byte[] OpenRows(NodeTable table)
    {
        var rows = EligibleRows(table)[..(BestFit.Padded(table.RowCount) / 8)].ToArray();
        foreach (var rule in Neighbours.Rules) rule.Close(rows);
        return rows;
    }

    /// <summary>Forgets that no node had room.</summary>
    internal void Hope() => _noRoomAt = 0;

    /// <summary>Remembers that no node has room.</summary>
    internal void GiveUp(NodeTable table) => _noRoomAt = VersionOf(table);

    // Both parts only grow, so that the sum tells whether either has.
    private long VersionOf(NodeTable table)
    {
        var version = table.RoomVersion;
        foreach (var rule in Neighbours.Rules) version += rule.Pods.Version;
        return version;
    }
}
