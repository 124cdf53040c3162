using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.DaemonSets;

/// <summary>Runs one pod on every eligible node.</summary>
public sealed record DaemonSet : IResource<DaemonSet>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("apps", "v1", "daemonsets");

    public static JsonTypeInfo<DaemonSet> TypeInfo => field ??= KindJson.TypeInfo<DaemonSet>(new DaemonSetJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public DaemonSetSpec Spec { get; init => field = value ?? new(); } = new();

    public DaemonSetStatus Status { get; init => field = value ?? new(); } = new();
}

public sealed record DaemonSetSpec
{
    public LabelSelectorSpec? Selector { get; init; }

    public PodTemplate Template { get; init => field = value ?? PodTemplate.Empty; } = PodTemplate.Empty;

    public DaemonSetUpdateStrategy UpdateStrategy { get; init => field = value ?? new(); } = new();

    /// <summary>The time for which a pod must be ready before it counts as available. Defaults to 0.</summary>
    public int? MinReadySeconds { get; init; }

    /// <summary>The number of old revisions to retain for rollback. Defaults to 10.</summary>
    public int? RevisionHistoryLimit { get; init; }
}

public sealed record DaemonSetUpdateStrategy
{
    /// <summary>
    /// <c>RollingUpdate</c> (the default) or <c>OnDelete</c>, which replaces pods only when a user deletes them.
    /// </summary>
    public string? Type { get; init; }

    public DaemonSetUpdateLimits? RollingUpdate { get; init; }
}

/// <summary>The limits of a rolling update, as node counts or as percentages of the desired number.</summary>
public sealed record DaemonSetUpdateLimits
{
    /// <summary>The maximum number of nodes without an available pod. Defaults to 1.</summary>
    public IntOrString? MaxUnavailable { get; init; }

    /// <summary>The maximum number of nodes that run a new pod alongside the old one. Defaults to 0.</summary>
    public IntOrString? MaxSurge { get; init; }
}

public sealed record DaemonSetStatus
{
    /// <summary>The number of nodes that should run a pod and do.</summary>
    public int CurrentNumberScheduled { get; init; }

    /// <summary>The number of nodes that run a pod but should not.</summary>
    public int NumberMisscheduled { get; init; }

    /// <summary>The number of nodes that should run a pod.</summary>
    public int DesiredNumberScheduled { get; init; }

    public int NumberReady { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long ObservedGeneration { get; init; }

    /// <summary>The number of nodes whose pod has the current template.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int UpdatedNumberScheduled { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int NumberAvailable { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int NumberUnavailable { get; init; }
}

[JsonSerializable(typeof(DaemonSet))]
internal sealed partial class DaemonSetJson : JsonSerializerContext;
