using System.Net;
using System.Net.NetworkInformation;

namespace ControlPlane.Agent.Linux;

/// <summary>Lists the host's network interfaces, which change whenever a pod starts or ends.</summary>
internal static class HostLinks
{
    private const int AttemptsMax = 10;

    /// <summary>Returns the link that has an address, or null if it is not one of this host's.</summary>
    public static (string Name, IPNetwork Subnet)? Of(IPAddress address)
    {
        foreach (var link in All())
        {
            var own = link.GetIPProperties().UnicastAddresses.FirstOrDefault(one => one.Address.Equals(address));
            if (own is not null) return (link.Name, new IPNetwork(address, own.PrefixLength));
        }

        return null;
    }

    public static NetworkInterface[] All()
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return NetworkInterface.GetAllNetworkInterfaces();
            }
            catch (ArgumentException) when (attempt < AttemptsMax)
            {
                // Links and addresses are read separately, and .NET can throw if they change (dotnet/runtime#49515).
            }
        }
    }
}
