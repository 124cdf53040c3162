using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Scheduling.Constraints;

/// <summary>The resources that a pod consumes on its node: its requests, one pod slot and its host ports.</summary>
/// <remarks>CPU is in millicores, GPUs are in thousandths, and everything else is in base units.</remarks>
internal static class PodDemand
{
    public const string Pods = "pods";
    private const string Cpu = "cpu";

    // 8 PiB, or nine trillion cores. No node has more, and the sum over a thousand such pods still fits in 64 bits.
    private const long AmountMax = 1L << 53;

    /// <summary>Returns the amount of each resource, sorted by name.</summary>
    public static ImmutableSortedDictionary<string, long> Of(PodSpec spec)
    {
        var running = new SortedDictionary<string, long>(StringComparer.Ordinal);
        foreach (var (name, amount) in PodTotals.Requests(spec)) running[name] = AmountOf(name, amount);
        AddGpuFractions(running);
        running[Pods] = 1;
        foreach (var port in HostPortsOf(spec))
        {
            var name = $"{NodeTable.HostPortPrefix}{port.Protocol ?? "TCP"}/{port.HostPort}";
            var isNew = running.TryAdd(name, 0);
            if (AddressOf(port) is not { } address) running[name] = NodeTable.AddressesPerPort;
            else if (running.TryAdd($"{name}@{address}", 1) && running[name] < NodeTable.AddressesPerPort)
            {
                running[name]++;
            }

            if (!isNew || !DynamicPorts.Contains(port.HostPort!.Value)) continue;
            running[NodeTable.DynamicPortsName] =
                Math.Min(running.GetValueOrDefault(NodeTable.DynamicPortsName) + 1, DynamicPorts.Count);
        }

        return running.ToImmutableSortedDictionary(StringComparer.Ordinal);
    }

    public static IEnumerable<ContainerPort> HostPortsOf(PodSpec spec) =>
        spec.Containers.Concat(spec.InitContainers.Where(IsSidecar)).SelectMany(container => container.Ports)
            .Where(port => port.HostPort > 0);

    /// <summary>Converts quantities to amounts, capped at 2^53.</summary>
    public static IEnumerable<KeyValuePair<string, long>> Read(IReadOnlyDictionary<string, string>? quantities)
    {
        foreach (var (name, text) in quantities ?? ImmutableDictionary<string, string>.Empty)
        {
            if (Quantity.TryParse(text, out var quantity)) yield return new(name, AmountOf(name, quantity));
        }
    }

    /// <summary>Converts an amount to a human-readable quantity, such as <c>1500m</c> or <c>2Gi</c>.</summary>
    public static Quantity QuantityOf(string name, Int128 amount)
    {
        var bounded = (long)Int128.Min(amount, long.MaxValue);
        if (IsInMilli(name)) return Quantity.FromMilli(bounded);
        var areBytes = name is "memory" or "ephemeral-storage"
            || name.StartsWith("hugepages-", StringComparison.Ordinal);
        return areBytes ? Quantity.FromBytes(bounded) : Quantity.FromValue(bounded);
    }

    /// <summary>Returns the amount that the quantity <c>1</c> stands for.</summary>
    public static int AmountOfOne(string name) => IsInMilli(name) ? 1000 : 1;

    // Null for all addresses, which is also how an agent forwards a port whose hostIP is not an address.
    private static string? AddressOf(ContainerPort port) =>
        NetworkAddress.ReadHostIP(port.HostIP) is { } address && address.Value != 0 ? address.ToText() : null;

    // The containers' GPU fractions share one GPU. If they total more than one, round up to whole GPUs.
    private static void AddGpuFractions(SortedDictionary<string, long> running)
    {
        const long Whole = 1000;
        if (!running.Remove(Pod.GpuPartResource, out var parts)) return;
        var sum = running.GetValueOrDefault(NodeTable.GpuName) + parts;
        running[NodeTable.GpuName] = sum <= Whole ? sum : (sum + Whole - 1) / Whole * Whole;
    }

    private static long AmountOf(string name, Quantity quantity) =>
        Math.Min(IsInMilli(name) ? quantity.MilliValue : quantity.Value, AmountMax);

    private static bool IsInMilli(string name) => name is Cpu or NodeTable.GpuName;

    private static bool IsSidecar(Container container) => container.RestartPolicy == "Always";
}
