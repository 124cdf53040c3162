using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using ControlPlane.Scheduler.Kernels;

namespace ControlPlane.Scheduler.Columns;

/// <summary>The nodes as columns: one row a node, one column a resource. Rows of removed nodes are used again, the
/// lowest first, so that placements depend on the order of events and on nothing else. One caller.</summary>
public sealed class NodeTable
{
    // A row that is not a node has less than nothing of this, and is never chosen.
    private const long Absent = long.MinValue / 4;

    /// <summary>The first part of the names of host port columns, such as <c>hostPort/TCP/80</c>: every node has one of
    /// each, without saying so. Names of resources have one slash at most, so no resource can have such a
    /// name.</summary>
    public const string HostPortPrefix = "hostPort/";

    /// <summary>The column of GPUs, in thousandths. A pod asks for less than 1000 of one GPU, or for whole
    /// ones.</summary>
    public const string GpuName = "nvidia.com/gpu";

    /// <summary>The column of CPU, in millicores.</summary>
    internal const int CpuResource = 0;

    /// <summary>The column of memory, in bytes.</summary>
    internal const int MemoryResource = 1;

    // A reader that has missed more changes of free amounts than this looks at every row.
    private const int ChangesKept = 4096;

    private readonly Dictionary<string, int> _resources = [];
    private readonly List<string> _resourceNames = [];
    private readonly List<long> _allocatableMax = [];
    private readonly List<Int128> _totals = [];
    private readonly List<bool> _isHostPort = [];
    private readonly Dictionary<string, int> _rowOf = [];
    private readonly Dictionary<string, Topology> _topologies = new(StringComparer.Ordinal);
    private readonly PriorityQueue<int, int> _holes = new();
    private readonly List<int> _factChanges = [];

    // A ring that is written twice, so that any stretch of it lies in one piece.
    private readonly int[] _changedRows = new int[2 * ChangesKept];
    private AmountColumn[] _free = [];
    private long[][] _allocatable = [];
    private NodeFacts?[] _facts = [];
    private int[] _versions = [];
    private long _changeCount;
    private int _gpu = -1;

    public NodeTable()
    {
        foreach (var name in new[] { "cpu", "memory", "pods" }) ResourceId(name);
    }

    /// <summary>Rows in use, holes among them included.</summary>
    public int RowCount { get; private set; }

    public int NodeCount => _rowOf.Count;

    public int ResourceCount => _resourceNames.Count;

    /// <summary>Raised by one whenever a row's facts change, a node comes or goes. <see cref="Unseen"/> tells the
    /// rows.</summary>
    public int FactsVersion => _factsVersionBase + _factChanges.Count;

    private int _factsVersionBase;

    /// <summary>Raised whenever a pod that found no room might find some now: a node came or changed, or something was
    /// given back.</summary>
    /// <remarks>Set back only when all is as it was.</remarks>
    public long RoomVersion { get; set; } = 1;

    /// <summary>Raised whenever what a node has, or what is known of it, changes. What pods take from it does not
    /// count.</summary>
    public long CapacityVersion { get; private set; } = 1;

    /// <summary>The column of a resource; a new one the first time it is named: all zero, or one for every node if it
    /// is a host port.</summary>
    public int ResourceId(string name)
    {
        if (_resources.TryGetValue(name, out var id)) return id;
        id = _resourceNames.Count;
        _resources.Add(name, id);
        if (name == GpuName) _gpu = id;
        _resourceNames.Add(name);
        var isHostPort = name.StartsWith(HostPortPrefix, StringComparison.Ordinal);
        _isHostPort.Add(isHostPort);
        _allocatableMax.Add(isHostPort ? 1 : 0);
        _totals.Add(0);
        _free = [.. _free, new(0, isScaled: !isHostPort)];
        _free[id].Grow(_facts.Length, name == "pods" ? Absent : isHostPort ? 1 : 0);
        _allocatable = [.. _allocatable, new long[_facts.Length]];
        if (isHostPort) Array.Fill(_allocatable[id], 1);
        return id;
    }

    /// <summary>The domains into which a label divides the nodes, such as its zones.</summary>
    public Topology TopologyOf(string label)
    {
        if (!_topologies.TryGetValue(label, out var topology)) _topologies.Add(label, topology = new(this, label));
        return topology;
    }

    public string ResourceName(int resource) => _resourceNames[resource];

    /// <summary>Whether the column is a host port.</summary>
    public bool IsHostPort(int resource) => _isHostPort[resource];

