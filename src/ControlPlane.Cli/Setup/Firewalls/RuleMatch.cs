using System.Net;

namespace ControlPlane.Cli.Setup.Firewalls;

internal enum PacketField
{
    Unknown,
    Family,
    Protocol,
    Port,
    Source,
    Destination,
    In,
    Out,
    State,
    DestinationType,
}

/// <summary>One condition of a firewall rule: a field has one of the values.</summary>
internal sealed record RuleMatch(PacketField Field, bool IsNegated, params IReadOnlyList<string> Values)
{
    public static RuleMatch Unknown { get; } = new(PacketField.Unknown, false, "");

    /// <summary>Returns null if that cannot be determined.</summary>
    public bool? AppliesTo(Packet packet) =>
        IsNegated ^ Values.Aggregate((bool?)false, (any, value) => any | Has(packet, value));

    private bool? Has(Packet packet, string value)
    {
        // A named set of nftables.
        if (value.StartsWith('@')) return null;
        return Field switch
        {
            PacketField.Family => value == "ipv4",
            PacketField.Protocol => value == packet.Protocol || value == "all",
            PacketField.Port => IsInRange(packet.Port, value),
            PacketField.Source => IsInNetwork(packet.Source, value),
            PacketField.Destination => IsInNetwork(packet.Destination, value),
            PacketField.In => IsLink(packet.In, value),
            PacketField.Out => IsLink(packet.Out, value),
            PacketField.State => value is "new" or "NEW" || (value is "dnat" or "DNAT" && packet.IsTranslated),
            PacketField.DestinationType =>
                value.Equals(packet.Hook == "input" ? "local" : "unicast", StringComparison.OrdinalIgnoreCase),
            _ => null,
        };
    }

    private static bool? IsInRange(int port, string range)
    {
        var ends = range.Split(':', '-');
        if (!int.TryParse(ends[0], out var first) || !int.TryParse(ends[^1], out var last)) return null;
        return port >= first && port <= last;
    }

    private static bool? IsInNetwork(IPAddress? address, string text)
    {
        if (!IPNetwork.TryParse(text.Contains('/') ? text : $"{text}/32", out var network)) return null;
        if (address is not null) return network.Contains(address);
        return IPAddress.IsLoopback(network.BaseAddress) ? false : null;
    }

    private static bool IsLink(string link, string pattern) => pattern is [.. var prefix, '+' or '*']
        ? link.StartsWith(prefix, StringComparison.Ordinal) : link == pattern;
}
