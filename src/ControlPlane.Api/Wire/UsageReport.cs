using System.Text.Json.Serialization;

namespace ControlPlane.Api.Wire;

/// <summary>What nodes and their pods use: an agent's answer to <see cref="UsageRequest"/>, as JSON in the binary
/// frames of the stream.</summary>
public sealed record UsageReport(IReadOnlyList<NodeUsage> Nodes, IReadOnlyList<PodUsage> Pods);

/// <summary>Everything on the machine, pods or not.</summary>
public sealed record NodeUsage(string Name, ResourceUsage Usage);

/// <param name="Uid">The pod's.</param>
/// <param name="Containers">Those that run.</param>
public sealed record PodUsage(string Uid, IReadOnlyList<ContainerUsage> Containers);

public sealed record ContainerUsage(string Name, ResourceUsage Usage);

/// <param name="Cpu">Cores, on average over the window, as a quantity: <c>250m</c>.</param>
/// <param name="Memory">Bytes at the end of the window, as a quantity.</param>
public sealed record ResourceUsage(string Cpu, string Memory, double WindowSeconds)
{
    /// <summary>CPU time since the start. Null: not reported, as by simulated nodes and older agents.</summary>
    public double? CpuSeconds { get; init; }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(UsageReport))]
public sealed partial class UsageReportJson : JsonSerializerContext;
