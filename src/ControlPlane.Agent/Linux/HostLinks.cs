using System.Net.NetworkInformation;

namespace ControlPlane.Agent.Linux;

/// <summary>Lists the host's network interfaces, which change whenever a pod starts or ends.</summary>
internal static class HostLinks
{
    private const int AttemptsMax = 10;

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
