using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using ControlPlane.Placement.Kernels;

namespace ControlPlane.Placement.Columns;

/// <summary>
/// The nodes in columnar form: one row per node and one column per resource. Rows of removed nodes are reused, lowest
/// first, so placements depend only on the order of events. Not thread-safe.
/// </summary>
public sealed partial class NodeTable
{
    // The free "pods" amount of an unused row. It is negative, so the row is never chosen.
    private const long Absent = long.MinValue / 4;

    /// <summary>
    /// The name prefix of host port columns, such as <c>hostPort/TCP/80</c>. Every node implicitly has all of them.
    /// Resource names have at most one slash, so they cannot collide with these.
    /// </summary>
    public const string HostPortPrefix = "hostPort/";

    /// <summary>
    /// A node's amount of each host port. A pod that binds all addresses requests all of it. A pod that binds one
    /// address requests 1, and also the column of that address, such as <c>hostPort/TCP/80@10.0.0.1</c>, of which a
    /// node has 1.
    /// </summary>
    public const int AddressesPerPort = 256;

    /// <summary>The column that counts the ports of the dynamic range, which is the same on every node.</summary>
    public const string DynamicPortsName = HostPortPrefix + "any/dynamic";

    public const int DynamicPortCount = 1000;

    /// <summary>
    /// The GPU column, in milli-GPUs. A pod requests either less than 1000 of one GPU, or whole GPUs.
    /// </summary>
    public const string GpuName = "nvidia.com/gpu";

    /// <summary>The CPU column, in millicores.</summary>
    public const int CpuResource = 0;

    /// <summary>The memory column, in bytes.</summary>
    public const int MemoryResource = 1;

    /// <summary>The column of pod slots.</summary>
    public const int PodsResource = 2;

    // A reader that falls further behind than this many changes rescans every row.
    private const int ChangesRetained = 4096;

    // A column is never removed, and adds to the cost of every node. Only nodes and queues can add more than these.
    private const int RequestedColumnsMax = 32;

    private readonly Dictionary<string, int> _resources = [];
    private readonly List<string> _resourceNames = [];
    private readonly List<long> _allocatableMax = [];
    private readonly List<Int128> _totals = [];
    private readonly List<bool> _isHostPort = [];
    private readonly Dictionary<string, int> _rowOf = [];
    private readonly Dictionary<string, Topology> _topologies = new(StringComparer.Ordinal);
    private readonly PriorityQueue<int, int> _unusedRows = new();
    private readonly List<int> _attributeChanges = [];

    // A ring buffer stored twice, so that any range of it is contiguous.
    private readonly int[] _changedRows = new int[2 * ChangesRetained];
    private AmountColumn[] _free = [];
    private long[][] _allocatable = [];
    private NodeAttributes?[] _attributes = [];
    private int[] _versions = [];
    private long _changeCount;
    private int _gpu = -1;

    public NodeTable()
    {
        foreach (var name in new[] { "cpu", "memory", "pods" }) ResourceId(name);
    }

    /// <summary>The number of rows, including unused ones.</summary>
    public int RowCount { get; private set; }

    public int NodeCount => _rowOf.Count;

    public int ResourceCount => _resourceNames.Count;

    /// <summary>The number of columns other than host ports.</summary>
    public int NamedResourceCount { get; private set; }

    /// <summary>
    /// Incremented whenever a node is added or removed or its attributes change. <see cref="ChangedAttributes"/>
    /// returns the affected rows.
    /// </summary>
    public int AttributesVersion => _attributesVersionBase + _attributeChanges.Count;

    private int _attributesVersionBase;

    /// <summary>
    /// Incremented whenever an unschedulable pod might now fit: a node was added or changed, or resources were
    /// released.
    /// </summary>
    /// <remarks>Restore an earlier value only after undoing all changes since then.</remarks>
    public long AvailabilityVersion { get; set; } = 1;

    /// <summary>
    /// Incremented whenever a node's allocatable resources or attributes change. Pod allocations do not affect it.
    /// </summary>
    public long CapacityVersion { get; private set; } = 1;

