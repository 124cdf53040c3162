namespace ControlPlane.Api.Rules;

/// <summary>The IPv4 ranges of RFC 1918, of RFC 6598 (which VPNs use), and loopback.</summary>
internal static class PrivateRanges
{
    private static readonly string[] All =
        ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "127.0.0.0/8"];

    /// <summary>Returns false for a string that is not an address.</summary>
    public static bool IsPublic(string address) => NetworkAddress.TryParse(address, out var parsed)
        && !All.Any(cidr => NetworkRange.TryParse(cidr, out var range) && range.Contains(parsed));
}
