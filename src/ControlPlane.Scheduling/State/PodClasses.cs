using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Affinity;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Constraints;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Scheduling.State;

/// <summary>
/// Groups pods into equivalence classes: two pods share a class if all their scheduling inputs are identical.
/// </summary>
/// <param name="claims">The source of volume constraints, read on each call. Null if no pod has claims.</param>
internal sealed class PodClasses(NodeTable table, VolumeConstraints? claims = null)
{
    // Bounds memory if a workload creates ever-different pods. Evicting a class costs one re-evaluation.
    private const int ClassCountMax = 10_000;
    private const int SpecCountMax = 1_000;
    private const int KeyCharsMax = 4_000_000;

    private readonly Dictionary<string, PodClass> _classes = [];

    // Pending pods of one owner share a spec instance. The keys are weak, because a deleted pod's spec can be large.
    private readonly ConditionalWeakTable<PodSpec, SpecDemand> _specs = [];

    // Interns constraints, because the scheduler caches its evaluations by reference.
    private readonly Dictionary<string, PlacementConstraints> _constraints = [];
    private readonly PodSet _volumeCreators = new();
    private readonly WeakReference<PodSpec?> _lastSpec = new(null);
    private int _specCount;
    private long _keyChars;

    // The table's NamedResourceCount when a request was first left out for lack of a column.
    private int? _omittedAt;

    /// <summary>Whether a resource that a class omits may have a column now. <see cref="Clear"/> resets it.</summary>
    public bool IsStale => _omittedAt < table.NamedResourceCount;

    /// <summary>The inter-pod affinity index. Changes to it can move pods to other classes.</summary>
    public AffinityIndex AffinityTerms { get; } = new(table);

    /// <summary>Clears all classes and affinity state. Every pod must then be reclassified.</summary>
    public void Clear()
    {
        _classes.Clear();
        _omittedAt = null;
        AffinityTerms.Clear();
    }

    /// <param name="gang">The pod's gang, or null.</param>
    public PodClass Of(Pod pod, Gang? gang = null) => Of(pod, gang, DynamicPorts.UnassignedCount(pod));

    /// <param name="portCount">The number of host ports that have yet to be chosen.</param>
    public PodClass Of(Pod pod, Gang? gang, int portCount)
    {
        var (demand, constraints, written) = Read(pod.Spec);
        if (portCount > 0)
        {
            const string Ports = NodeTable.DynamicPortsName;
            demand = demand.SetItem(Ports, demand.GetValueOrDefault(Ports) + portCount);
            written += $"\nports {portCount}";
        }

        var volumes = VolumeConstraints.HasClaims(pod) ? claims?.AddTo(PlacementConstraints.None, pod) : null;
        // Another component or a previous leader may have nominated a node.
        var nominated = pod.IsBound || string.IsNullOrEmpty(pod.Status.NominatedNodeName)
            ? null : pod.Status.NominatedNodeName;
        if (nominated is not null) constraints = constraints with { NominatedNode = nominated };
        var neighbors = AffinityTerms.Of(pod, constraints, gang, out var relations);
        var key = written + KeyOf(volumes) + relations + (nominated is null ? "" : $"\nnominated {nominated}");
        if (volumes?.VolumeFilter is not null) key += $"\nfilter {pod.Metadata.Uid} {claims!.Version}";
        var isBalanced = Spreading.IsBalanced(pod);
        if (isBalanced) key += "\nbalanced";
        var newBytes = volumes is null || isBalanced ? 0 : NewLocalBytesOf(pod);
        if (newBytes > 0) key += $"\nstorage {newBytes}";
        if (_classes.TryGetValue(key, out var known)) return known;
        if (_classes.Count >= ClassCountMax || (_keyChars += key.Length) > KeyCharsMax)
        {
            _classes.Clear();
            _constraints.Clear();
            _keyChars = 0;
        }

        var requests = RequestsOf(demand, out var missing);
        // Best fit is meaningless for pods without requests, so they are spread.
        var isSpreading = demand.GetValueOrDefault("cpu") == 0 && demand.GetValueOrDefault("memory") == 0;
        if (volumes is not null)
        {
            constraints = constraints with
            {
                Volumes = volumes.Volumes,
                VolumeFilter = volumes.VolumeFilter,
                Obstacle = volumes.Obstacle,
            };
        }

        if (missing is not null) constraints = constraints with { Obstacle = $"Insufficient {missing} on every node" };
        return _classes[key] = new(requests, constraints, isSpreading)
        {
            Affinity = newBytes > 0 ? WithStorageSpread(neighbors, newBytes) : neighbors,
            IsBalanced = isBalanced && !isSpreading,
        };
    }