    /// <summary>
    /// Returns a resource's column, creating it on first use. A new column is all zeros, except for host ports.
    /// </summary>
    public int ResourceId(string name)
    {
        if (_resources.TryGetValue(name, out var id)) return id;
        id = _resourceNames.Count;
        _resources.Add(name, id);
        if (name == GpuName) _gpu = id;
        _resourceNames.Add(name);
        var isHostPort = name.StartsWith(HostPortPrefix, StringComparison.Ordinal);
        _isHostPort.Add(isHostPort);
        if (!isHostPort) NamedResourceCount++;
        var ports = PortCountOf(name, isHostPort);
        _allocatableMax.Add(ports);
        _totals.Add(0);
        if (id == _free.Length)
        {
            Array.Resize(ref _free, 2 * (id + 2));
            Array.Resize(ref _allocatable, _free.Length);
        }

        _free[id] = new(0, isScaled: !isHostPort);
        _free[id].Grow(_attributes.Length, name == "pods" ? Absent : ports);
        _allocatable[id] = new long[_attributes.Length];
        if (isHostPort) Array.Fill(_allocatable[id], ports);
        return id;
    }

    // Returns every node's capacity of a port resource, and 0 for any other resource.
    private static int PortCountOf(string name, bool isHostPort)
    {
        if (name == DynamicPortsName) return DynamicPortCount;
        if (!isHostPort) return 0;
        var isOfOneAddress = name.Contains('@');
        return isOfOneAddress ? 1 : AddressesPerPort;
    }

    /// <summary>
    /// Returns the column for a pod's request, or null if no node has the resource and the table has enough columns.
    /// </summary>
    public int? RequestedResourceId(string name) => NamedResourceCount < RequestedColumnsMax || name == GpuName
        || _resources.ContainsKey(name) || name.StartsWith(HostPortPrefix, StringComparison.Ordinal)
        ? ResourceId(name) : null;

    /// <summary>The number of labels that <see cref="TopologyOf"/> has cached.</summary>
    public int TopologyCount => _topologies.Count;

    /// <summary>Empties that cache. The topologies that callers hold stay valid.</summary>
    public void ClearTopologies() => _topologies.Clear();

    /// <summary>Returns the topology domains for a label, such as the zones.</summary>
    public Topology TopologyOf(string label)
    {
        if (!_topologies.TryGetValue(label, out var topology)) _topologies.Add(label, topology = new(this, label));
        return topology;
    }

    public string ResourceName(int resource) => _resourceNames[resource];

    /// <summary>Returns whether the column is a host port.</summary>
    public bool IsHostPort(int resource) => _isHostPort[resource];

    /// <summary>Returns a node's row, or <see cref="BestFit.None"/>.</summary>
    public int RowOf(string nodeName) => _rowOf.TryGetValue(nodeName, out var row) ? row : BestFit.None;

    /// <summary>Returns a row's node attributes, or null for an unused row.</summary>
    public NodeAttributes? AttributesOf(int row) => _attributes[row];

    public long FreeOf(int row, int resource) => _free[resource].Exact[row];

    /// <summary>Returns a node's allocatable amount of a resource.</summary>
    internal long AllocatableOf(int row, int resource) => _allocatable[resource][row];

    /// <summary>
    /// Returns the most that one pod can get of a resource on a row. That is the free amount, except that a pod cannot
    /// combine fractions of several GPUs.
    /// </summary>
    /// <param name="amount">The pod's request.</param>
    public long UsableOf(int row, ResourceAmount amount)
    {
        var free = FreeOf(row, amount.Resource);
        return amount.Resource == _gpu ? Math.Min(free, Gpus.UsableOf(row, amount.Amount)) : free;
    }

    /// <summary>
    /// Returns the cluster's total of a resource, on which shares are based. It is 0 for host ports, and for either the
    /// revocable columns or all others, depending on <see cref="SharesRevocable"/>.
    /// </summary>
    public Int128 TotalOf(int resource) => IsRevocable(resource) == SharesRevocable ? _totals[resource] : 0;

    /// <summary>Returns the cluster's total of a resource, whichever kind of capacity is being shared.</summary>
    internal Int128 CapacityOf(int resource) => _totals[resource];

    /// <summary>The nodes that accept any pod: those that are ready, uncordoned and untainted.</summary>
    internal NodeFilter OpenNodes => field ??= new(
        this, node => !node.IsUnschedulable && node.Taints.All(taint => taint.Effect == TaintEffect.PreferNoSchedule));

