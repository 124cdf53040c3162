using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.StatefulSets;

/// <summary>Runs numbered pods, each with a stable name that survives replacement.</summary>
public sealed record StatefulSet : IResource<StatefulSet>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("apps", "v1", "statefulsets");

    public static JsonTypeInfo<StatefulSet> TypeInfo => field ??= KindJson.TypeInfo<StatefulSet>(new StatefulSetJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public StatefulSetSpec Spec { get; init => field = value ?? new(); } = new();

    public StatefulSetStatus Status { get; init => field = value ?? new(); } = new();
}

public sealed record StatefulSetSpec
{
    /// <summary>The desired number of pods. Defaults to 1.</summary>
    public int? Replicas { get; init; }

    /// <summary>The range of pod ordinals. By default it starts at 0.</summary>
    public StatefulSetOrdinals? Ordinals { get; init; }

    public LabelSelectorSpec? Selector { get; init; }

    public PodTemplate Template { get; init => field = value ?? PodTemplate.Empty; } = PodTemplate.Empty;

    /// <summary>The raw JSON of the claims that are created for each pod.</summary>
    public ImmutableArray<JsonElement> VolumeClaimTemplates { get; init => field = value.IsDefault ? [] : value; } = [];

    public ClaimRetention PersistentVolumeClaimRetentionPolicy { get; init => field = value ?? new(); } = new();

    /// <summary>The name of the governing Service, which is also the pods' subdomain.</summary>
    public string? ServiceName { get; init; }

    /// <summary>
    /// <c>OrderedReady</c> starts each pod after its predecessors are ready. <c>Parallel</c> starts all pods at once.
    /// </summary>
    public string? PodManagementPolicy { get; init; }

    public StatefulSetUpdateStrategy UpdateStrategy { get; init => field = value ?? new(); } = new();

    /// <summary>The number of old revisions to retain for rollback. Defaults to 10.</summary>
    public int? RevisionHistoryLimit { get; init; }

    /// <summary>The time for which a pod must be ready before it counts as available. Defaults to 0.</summary>
    public int? MinReadySeconds { get; init; }
}

/// <summary>The retention policy for the pods' claims: <c>Retain</c> (the default) or <c>Delete</c>.</summary>
/// <param name="WhenDeleted">Applies when the StatefulSet is deleted.</param>
/// <param name="WhenScaled">Applies when a pod is removed by scaling down.</param>
public sealed record ClaimRetention(string? WhenDeleted = null, string? WhenScaled = null);

public sealed record StatefulSetOrdinals(int Start = 0);

public sealed record StatefulSetUpdateStrategy
{
    /// <summary><c>RollingUpdate</c> (the default) or <c>OnDelete</c>.</summary>
    public string? Type { get; init; }

    public StatefulSetRollingUpdate? RollingUpdate { get; init; }
}

public sealed record StatefulSetRollingUpdate
{
    /// <summary>The number of pods, counted from the first ordinal, that are not updated.</summary>
    public int? Partition { get; init; }

    /// <summary>The number or percentage of pods that may be unavailable at once. Defaults to 1.</summary>
    public IntOrString? MaxUnavailable { get; init; }
}

public sealed record StatefulSetStatus
{
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long ObservedGeneration { get; init; }

    /// <summary>The number of pods, including terminating ones.</summary>
    public int Replicas { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int ReadyReplicas { get; init; }

    /// <summary>The number of pods at <see cref="CurrentRevision"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int CurrentReplicas { get; init; }

    /// <summary>The number of pods at <see cref="UpdateRevision"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int UpdatedReplicas { get; init; }

    /// <summary>The ControllerRevision of the last completed rollout.</summary>
    public string? CurrentRevision { get; init; }

    /// <summary>The ControllerRevision of the current template.</summary>
    public string? UpdateRevision { get; init; }

    /// <summary>The number of hash collisions in ControllerRevision names.</summary>
    public int? CollisionCount { get; init; }

    public int AvailableReplicas { get; init; }
}

[JsonSerializable(typeof(StatefulSet))]
internal sealed partial class StatefulSetJson : JsonSerializerContext;
