using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.HorizontalPodAutoscalers;

/// <summary>Scales a workload's replica count based on its resource usage or other metrics.</summary>
public sealed record HorizontalPodAutoscaler : IResource<HorizontalPodAutoscaler>
{
    public static ResourceDescriptor Resource { get; } =
        ResourceFacts.Of("autoscaling", "v2", "horizontalpodautoscalers");

    public static JsonTypeInfo<HorizontalPodAutoscaler> TypeInfo =>
        field ??= KindJson.TypeInfo<HorizontalPodAutoscaler>(new HorizontalPodAutoscalerJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public HorizontalPodAutoscalerSpec Spec { get; init => field = value ?? new(); } = new();

    public HorizontalPodAutoscalerStatus Status { get; init => field = value ?? new(); } = new();
}

public sealed record HorizontalPodAutoscalerSpec
{
    public ScaleTarget ScaleTargetRef { get; init => field = value ?? new(); } = new();

    public int? MinReplicas { get; init; }

    public int MaxReplicas { get; init; }

    /// <summary>The metrics to scale on. The one that yields the most replicas wins.</summary>
    public ImmutableArray<MetricSpec> Metrics { get; init => field = value.IsDefault ? [] : value; } = [];

    public ScaleBehavior? Behavior { get; init; }
}

/// <summary>A reference to the object to scale.</summary>
public sealed record ScaleTarget(string? ApiVersion = null, string Kind = "", string Name = "");

/// <summary>A metric to scale on.</summary>
/// <param name="Type"><c>Resource</c>, <c>ContainerResource</c>, <c>Pods</c>, <c>Object</c> or <c>External</c>.</param>
public sealed record MetricSpec(
    string Type = "", ResourceMetric? Resource = null, ResourceMetric? ContainerResource = null)
{
    /// <summary>A metric of each pod, from <c>custom.metrics.k8s.io</c>.</summary>
    public AdapterMetric? Pods { get; init; }

    /// <summary>A metric of one object, from <c>custom.metrics.k8s.io</c>.</summary>
    [JsonPropertyName("object")]
    public AdapterMetric? OfObject { get; init; }

    /// <summary>A metric from <c>external.metrics.k8s.io</c>, such as the length of a queue.</summary>
    public AdapterMetric? External { get; init; }
}

/// <summary>A metric that an adapter serves, and its target.</summary>
public sealed record AdapterMetric
{
    public MetricIdentifier Metric { get; init => field = value ?? new(); } = new();

    /// <summary>Set only for the type <c>Object</c>.</summary>
    public ScaleTarget? DescribedObject { get; init; }

    public MetricTarget Target { get; init => field = value ?? new(); } = new();
}

public sealed record MetricIdentifier
{
    public string Name { get; init => field = value ?? ""; } = "";

    /// <summary>Selects among the metric's series. Null selects all.</summary>
    public LabelSelectorSpec? Selector { get; init; }
}

/// <summary>A resource metric and its target.</summary>
/// <param name="Name"><c>cpu</c> or <c>memory</c>.</param>
/// <param name="Container">The container to measure, or null for the whole pod.</param>
public sealed record ResourceMetric(string Name = "", string? Container = null, MetricTarget? Target = null);

/// <summary>A metric's target. One of the values is set.</summary>
/// <param name="AverageUtilization">A percentage of the pods' requests.</param>
/// <param name="AverageValue">A quantity per pod.</param>
public sealed record MetricTarget(string Type = "", int? AverageUtilization = null, string? AverageValue = null)
{
    /// <summary>A quantity that does not depend on the number of pods.</summary>
    public string? Value { get; init; }
}

/// <summary>The rate limits for scaling. A null direction uses Kubernetes' defaults.</summary>
public sealed record ScaleBehavior(ScaleRules? ScaleUp = null, ScaleRules? ScaleDown = null);

public sealed record ScaleRules
{
    public int? StabilizationWindowSeconds { get; init; }

    /// <summary><c>Max</c> (the default), <c>Min</c> or <c>Disabled</c>.</summary>
    public string? SelectPolicy { get; init; }

    public ImmutableArray<ScalePolicy> Policies { get; init => field = value.IsDefault ? [] : value; } = [];
}

/// <summary>The maximum change in replicas per period.</summary>
/// <param name="Type"><c>Pods</c> or <c>Percent</c>.</param>
public sealed record ScalePolicy(string Type = "", int Value = 0, int PeriodSeconds = 0);

public sealed record HorizontalPodAutoscalerStatus
{
    public DateTimeOffset? LastScaleTime { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int CurrentReplicas { get; init; }

    public int DesiredReplicas { get; init; }

    /// <summary>
    /// The current values, in the order of the spec's metrics. A metric without data has an empty type.
    /// </summary>
    public ImmutableArray<MetricStatus>? CurrentMetrics { get; init; }

    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];
}

public sealed record MetricStatus(
    string Type = "", ResourceMetricStatus? Resource = null, ResourceMetricStatus? ContainerResource = null)
{
    public AdapterMetricStatus? Pods { get; init; }

    [JsonPropertyName("object")]
    public AdapterMetricStatus? OfObject { get; init; }

    public AdapterMetricStatus? External { get; init; }
}

public sealed record AdapterMetricStatus
{
    public MetricIdentifier Metric { get; init => field = value ?? new(); } = new();

    /// <summary>Set only for the type <c>Object</c>.</summary>
    public ScaleTarget? DescribedObject { get; init; }

    public MetricValue Current { get; init => field = value ?? new(); } = new();
}

public sealed record ResourceMetricStatus(string Name = "", string? Container = null, MetricValue? Current = null);

/// <summary>A metric's current value.</summary>
/// <param name="AverageUtilization">A percentage of the pods' requests.</param>
/// <param name="AverageValue">A quantity per pod.</param>
public sealed record MetricValue(int? AverageUtilization = null, string? AverageValue = null)
{
    /// <summary>A quantity that does not depend on the number of pods.</summary>
    public string? Value { get; init; }
}

[JsonSerializable(typeof(HorizontalPodAutoscaler))]
internal sealed partial class HorizontalPodAutoscalerJson : JsonSerializerContext;
