using System.Net;
using System.Net.NetworkInformation;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networking.Floating;

/// <summary>A floating address, and the link of this host whose subnet contains it.</summary>
internal sealed record FloatingLink(IPAddress Address, string Name, IPNetwork Subnet)
{
    /// <exception cref="IOException">This host cannot hold the address. The message has the remedy.</exception>
    public static FloatingLink Find(string setting) => Choose(setting,
    [
        .. from link in HostLinks.All()
           where link.NetworkInterfaceType != NetworkInterfaceType.Loopback
           from own in link.GetIPProperties().UnicastAddresses
           select (link.Name, own.Address, own.PrefixLength),
    ]);

    /// <inheritdoc cref="Find"/>
    public static FloatingLink Choose(string setting, List<(string Link, IPAddress Address, int PrefixLength)> owned)
    {
        if (ApiAddresses.Ipv4Address(setting) is not { } address || $"{address}" != setting)
        {
            throw new IOException("it is not an IPv4 address; specify one such as 10.0.0.100");
        }

        // The holder has the floating address itself with a prefix of 32.
        var matches = owned.FindAll(
            own => own.PrefixLength < 32 && new IPNetwork(own.Address, own.PrefixLength).Contains(address));
        if (matches is not [var match, ..])
        {
            throw new IOException("it is in no subnet of this host; choose one on the segment of all ingress nodes");
        }

        var subnet = new IPNetwork(match.Address, match.PrefixLength);
        var range = Ipv4Range.TryParse($"{subnet}")!.Value;
        var broadcast = Ipv4Range.AddressOf(range.First + range.Count - 1);
        var isReserved = address.Equals(subnet.BaseAddress) || setting == broadcast;
        if (isReserved || matches.Exists(own => own.Address.Equals(address)))
        {
            throw new IOException($"it is this host's own, or the first or last of {subnet}; choose an unused address");
        }

        return new(address, match.Link, subnet);
    }
}
