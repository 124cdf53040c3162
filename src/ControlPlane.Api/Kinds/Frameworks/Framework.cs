using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Frameworks;

/// <summary>
/// A scheduler that places its own pods. It receives each <see cref="Offer"/> from its namespace's queue.
/// </summary>
public sealed record Framework : IResource<Framework>
{
    /// <summary>The label with the framework's name, on its offers and tasks.</summary>
    public const string Label = "controlplane.dev/framework";

    /// <summary>
    /// A finalizer with which a framework keeps a task until it has seen the result. It is removed automatically once
    /// the Framework is deleted.
    /// </summary>
    public const string TrackingFinalizer = "controlplane.dev/task-tracking";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "frameworks");

    public static JsonTypeInfo<Framework> TypeInfo { get; } = KindJson.TypeInfo<Framework>(new FrameworkJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public FrameworkSpec Spec { get; init => field = value ?? new(); } = new();

    public FrameworkStatus Status { get; init => field = value ?? new(); } = new();
}

public sealed record FrameworkSpec
{
    /// <summary>The desired number of unfinished tasks. Offers are made while there are fewer.</summary>
    public int Tasks { get; init; }

    /// <summary>The requests of one task, or with <see cref="WholeNode"/> the smallest useful offer.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Resources { get; init; }

    /// <summary>The number of host ports that one task needs.</summary>
    public int? HostPorts { get; init; }

    /// <summary>Whether an offer includes all CPU, memory and ephemeral storage that is free on its node.</summary>
    public bool? WholeNode { get; init; }

    public IReadOnlyDictionary<string, string>? NodeSelector { get; init; }

    public ImmutableArray<Toleration> Tolerations { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>An arbitrary string. Changing it makes declined nodes eligible again.</summary>
    public string? ReviveToken { get; init; }
}

public sealed record FrameworkStatus
{
    public string? Queue { get; init; }

    /// <summary><c>Active</c>, <c>Idle</c>, <c>Waiting</c> or <c>BackOff</c>.</summary>
    public string? State { get; init; }

    /// <summary>The reason why it gets no offers, or null.</summary>
    public string? Message { get; init; }

    /// <summary>The dominant share of its tasks and offers, such as <c>24.2%</c>.</summary>
    public string? Share { get; init; }

    /// <summary>The number of open offers.</summary>
    public int Offers { get; init; }

    /// <summary>The number of unfinished tasks.</summary>
    public int Tasks { get; init; }
}

[JsonSerializable(typeof(Framework))]
[JsonSerializable(typeof(Offer))]
internal sealed partial class FrameworkJson : JsonSerializerContext;
