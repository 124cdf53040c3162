using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.PodGroups;

/// <summary>A group of pods that are scheduled all-or-nothing.</summary>
public sealed record PodGroup : IResource<PodGroup>
{
    public static ResourceDescriptor Resource { get; } =
        ResourceFacts.Of("scheduling.k8s.io", "v1beta1", "podgroups");

    public static JsonTypeInfo<PodGroup> TypeInfo => field ??= KindJson.TypeInfo<PodGroup>(new PodGroupJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public PodGroupSpec Spec { get; init => field = value ?? new(); } = new();

    public PodGroupStatus Status { get; init => field = value ?? new(); } = new();
}

/// <summary>The spec of a PodGroup or a CompositePodGroup.</summary>
public sealed record PodGroupSpec
{
    /// <summary>The parent group, or null for a top-level group.</summary>
    public string? ParentCompositePodGroupName { get; init; }

    public PodGroupSchedulingPolicy? SchedulingPolicy { get; init; }

    public PodGroupSchedulingConstraints? SchedulingConstraints { get; init; }

    public DisruptionMode? DisruptionMode { get; init; }

    /// <summary>
    /// The node label for which all of the group's nodes must have the same value, or null if placement is
    /// unconstrained.
    /// </summary>
    [JsonIgnore]
    public string? TopologyKey => SchedulingConstraints?.Topology.FirstOrDefault()?.Key;

    /// <summary>
    /// The number of pods or child groups that must fit before any is scheduled. With 1, each is scheduled
    /// independently.
    /// </summary>
    [JsonIgnore]
    public int MinCount => Math.Max(1, SchedulingPolicy?.Gang?.MinCount ?? SchedulingPolicy?.Gang?.MinGroupCount ?? 1);

    /// <summary>Whether preemption evicts either all of the group's pods or none.</summary>
    [JsonIgnore]
    public bool EndsTogether => DisruptionMode?.All is not null;
}

/// <summary>The way in which a group is preempted.</summary>
/// <param name="All">If null, pods are preempted individually.</param>
public sealed record DisruptionMode(AllDisruptionMode? All = null);

public sealed record AllDisruptionMode;

/// <summary>A group's scheduling policy. Without a gang policy, pods are scheduled independently.</summary>
public sealed record PodGroupSchedulingPolicy
{
    public GangSchedulingPolicy? Gang { get; init; }
}

public sealed record PodGroupSchedulingConstraints
{
    /// <summary>At most one constraint.</summary>
    public ImmutableArray<TopologyConstraint> Topology { get; init => field = value.IsDefault ? [] : value; } = [];
}

/// <summary>Confines a group to one topology domain.</summary>
/// <param name="Key">A node label key.</param>
public sealed record TopologyConstraint(string Key = "");

/// <summary>The minimum size of a gang.</summary>
/// <param name="MinCount">Set in a PodGroup.</param>
/// <param name="MinGroupCount">Set in a CompositePodGroup.</param>
public sealed record GangSchedulingPolicy(int? MinCount = null, int? MinGroupCount = null);

public sealed record PodGroupStatus
{
    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>
    /// Returns the type of the condition that becomes true when a group's minimum size is first scheduled.
    /// </summary>
    public static string InitiallyScheduledOf(ResourceDescriptor group) => $"{group.Kind.Kind}InitiallyScheduled";
}

[JsonSerializable(typeof(PodGroup))]
[JsonSerializable(typeof(CompositePodGroup))]
internal sealed partial class PodGroupJson : JsonSerializerContext;
