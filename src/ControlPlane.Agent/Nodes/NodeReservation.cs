using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Nodes;

/// <summary>The part of a node's capacity that is left to the agent, the ingress proxy and a server.</summary>
/// <param name="IsDefault">If true, it takes at most a tenth of the node.</param>
public sealed record NodeReservation(long CpuMilli, long MemoryBytes, bool IsDefault = false)
{
    // The default takes no more than this fraction of a small node.
    private const int DefaultShareDivisor = 10;

    public static NodeReservation Default { get; } = new(100, 256 << 20, IsDefault: true);

    /// <summary>Parses <c>cpu=100m,memory=256Mi</c>. An omitted resource is not reserved.</summary>
    /// <exception cref="FormatException">An item is invalid. The message shows the expected form.</exception>
    public static NodeReservation Parse(string text)
    {
        var reservation = new NodeReservation(0, 0);
        foreach (var part in text.Split(',', StringSplitOptions.TrimEntries))
        {
            if (part.Split('=') is not [("cpu" or "memory") and var name, var value]
                || !Quantity.TryParse(value, out var amount) || amount.IsNegative)
            {
                throw new FormatException(
                    $"\"{part}\" is not an amount of cpu or memory; write, for example, cpu=100m,memory=256Mi");
            }

            reservation = name == "cpu"
                ? reservation with { CpuMilli = amount.MilliValue } : reservation with { MemoryBytes = amount.Value };
        }

        return reservation;
    }

    /// <summary>Returns the allocatable amount of a resource, which is never negative.</summary>
    public string Subtract(string resource, string capacity) => resource switch
    {
        "cpu" when CpuMilli > 0 => $"{Quantity.FromMilli(Remainder(Quantity.Parse(capacity).MilliValue, CpuMilli))}",
        "memory" when MemoryBytes > 0 =>
            $"{Quantity.FromBytes(Remainder(Quantity.Parse(capacity).Value, MemoryBytes) / 1024 * 1024)}",
        _ => capacity,
    };

    private long Remainder(long capacity, long reserved) =>
        capacity - Math.Min(reserved, IsDefault ? capacity / DefaultShareDivisor : capacity);
}
