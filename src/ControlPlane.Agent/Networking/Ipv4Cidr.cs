using System.Net;
using System.Net.Sockets;

namespace ControlPlane.Agent.Networking;

/// <summary>Parses the CIDRs in API objects.</summary>
internal static class Ipv4Cidr
{
    /// <summary>Returns null unless the string is an IPv4 CIDR. Host bits are ignored, as in Kubernetes.</summary>
    public static IPNetwork? TryParse(string? text) =>
        IPNetwork.TryParse(text?.Trim(), out var range) && range.BaseAddress.AddressFamily == AddressFamily.InterNetwork
            ? range : null;
}