    /// <summary>Returns the largest allocatable amount of a resource on any node.</summary>
    public long LargestOf(int resource) => _allocatable[resource].Take(RowCount).Append(0).Max();

    internal NodePrefilter Prefilter => field ??= new(this);

    internal NodeLoad Load => field ??= new(this);

    /// <summary>The per-GPU allocations.</summary>
    internal GpuColumn Gpus { get; } = new();

    /// <summary>Returns the milli-GPUs in a pod's requests.</summary>
    internal long GpuMilliOf(ImmutableArray<ResourceAmount> requests) => AmountOf(requests, _gpu);

    /// <summary>Returns the amount of one resource in a pod's requests.</summary>
    public static long AmountOf(ImmutableArray<ResourceAmount> requests, int resource)
    {
        foreach (var request in requests)
        {
            if (request.Resource == resource) return request.Amount;
        }

        return 0;
    }

    /// <summary>
    /// Returns the rows whose free amounts changed since a <see cref="ChangeCount"/>, possibly with duplicates. Returns
    /// all rows if that is shorter or the changes are no longer retained.
    /// </summary>
    /// <param name="changeCount">-1 for a new reader.</param>
    internal RowSequence ChangedSince(long changeCount) => HasChangeLogSince(changeCount)
        ? new(_changedRows.AsSpan((int)(changeCount % ChangesRetained), (int)(_changeCount - changeCount)), -1)
        : new([], RowCount);

    /// <summary>
    /// Returns whether <see cref="ChangedSince"/> would return individual changes rather than all rows.
    /// </summary>
    internal bool HasChangeLogSince(long changeCount) =>
        changeCount >= 0 && _changeCount - changeCount <= Math.Min(ChangesRetained, RowCount);

    /// <summary>The total number of changes to free amounts.</summary>
    internal long ChangeCount => _changeCount;

    /// <summary>Returns a row's version, which is incremented whenever its free amounts change. Never 0.</summary>
    internal int VersionOf(int row) => _versions[row];

    /// <summary>The <see cref="VersionOf"/> each row.</summary>
    internal ReadOnlySpan<int> Versions => _versions;

    /// <summary>
    /// Returns a resource's free amounts, padded to at least <see cref="RowCount"/> rounded up to a block. Owned by the
    /// table and valid until its next change.
    /// </summary>
    internal AmountColumn FreeColumn(int resource) => _free[resource];

    /// <summary>Adds or updates a node, keeping its pods' allocations.</summary>
    /// <param name="allocatable">The amounts by resource. Omitted resources are zero.</param>
    /// <returns>The node's row.</returns>
    public int Set(NodeAttributes attributes, IEnumerable<ResourceAmount> allocatable)
    {
        var isNew = !_rowOf.TryGetValue(attributes.Name, out var row);
        if (isNew)
        {
            row = _unusedRows.TryDequeue(out var hole, out _) ? hole : RowCount++;
            EnsureRows(RowCount);
            _rowOf.Add(attributes.Name, row);
            for (var resource = 0; resource < ResourceCount; resource++)
            {
                _free[resource].Set(row, 0);
                _allocatable[resource][row] = 0;
            }
        }

        if (isNew || !attributes.Equals(_attributes[row]))
        {
            _attributes[row] = attributes;
            _attributeChanges.Add(row);
            AvailabilityVersion++;
            CapacityVersion++;
        }

        Touch(row);
        // Not stackalloc: users control how many ports and resources exist.
        var wanted = new long[ResourceCount];
        foreach (var amount in allocatable) wanted[amount.Resource] = amount.Amount;
        for (var resource = 0; resource < wanted.Length; resource++)
        {
            if (IsRevocable(resource)) continue;
            if (_isHostPort[resource]) wanted[resource] = _allocatableMax[resource];
            else _totals[resource] += wanted[resource] - _allocatable[resource][row];
            if (resource == _gpu) Gpus.Resize(row, _allocatable[resource][row], wanted[resource]);
            if (wanted[resource] > _allocatable[resource][row]) AvailabilityVersion++;
            if (wanted[resource] != _allocatable[resource][row]) CapacityVersion++;
            _free[resource].Add(row, wanted[resource] - _allocatable[resource][row]);
            _allocatable[resource][row] = wanted[resource];
            if (wanted[resource] <= _allocatableMax[resource]) continue;
            _allocatableMax[resource] = wanted[resource];
            _free[resource].Scale(wanted[resource]);
        }

        return row;
    }

