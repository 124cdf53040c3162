using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Health.Objects;

/// <summary>Amounts of the resources that the dashboard draws.</summary>
public readonly record struct ComputeAmounts(double CpuMilli, double MemoryBytes, double GpuMilli)
{
    public static ComputeAmounts operator +(ComputeAmounts left, ComputeAmounts right) => new(
        left.CpuMilli + right.CpuMilli, left.MemoryBytes + right.MemoryBytes, left.GpuMilli + right.GpuMilli);

    /// <summary>Subtracts, with zero as the lower bound.</summary>
    public static ComputeAmounts operator -(ComputeAmounts left, ComputeAmounts right) => new(
        Math.Max(0, left.CpuMilli - right.CpuMilli), Math.Max(0, left.MemoryBytes - right.MemoryBytes),
        Math.Max(0, left.GpuMilli - right.GpuMilli));

    public static ComputeAmounts Sum(IEnumerable<ComputeAmounts> all) =>
        all.Aggregate(default(ComputeAmounts), (sum, one) => sum + one);

    public static ComputeAmounts Of(IReadOnlyDictionary<string, Quantity> amounts) =>
        Read(amounts, static (map, name) => map.GetValueOrDefault(name));

    public static ComputeAmounts Of(IReadOnlyDictionary<string, string>? amounts) => Read(amounts, static (map, name) =>
        map?.GetValueOrDefault(name) is { } text && Quantity.TryParse(text, out var amount) ? amount : default);

    internal static ComputeAmounts In(JsonObject? amounts) => Read(amounts, static (map, name) =>
        Quantity.TryParse(map?[name]?.ToString() ?? "", out var amount) ? amount : default);

    /// <summary>Returns whether every amount is at least that of <paramref name="other"/>.</summary>
    public bool Covers(ComputeAmounts other) => other - this == default;

    private static ComputeAmounts Read<T>(T source, Func<T, string, Quantity> read) => new(
        read(source, "cpu").MilliValue, read(source, "memory").Value,
        Math.Max(read(source, "nvidia.com/gpu").MilliValue, read(source, Pod.GpuPartResource).Value));
}

/// <summary>Selects and formats one of the <see cref="ComputeAmounts"/>.</summary>
/// <param name="Name">The name in <c>resources.requests</c>.</param>
/// <param name="Format">Rounds an amount, in the units of <c>kubectl top</c>.</param>
public sealed record ComputeResource(
    string Name, string Label, Func<ComputeAmounts, double> Of, Func<double, string> Format)
{
    private const double Mi = 1 << 20, Gi = 1 << 30, Ti = 1L << 40;

    public static ComputeResource Cpu { get; } = new("cpu", "CPU", amounts => amounts.CpuMilli,
        milli => milli is > 0 and < 1000 ? $"{milli:0}m" : $"{milli / 1000:#,0.#}");

    public static ComputeResource Memory { get; } = new("memory", "Memory", amounts => amounts.MemoryBytes,
        bytes => bytes switch
        {
            0 => "0",
            < Mi => $"{bytes / 1024:0}Ki",
            < Gi => $"{bytes / Mi:0}Mi",
            < Ti => $"{bytes / Gi:0.#}Gi",
            _ => $"{bytes / Ti:#,0.#}Ti",
        });

    public static ComputeResource Gpu { get; } =
        new("nvidia.com/gpu", "GPU", amounts => amounts.GpuMilli, milli => $"{milli / 1000:#,0.##}");

    /// <summary>The resources that <c>metrics.k8s.io</c> reports.</summary>
    public static IReadOnlyList<ComputeResource> Measured { get; } = [Cpu, Memory];

    internal static IReadOnlyList<ComputeResource> All { get; } = [Gpu, Cpu, Memory];

    /// <summary>Formats an amount with its unit, such as <c>8 GPUs</c>.</summary>
    internal string Describe(double amount)
    {
        if (this == Memory) return $"{Format(amount)} of memory";
        return $"{Format(amount)} {Label}{(amount is > 0 and <= 1000 ? "" : "s")}";
    }

    public string Show(ComputeAmounts amounts) => Format(Of(amounts));

    /// <summary>Returns a fraction, which is 0 if the whole is.</summary>
    public double PartOf(ComputeAmounts part, ComputeAmounts whole) => Of(whole) > 0 ? Of(part) / Of(whole) : 0;
}
