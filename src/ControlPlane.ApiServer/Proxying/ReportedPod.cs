using System.Text.Json.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Proxying;

/// <summary>A stored pod and the usage of its running containers.</summary>
internal sealed record ReportedPod(JsonObject Document, IReadOnlyList<ContainerUsage> Containers)
{
    public string Name => Document.Text("metadata", "name");

    public string Namespace => Document.Text("metadata", "namespace");

    public string Uid => Document.Text("metadata", "uid");

    public List<ResourceUsage> Usages => [.. Containers.Select(container => container.Usage)];
}

/// <summary>Adds up usage samples.</summary>
internal static class UsageSums
{
    /// <summary>Returns null if a sample lacks its cumulative CPU time.</summary>
    public static double? CpuSeconds(this List<ResourceUsage> parts) =>
        parts.All(part => part.CpuSeconds is not null) ? parts.Sum(part => part.CpuSeconds) : null;

    public static long CpuMilli(this List<ResourceUsage> parts) => parts.Sum(part => Amount(part.Cpu).MilliValue);

    public static long MemoryBytes(this List<ResourceUsage> parts) => parts.Sum(part => Amount(part.Memory).Value);

    private static Quantity Amount(string text) => Quantity.TryParse(text, out var amount) ? amount : Quantity.Zero;
}