    /// <summary>The row of a node, or <see cref="BestFit.None"/>.</summary>
    public int RowOf(string nodeName) => _rowOf.TryGetValue(nodeName, out var row) ? row : BestFit.None;

    /// <summary>The facts of a row; null for a hole.</summary>
    public NodeFacts? FactsOf(int row) => _facts[row];

    public long FreeOf(int row, int resource) => _free[resource].Exact[row];

    /// <summary>What a node has of a resource, used or free.</summary>
    internal long AllocatableOf(int row, int resource) => _allocatable[resource][row];

    /// <summary>The most that one pod can get of a resource on a row: all that is free, but of GPUs no pod takes the
    /// rests of several together.</summary>
    /// <param name="amount">The amount that the pod asks for.</param>
    public long UsableOf(int row, ResourceAmount amount)
    {
        var free = FreeOf(row, amount.Resource);
        return amount.Resource == _gpu ? Math.Min(free, Gpus.UsableOf(row, amount.Amount)) : free;
    }

    /// <summary>What all nodes have of a resource, used or free. Host ports are not summed.</summary>
    public Int128 TotalOf(int resource) => _totals[resource];

    /// <summary>The most that one node has of a resource, used or free.</summary>
    public long LargestOf(int resource) => _allocatable[resource].Take(RowCount).Append(0).Max();

    internal RowSieve Sieve => field ??= new(this);

    /// <summary>The GPUs one by one.</summary>
    internal GpuColumn Gpus { get; } = new();

    /// <summary>The thousandths of GPUs among a pod's requests.</summary>
    internal long GpuMilliOf(ImmutableArray<ResourceAmount> requests) => AmountOf(requests, _gpu);

    /// <summary>The amount of one resource among a pod's requests.</summary>
    internal static long AmountOf(ImmutableArray<ResourceAmount> requests, int resource)
    {
        foreach (var request in requests)
        {
            if (request.Resource == resource) return request.Amount;
        }

        return 0;
    }

    /// <summary>Rows whose free amounts have changed since a <see cref="ChangeCount"/>, repeats possible: all rows, if
    /// these are fewer or the changes are forgotten.</summary>
    /// <param name="changeCount">-1: the reader has seen nothing.</param>
    internal RowSequence ChangedSince(long changeCount) => KnowsChangesSince(changeCount)
        ? new(_changedRows.AsSpan((int)(changeCount % ChangesKept), (int)(_changeCount - changeCount)), -1)
        : new([], RowCount);

    /// <summary>Whether <see cref="ChangedSince"/> gives single changes.</summary>
    internal bool KnowsChangesSince(long changeCount) =>
        changeCount >= 0 && _changeCount - changeCount <= Math.Min(ChangesKept, RowCount);

    /// <summary>Changes of free amounts so far.</summary>
    internal long ChangeCount => _changeCount;

    /// <summary>Raised whenever the free amounts of a row change. Never 0.</summary>
    internal int VersionOf(int row) => _versions[row];

    /// <summary>The free amounts of a resource, at least <see cref="RowCount"/> rounded up to a block long. Owned by
    /// the table; valid until the next change.</summary>
    internal AmountColumn FreeColumn(int resource) => _free[resource];

    /// <summary>Adds a node or changes what is known of it. What its pods hold stays taken.</summary>
    /// <param name="allocatable">Amount by resource; resources not named are zero.</param>
    /// <returns>Its row.</returns>
    public int Set(NodeFacts facts, IEnumerable<ResourceAmount> allocatable)
    {
        var isNew = !_rowOf.TryGetValue(facts.Name, out var row);
        if (isNew)
        {
            row = _holes.TryDequeue(out var hole, out _) ? hole : RowCount++;
            EnsureRows(RowCount);
            _rowOf.Add(facts.Name, row);
            for (var resource = 0; resource < ResourceCount; resource++)
            {
                _free[resource].Set(row, 0);
                _allocatable[resource][row] = 0;
            }
        }

        if (isNew || !facts.Equals(_facts[row]))
        {
            _facts[row] = facts;
            _factChanges.Add(row);
            RoomVersion++;
            CapacityVersion++;
        }

        Touch(row);
        // Not on the stack: how many ports and resources pods name is up to their authors.
        var wanted = new long[ResourceCount];
        foreach (var amount in allocatable) wanted[amount.Resource] = amount.Amount;
        for (var resource = 0; resource < wanted.Length; resource++)
        {
            if (_isHostPort[resource]) wanted[resource] = 1;
            else _totals[resource] += wanted[resource] - _allocatable[resource][row];
            if (resource == _gpu) Gpus.Resize(row, _allocatable[resource][row], wanted[resource]);
            if (wanted[resource] > _allocatable[resource][row]) RoomVersion++;
            if (wanted[resource] != _allocatable[resource][row]) CapacityVersion++;
            _free[resource].Add(row, wanted[resource] - _allocatable[resource][row]);
            _allocatable[resource][row] = wanted[resource];
            if (wanted[resource] <= _allocatableMax[resource]) continue;
            _allocatableMax[resource] = wanted[resource];
            _free[resource].Scale(wanted[resource]);
        }

        return row;
    }

