using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.PodDisruptionBudgets;

/// <summary>Limits how many of an application's pods can be evicted at a time.</summary>
public sealed record PodDisruptionBudget : IResource<PodDisruptionBudget>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("policy", "v1", "poddisruptionbudgets");

    public static JsonTypeInfo<PodDisruptionBudget> TypeInfo =>
        field ??= KindJson.TypeInfo<PodDisruptionBudget>(new PodDisruptionBudgetJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public PodDisruptionBudgetSpec Spec { get; init => field = value ?? new(); } = new();

    public PodDisruptionBudgetStatus Status { get; init => field = value ?? new(); } = new();

    /// <summary>
    /// Returns whether the budget covers a pod in its namespace with these labels. An empty selector matches every pod,
    /// and an absent one matches none.
    /// </summary>
    public bool Covers(IReadOnlyDictionary<string, string>? labels) => Spec.Selector?.Matches(labels) == true;
}

/// <summary>Either <see cref="MinAvailable"/> or <see cref="MaxUnavailable"/> is set.</summary>
public sealed record PodDisruptionBudgetSpec
{
    /// <summary>The number or percentage of the expected pods that must stay healthy.</summary>
    public IntOrString? MinAvailable { get; init; }

    /// <summary>The number or percentage of the expected pods that may be unavailable.</summary>
    public IntOrString? MaxUnavailable { get; init; }

    public LabelSelectorSpec? Selector { get; init; }

    /// <summary>
    /// The policy for evicting pods that are not ready: <c>IfHealthyBudget</c> (the default) or <c>AlwaysAllow</c>.
    /// </summary>
    public string? UnhealthyPodEvictionPolicy { get; init; }
}

public sealed record PodDisruptionBudgetStatus
{
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long ObservedGeneration { get; init; }

    /// <summary>The eviction times of pods whose deletion the controller has not observed yet.</summary>
    public IReadOnlyDictionary<string, DateTimeOffset>? DisruptedPods { get; init; }

    /// <summary>The number of evictions currently allowed.</summary>
    public int DisruptionsAllowed { get; init; }

    public int CurrentHealthy { get; init; }

    /// <summary>The minimum number of healthy pods.</summary>
    public int DesiredHealthy { get; init; }

    public int ExpectedPods { get; init; }

    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];
}

[JsonSerializable(typeof(PodDisruptionBudget))]
internal sealed partial class PodDisruptionBudgetJson : JsonSerializerContext;
