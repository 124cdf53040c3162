using System.ComponentModel;
using System.Text.Json.Serialization;

namespace ControlPlane.Api.Wire;

/// <summary>
/// The resource usage of nodes and pods. An agent sends it in response to a <see cref="UsageRequest"/>, as JSON in
/// binary frames.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record UsageReport(IReadOnlyList<NodeUsage> Nodes, IReadOnlyList<PodUsage> Pods)
{
    /// <summary>Null unless it was requested, and from older agents.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public AgentStatus? Agent { get; init; }

    /// <summary>Null unless it was requested, and from older agents.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<UsageSeries>? History { get; init; }
}

/// <summary>The usage of the whole host, including processes outside pods.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record NodeUsage(string Name, ResourceUsage Usage);

/// <summary>The usage of a pod.</summary>
/// <param name="Uid">The pod's UID.</param>
/// <param name="Containers">The running containers.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record PodUsage(string Uid, IReadOnlyList<ContainerUsage> Containers);

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record ContainerUsage(string Name, ResourceUsage Usage);

/// <summary>A usage sample.</summary>
/// <param name="Cpu">The average number of cores over the window, as a quantity such as <c>250m</c>.</param>
/// <param name="Memory">The bytes in use at the end of the window, as a quantity.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record ResourceUsage(string Cpu, string Memory, double WindowSeconds)
{
    /// <summary>The cumulative CPU time. Null if it is not reported, as by simulated nodes and older agents.</summary>
    public double? CpuSeconds { get; init; }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(UsageReport))]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class UsageReportJson : JsonSerializerContext;
