using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Frameworks;

/// <summary>A scheduler that places its own pods. It receives offers from the queue of its namespace.</summary>
[OwnKind("frameworks", Columns = ["Queue", "State", "Share", "Offers:integer", "Tasks:integer", "Age", "Message:wide"])]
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

    public static JsonTypeInfo<Framework> TypeInfo => field ??= KindJson.TypeInfo<Framework>(new FrameworkJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public FrameworkSpec Spec { get; init => field = value ?? new(); } = new();

    public FrameworkStatus Status { get; init => field = value ?? new(); } = new();
}

/// <summary>The offers that the framework wants.</summary>
public sealed record FrameworkSpec
{
    /// <summary>
    /// The desired number of unfinished tasks. Offers are made while there are fewer, so 0 suppresses them. Defaults to
    /// 1.
    /// </summary>
    public int Tasks { get; init; }

    /// <summary>The requests of one task, such as cpu: 2. With wholeNode, the smallest useful offer.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Resources { get; init; }

    /// <summary>The number of host ports that one task needs.</summary>
    public int? HostPorts { get; init; }

    /// <summary>Whether an offer includes all CPU, memory and ephemeral storage that is free on its node.</summary>
    public bool? WholeNode { get; init; }

    /// <summary>The labels that an offered node must have.</summary>
    public IReadOnlyDictionary<string, string>? NodeSelector { get; init; }

    /// <summary>The taints that an offered node may have. Tasks need their own tolerations.</summary>
    public ImmutableArray<Toleration> Tolerations { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>An arbitrary string. Changing it makes declined nodes eligible again.</summary>
    public string? ReviveToken { get; init; }

    /// <summary>
    /// Whether to offer capacity that other pods request and leave idle, when regular capacity is short.
    /// </summary>
    public bool? Revocable { get; init; }
}

/// <summary>The framework's queue, share, offers and tasks.</summary>
public sealed record FrameworkStatus
{
    /// <summary>The queue of its namespace.</summary>
    public string? Queue { get; init; }

    /// <summary>Active with open offers, Idle if it wants none, Waiting if none can be made, or BackOff.</summary>
    public string? State { get; init; }

    /// <summary>The reason why it gets no offers.</summary>
    public string? Message { get; init; }

    /// <summary>The dominant share of its tasks and offers.</summary>
    public string? Share { get; init; }

    /// <summary>The number of open offers.</summary>
    public int Offers { get; init; }

    /// <summary>The number of unfinished tasks.</summary>
    public int Tasks { get; init; }
}

[JsonSerializable(typeof(Framework))]
[JsonSerializable(typeof(Offer))]
internal sealed partial class FrameworkJson : JsonSerializerContext;
