using ControlPlane.Api.Documents;
using ControlPlane.Api.Rules;

namespace ControlPlane.Api.Expressions;

/// <summary>Functions on IP addresses, CIDRs and URLs.</summary>
internal static class NetworkFunctions
{
    public static IEnumerable<Function> All =>
    [
        Function.Of<string>("isIP(string) -> bool", text => ReadAddress(text) is NetworkAddress),
        Function.Of<string>("ip(string) -> ip", text => ReadAddress(text)),
        Function.Of<string>("ip.isCanonical(string) -> bool",
            text => ReadAddress(text) is NetworkAddress address ? address.ToText() == text : ReadAddress(text)),
        Function.Of<NetworkAddress>("(ip).family() -> int", address => address.BitCount == 32 ? 4L : 6L),
        Function.Of<NetworkAddress>("(ip).isUnspecified() -> bool", address => address.Value == 0),
        Function.Of<NetworkAddress>("(ip).isLoopback() -> bool", address => IsLoopback(address)),
        Function.Of<NetworkAddress>("(ip).isLinkLocalMulticast() -> bool",
            address => HasPrefix(address, 0xE00000, 24) || HasPrefix(address, 0xFF02, 16, isIpv6: true)),
        Function.Of<NetworkAddress>("(ip).isLinkLocalUnicast() -> bool", address => IsLinkLocal(address)),
        Function.Of<NetworkAddress>("(ip).isGlobalUnicast() -> bool", address => address.Value != 0
            && address != new NetworkAddress(uint.MaxValue, 32) && !IsLoopback(address) && !IsLinkLocal(address)
            && !HasPrefix(address, 0xE, 4) && !HasPrefix(address, 0xFF, 8, isIpv6: true)),

        Function.Of<string>("isCIDR(string) -> bool", text => ReadRange(text) is NetworkRange),
        Function.Of<string>("cidr(string) -> cidr", text => ReadRange(text)),
        Function.Of<NetworkRange, NetworkAddress>("(cidr).containsIP(ip) -> bool",
            (range, address) => range.Contains(address)),
        Function.Of<NetworkRange, string>("(cidr).containsIP(string) -> bool",
            (range, text) => ReadAddress(text) is NetworkAddress address ? range.Contains(address) : ReadAddress(text)),
        Function.Of<NetworkRange, NetworkRange>("(cidr).containsCIDR(cidr) -> bool",
            (range, other) => HasRange(range, other)),
        Function.Of<NetworkRange, string>("(cidr).containsCIDR(string) -> bool",
            (range, text) => ReadRange(text) is NetworkRange other ? HasRange(range, other) : ReadRange(text)),
        Function.Of<NetworkRange>("(cidr).ip() -> ip", range => range.Address),
        Function.Of<NetworkRange>("(cidr).masked() -> cidr", range => range.Masked()),
        Function.Of<NetworkRange>("(cidr).prefixLength() -> int", range => (long)range.PrefixLength),

        Function.Of<string>("isURL(string) -> bool", text => WebUrl.TryParse(text) is not null),
        Function.Of<string>("url(string) -> url", text =>
            WebUrl.TryParse(text) ?? (object)new CelError($"URL parse error during conversion from string:"
                + $" {Excerpt.Of(text, 60)} must be an absolute URL such as https://example.com/a, or a path")),
        Function.Of<WebUrl>("(url).getScheme() -> string", url => url.Scheme),
        Function.Of<WebUrl>("(url).getHost() -> string", url => url.Host),
        Function.Of<WebUrl>("(url).getHostname() -> string", url => url.HostName),
        Function.Of<WebUrl>("(url).getPort() -> string", url => url.Port),
        Function.Of<WebUrl>("(url).getEscapedPath() -> string", url => url.EscapedPath),
        Function.Of<WebUrl>("(url).getQuery() -> map(string, list(string))", url => url.ReadQuery()),
    ];

    private static object ReadAddress(string text) => NetworkAddress.TryParse(text, out var address)
        && !IsMapped(address)
        ? address
        : new CelError($"IP Address '{Excerpt.Of(text, 60)}' parse error during conversion from string");

    private static object ReadRange(string text) => NetworkRange.TryParse(text, out var range)
        && !IsMapped(range.Address) && text.Split('/')[1] is not ['0', _, ..]
        ? range
        : new CelError($"network address parse error during conversion from string: '{Excerpt.Of(text, 60)}'");

    // An IPv4-mapped IPv6 address, which Kubernetes rejects as ambiguous.
    private static bool IsMapped(NetworkAddress address) => HasPrefix(address, 0xFFFF, 96, isIpv6: true);

    private static bool HasRange(NetworkRange range, NetworkRange other) =>
        other.PrefixLength >= range.PrefixLength && range.Contains(other.Address);

    private static bool IsLoopback(NetworkAddress address) =>
        HasPrefix(address, 127, 8) || address == new NetworkAddress(1, 128);

    private static bool IsLinkLocal(NetworkAddress address) =>
        HasPrefix(address, 0xA9FE, 16) || HasPrefix(address, 0xFE80 >> 6, 10, isIpv6: true);

    private static bool HasPrefix(NetworkAddress address, uint bits, int bitCount, bool isIpv6 = false) =>
        address.BitCount == (isIpv6 ? 128 : 32) && address.Value >> (address.BitCount - bitCount) == bits;
}