    /// <summary>Removes a node with everything its pods held. Unknown names are ignored.</summary>
    public void Remove(string nodeName)
    {
        if (!_rowOf.Remove(nodeName, out var row)) return;
        _facts[row] = null;
        _factChanges.Add(row);
        CapacityVersion++;
        _holes.Enqueue(row, row);
        Touch(row);
        Gpus.Clear(row);
        for (var resource = 0; resource < ResourceCount; resource++)
        {
            if (!_isHostPort[resource]) _totals[resource] -= _allocatable[resource][row];
            _free[resource].Set(row, 0);
            _allocatable[resource][row] = 0;
        }

        _free[_resources["pods"]].Set(row, Absent);
    }

    /// <summary>A pod takes its requests from a row.</summary>
    /// <param name="gpus">The GPUs that it has or is to have. None: any.</param>
    /// <returns>The GPUs that it has now; they must be given back with the requests.</returns>
    public GpuSet Take(int row, ImmutableArray<ResourceAmount> requests, GpuSet gpus = default)
    {
        var taken = default(GpuSet);
        Touch(row);
        foreach (var request in requests)
        {
            _free[request.Resource].Add(row, -request.Amount);
            if (request.Resource == _gpu && request.Amount > 0) taken = Gpus.Take(row, request.Amount, gpus);
        }

        return taken;
    }

    /// <summary>A pod gives its requests back.</summary>
    /// <param name="gpus">The answer of <see cref="Take"/>.</param>
    public void Give(int row, ImmutableArray<ResourceAmount> requests, GpuSet gpus = default)
    {
        Touch(row);
        foreach (var request in requests)
        {
            _free[request.Resource].Add(row, request.Amount);
            if (request.Resource == _gpu) Gpus.Give(row, request.Amount, gpus);
        }

        RoomVersion++;
    }

    /// <summary>Chooses anew which GPUs a pod has on its row. The room of others stays as it is.</summary>
    /// <param name="gpus">Those that it has.</param>
    public GpuSet ChooseGpus(int row, ImmutableArray<ResourceAmount> requests, GpuSet gpus)
    {
        if (gpus.Count == 0) return gpus;
        Touch(row);
        Gpus.Give(row, GpuMilliOf(requests), gpus);
        return Gpus.Take(row, GpuMilliOf(requests), default);
    }

    /// <summary>Rows whose facts a reader has not seen yet, repeats possible: all of them, when it is new or has not
    /// looked for long.</summary>
    /// <param name="factsSeen">The reader's mark, which moves on. -1: it has seen nothing.</param>
    internal RowSequence Unseen(ref int factsSeen)
    {
        var from = factsSeen;
        factsSeen = FactsVersion;
        return from < _factsVersionBase
            ? new([], RowCount)
            : new(CollectionsMarshal.AsSpan(_factChanges)[(from - _factsVersionBase)..], -1);
    }

    /// <summary>Forgets old changes once they outnumber the rows; classes that have not looked since look at every
    /// row.</summary>
    internal void TrimChanges()
    {
        if (_factChanges.Count <= Math.Max(1024, RowCount)) return;
        _factsVersionBase += _factChanges.Count;
        _factChanges.Clear();
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Touch(int row)
    {
        _versions[row]++;
        var place = (int)(_changeCount++ % ChangesKept);
        _changedRows[place] = _changedRows[place + ChangesKept] = row;
    }

    private void EnsureRows(int rowCount)
    {
        if (rowCount <= _facts.Length) return;
        var length = BestFit.Padded(Math.Max(64, rowCount * 2));
        Array.Resize(ref _facts, length);
        Array.Resize(ref _versions, length);
        for (var resource = 0; resource < ResourceCount; resource++)
        {
            _free[resource].Grow(length, resource == _resources["pods"] ? Absent : 0);
            Array.Resize(ref _allocatable[resource], length);
        }
    }
}

/// <param name="Resource">A column of the table.</param>
/// <param name="Amount">CPU in millicores, the rest in base units; ≥ 0.</param>
public readonly record struct ResourceAmount(int Resource, long Amount);