    private long NewLocalBytesOf(Pod pod) =>
        pod.IsBound || Spreading.NeedsLargeGaps(pod.Spec) ? 0 : claims!.NewLocalBytesOf(pod);

    private AffinityProfile WithStorageSpread(AffinityProfile profile, long sizeBytes) => profile with
    {
        Sets = profile.Sets.Add(_volumeCreators),
        Storage = new(_volumeCreators, sizeBytes, row => claims!.ClaimedBytesOn(table.AttributesOf(row)!.Name)),
    };

    /// <param name="missing">The first requested resource that has no column, or null.</param>
    private ImmutableArray<ResourceAmount> RequestsOf(
        ImmutableSortedDictionary<string, long> demand, out string? missing)
    {
        missing = null;
        var requests = ImmutableArray.CreateBuilder<ResourceAmount>();
        foreach (var (name, amount) in demand)
        {
            if (table.RequestedResourceId(name) is { } column) requests.Add(new(column, amount));
            else if (amount > 0) missing ??= name;
        }

        if (missing is not null) _omittedAt ??= table.NamedResourceCount;
        return requests.ToImmutable();
    }

    private SpecDemand Read(PodSpec spec)
    {
        if (_specs.TryGetValue(spec, out var known)) return known;
        // Bound siblings differ only in their node, and a new leader reads them in a row.
        if (_lastSpec.TryGetTarget(out var last) && last with { NodeName = spec.NodeName } == spec
            && _specs.TryGetValue(last, out known)) return known;
        _lastSpec.SetTarget(spec);
        if (++_specCount % SpecCountMax == 0) _specs.Clear();
        var demand = PodDemand.Of(spec);
        var key = KeyOf(spec);
        if (_constraints.Count >= SpecCountMax) _constraints.Clear();
        _constraints.TryAdd(key, PodConstraints.Of(spec));

        // The views are plain values, so equal JSON means equal affinity.
        var affinity = spec.Affinity is null ? "" : JsonSerializer.Serialize(spec.Affinity, Affinity.TypeInfo);
        return _specs.GetOrAdd(spec, new SpecDemand(demand, _constraints[key], string.Concat(demand) + key + affinity));
    }

    // Must cover every field that PodConstraints reads.
    private static string KeyOf(PodSpec spec)
    {
        var key = new StringBuilder();
        foreach (var spread in spec.TopologySpreadConstraints)
        {
            key.Append($"\nspread {spread.TopologyKey} {spread.WhenUnsatisfiable}");
        }

        foreach (var (name, value) in (spec.NodeSelector ?? ImmutableDictionary<string, string>.Empty)
            .OrderBy(label => label.Key, StringComparer.Ordinal))
        {
            key.Append('\n').Append(name).Append('=').Append(value);
        }

        // Inter-pod affinity differs for each app, and would have each of them evaluate all nodes.
        if (spec.Affinity?.NodeAffinity is { } nodeAffinity)
        {
            var affinity = new Affinity { NodeAffinity = nodeAffinity };
            key.Append("\naffinity ").Append(JsonSerializer.Serialize(affinity, Affinity.TypeInfo));
        }

        foreach (var toleration in spec.Tolerations) key.Append('\n').Append(toleration);
        return key.ToString();
    }

    // The reason identifies the claim and its node or volume, and a volume's nodes never change.
    private static string KeyOf(PlacementConstraints? claims) => claims is null ? ""
        : string.Concat(claims.Volumes.Select(place => $"\ndata {place.Reason}"))
            + (claims.Obstacle is { } obstacle ? $"\nobstacle {obstacle}" : "");

    /// <summary>The part of a class that depends only on the spec.</summary>
    private sealed record SpecDemand(
        ImmutableSortedDictionary<string, long> Demand, PlacementConstraints Constraints, string Key);
}