    /// <summary>Removes a node and all its allocations. Unknown names are ignored.</summary>
    public void Remove(string nodeName)
    {
        if (!_rowOf.Remove(nodeName, out var row)) return;
        _attributes[row] = null;
        _attributeChanges.Add(row);
        CapacityVersion++;
        _unusedRows.Enqueue(row, row);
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

    /// <summary>Allocates a pod's requests on a row.</summary>
    /// <param name="gpus">The GPUs to use, or an empty set for any.</param>
    /// <returns>The allocated GPUs, which must be passed back on release.</returns>
    public GpuSet Allocate(int row, ImmutableArray<ResourceAmount> requests, GpuSet gpus = default)
    {
        var taken = default(GpuSet);
        Touch(row);
        foreach (var request in requests)
        {
            _free[request.Resource].Add(row, -request.Amount);
            if (request.Resource == _gpu && request.Amount > 0) taken = Gpus.Allocate(row, request.Amount, gpus);
        }

        return taken;
    }

    /// <summary>Releases a pod's requests.</summary>
    /// <param name="gpus">The result of <see cref="Allocate"/>.</param>
    public void Release(int row, ImmutableArray<ResourceAmount> requests, GpuSet gpus = default)
    {
        Touch(row);
        foreach (var request in requests)
        {
            _free[request.Resource].Add(row, request.Amount);
            if (request.Resource == _gpu) Gpus.Release(row, request.Amount, gpus);
        }

        AvailabilityVersion++;
    }

    /// <summary>Reassigns a pod's GPUs on its row. The free amounts do not change.</summary>
    /// <param name="gpus">The pod's current GPUs.</param>
    public GpuSet ReassignGpus(int row, ImmutableArray<ResourceAmount> requests, GpuSet gpus)
    {
        if (gpus.Count == 0) return gpus;
        Touch(row);
        Gpus.Release(row, GpuMilliOf(requests), gpus);
        return Gpus.Allocate(row, GpuMilliOf(requests), default);
    }

    /// <summary>
    /// Returns the rows whose attributes changed since a reader's last call, possibly with duplicates. Returns all rows
    /// for a new or lagging reader.
    /// </summary>
    /// <param name="attributesSeen">The reader's cursor, which this call advances. -1 for a new reader.</param>
    internal RowSequence ChangedAttributes(ref int attributesSeen)
    {
        var from = attributesSeen;
        attributesSeen = AttributesVersion;
        return from < _attributesVersionBase
            ? new([], RowCount)
            : new(CollectionsMarshal.AsSpan(_attributeChanges)[(from - _attributesVersionBase)..], -1);
    }

    /// <summary>
    /// Discards the attribute change log once it is longer than the table. Lagging readers then rescan every row.
    /// </summary>
    internal void TrimChanges()
    {
        if (_attributeChanges.Count <= Math.Max(1024, RowCount)) return;
        _attributesVersionBase += _attributeChanges.Count;
        _attributeChanges.Clear();
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Touch(int row)
    {
        _versions[row]++;
        var place = (int)(_changeCount++ % ChangesRetained);
        _changedRows[place] = _changedRows[place + ChangesRetained] = row;
    }

    private void EnsureRows(int rowCount)
    {
        if (rowCount <= _attributes.Length) return;
        var length = BestFit.Padded(Math.Max(64, rowCount * 2));
        Array.Resize(ref _attributes, length);
        Array.Resize(ref _versions, length);
        for (var resource = 0; resource < ResourceCount; resource++)
        {
            _free[resource].Grow(length, resource == _resources["pods"] ? Absent : 0);
            Array.Resize(ref _allocatable[resource], length);
        }
    }
}

/// <param name="Resource">A column of the table.</param>
/// <param name="Amount">Millicores for CPU, otherwise base units. Not negative.</param>
public readonly record struct ResourceAmount(int Resource, long Amount);
