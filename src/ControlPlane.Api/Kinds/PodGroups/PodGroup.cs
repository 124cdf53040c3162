using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.PodGroups;

/// <summary>Pods that start together or not at all.</summary>
public sealed record PodGroup : IResource<PodGroup>
{
    public static ResourceDescriptor Resource { get; } =
        ResourceFacts.Of("scheduling.k8s.io", "v1beta1", "podgroups");

    public static JsonTypeInfo<PodGroup> TypeInfo { get; } = KindJson.TypeInfo<PodGroup>(new PodGroupJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public PodGroupSpec Spec { get; init => field = value ?? new(); } = new();

    public PodGroupStatus Status { get; init => field = value ?? new(); } = new();
}

/// <summary>The spec of a PodGroup or a CompositePodGroup.</summary>
public sealed record PodGroupSpec
{
    /// <summary>Null: the group is no part of another.</summary>
    public string? ParentCompositePodGroupName { get; init; }

    public PodGroupSchedulingPolicy? SchedulingPolicy { get; init; }

    public PodGroupSchedulingConstraints? SchedulingConstraints { get; init; }

    public DisruptionMode? DisruptionMode { get; init; }

    /// <summary>All pods are on nodes with one value of this label. Null: they may be anywhere.</summary>
    [JsonIgnore]
    public string? TopologyKey => SchedulingConstraints?.Topology.FirstOrDefault()?.Key;

    /// <summary>The number of pods, or of groups, that must have room before any starts. 1: each starts by
    /// itself.</summary>
    [JsonIgnore]
    public int MinCount => Math.Max(1, SchedulingPolicy?.Gang?.MinCount ?? SchedulingPolicy?.Gang?.MinGroupCount ?? 1);

    /// <summary>More important pods take the place of all its pods at once, or of none.</summary>
    [JsonIgnore]
    public bool EndsTogether => DisruptionMode?.All is not null;
}

/// <param name="All">Null: its pods end one by one.</param>
public sealed record DisruptionMode(AllDisruptionMode? All = null);

public sealed record AllDisruptionMode;

/// <summary>Without a gang, each pod is placed by itself.</summary>
public sealed record PodGroupSchedulingPolicy
{
    public GangSchedulingPolicy? Gang { get; init; }
}

public sealed record PodGroupSchedulingConstraints
{
    /// <summary>One at most.</summary>
    public ImmutableArray<TopologyConstraint> Topology { get; init => field = value.IsDefault ? [] : value; } = [];
}

/// <param name="Key">A label of nodes.</param>
public sealed record TopologyConstraint(string Key = "");

/// <param name="MinCount">Set in a PodGroup.</param>
/// <param name="MinGroupCount">Set in a CompositePodGroup.</param>
public sealed record GangSchedulingPolicy(int? MinCount = null, int? MinGroupCount = null);

public sealed record PodGroupStatus
{
    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The type of the condition that is true once enough of a group has had nodes at once.</summary>
    public static string InitiallyScheduledOf(ResourceDescriptor group) => $"{group.Kind.Kind}InitiallyScheduled";
}

[JsonSerializable(typeof(PodGroup))]
[JsonSerializable(typeof(CompositePodGroup))]
internal sealed partial class PodGroupJson : JsonSerializerContext;
