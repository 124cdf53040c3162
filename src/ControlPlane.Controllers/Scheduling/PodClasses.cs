using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Constraints;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Controllers.Scheduling;

/// <summary>Sorts pods into classes of the scheduler: two pods are alike when everything it looks at is written
/// alike.</summary>
/// <param name="claims">What the claims of pods ask, at the time of the call. Null: no pod has claims.</param>
internal sealed class PodClasses(NodeTable table, ClaimPlaces? claims = null)
{
    // A workload of endlessly different pods would else keep every class it ever had; forgetting them costs one
    // evaluation each.
    private const int ClassCountMax = 10_000;
    private const int SpecCountMax = 1_000;

    private readonly Dictionary<string, PodClass> _classes = [];

    // Siblings that wait share one spec.
    private readonly Dictionary<PodSpec, Asking> _specs = new(ReferenceEqualityComparer.Instance);

    // Equal constraints are one object, by which the engine knows that it has evaluated them.
    private readonly Dictionary<string, PlacementConstraints> _constraints = [];

    /// <summary>The relations between pods. A change of them may put pods into other classes.</summary>
    public NeighbourMap Neighbours { get; } = new(table);

    /// <summary>Forgets all classes and relations. Every pod must be asked for again.</summary>
    public void Clear()
    {
        _classes.Clear();
        Neighbours.Clear();
    }

    /// <param name="gang">The pod's group. Null: it has none.</param>
    public PodClass Of(Pod pod, Gang? gang = null)
    {
        var (demand, constraints, written) = Read(pod.Spec);
        var asked = ClaimPlaces.HasClaims(pod) ? claims?.AddTo(PlacementConstraints.None, pod) : null;
        // Another program may have chosen a node for it, or an earlier leader of this one.
        var nominated = pod.IsBound || string.IsNullOrEmpty(pod.Status.NominatedNodeName)
            ? null : pod.Status.NominatedNodeName;
        if (nominated is not null) constraints = constraints with { NominatedNode = nominated };
        var neighbours = Neighbours.Of(pod, constraints, gang, out var relations);
        var key = written + KeyOf(asked) + relations + (nominated is null ? "" : $"\nnominated {nominated}");
        if (_classes.TryGetValue(key, out var known)) return known;
        if (_classes.Count >= ClassCountMax) _classes.Clear();
        var requests = demand.Select(amount => new ResourceAmount(table.ResourceId(amount.Key), amount.Value)).ToImmutableArray();
        // Packing by what is left says nothing about pods that ask for nothing; those are spread.
        var isSpreading = demand.GetValueOrDefault("cpu") == 0 && demand.GetValueOrDefault("memory") == 0;
        if (asked is not null) constraints = constraints with { Data = asked.Data, Obstacle = asked.Obstacle };
        return _classes[key] = new(requests, constraints, isSpreading) { Neighbours = neighbours };
    }

    private Asking Read(PodSpec spec)
    {
        if (_specs.TryGetValue(spec, out var known)) return known;
        if (_specs.Count >= SpecCountMax) _specs.Clear();
        var demand = PodDemand.Of(spec);
        var key = KeyOf(spec);
        if (_constraints.Count >= SpecCountMax) _constraints.Clear();
        _constraints.TryAdd(key, PodConstraints.Of(spec));
        return _specs[spec] = new(demand, _constraints[key], string.Concat(demand) + key);
    }

    // Holds everything that PodConstraints reads.
    private static string KeyOf(PodSpec spec)
    {
        var key = new StringBuilder();
        foreach (var spread in spec.TopologySpreadConstraints)
        {
            key.Append($"\nspread {spread.TopologyKey} {spread.WhenUnsatisfiable}");
        }

        foreach (var (name, value) in (spec.NodeSelector ?? ImmutableDictionary<string, string>.Empty).OrderBy(label => label.Key, StringComparer.Ordinal))
        {
            key.Append('\n').Append(name).Append('=').Append(value);
        }

        // What is rarely there is compared as JSON: the views are plain values, so equal text is equal meaning.
        if (spec.Affinity is not null) key.Append("\naffinity ").Append(JsonSerializer.Serialize(spec.Affinity, Affinity.TypeInfo));
        foreach (var toleration in spec.Tolerations) key.Append('\n').Append(toleration);
        return key.ToString();
    }

    // The reason names the claim and its node or volume, whose nodes never change.
    private static string KeyOf(PlacementConstraints? claims) => claims is null ? ""
        : string.Concat(claims.Data.Select(place => $"\ndata {place.Reason}"))
            + (claims.Obstacle is { } obstacle ? $"\nobstacle {obstacle}" : "");

    /// <summary>The part of a class that follows from the spec alone.</summary>
    private sealed record Asking(
        ImmutableSortedDictionary<string, long> Demand, PlacementConstraints Constraints, string Key);
}
