using System.Net;
using System.Net.Sockets;

namespace ControlPlane.Cli.Setup;

/// <summary>Tests whether this host can connect to a TCP port of another.</summary>
internal static class PortProbe
{
    // A dropped SYN is sent again after one and three seconds.
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>Returns the local IPv4 address from which the first reachable server is reached.</summary>
    /// <exception cref="UserException">None is reachable. The message names the port.</exception>
    public static async Task<string> ReachApiAsync(IReadOnlyList<Uri> servers, CancellationToken stop)
    {
        foreach (var server in servers.SkipLast(1))
        {
            try
            {
                return await ReachAsync(server, "the API", stop);
            }
            catch (UserException)
            {
                // The last server's error is reported.
            }
        }

        return await ReachAsync(servers[^1], "the API", stop);
    }

    /// <summary>Returns the local IPv4 address of a connection to a URL's host and port.</summary>
    /// <param name="purpose">What the port is for, such as "the API".</param>
    /// <exception cref="UserException">It is not reachable. The message names the port.</exception>
    public static async Task<string> ReachAsync(Uri target, string purpose, CancellationToken stop)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        timeout.CancelAfter(Timeout);
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(target.IdnHost, target.Port, timeout.Token);
            return ((IPEndPoint)socket.LocalEndPoint!).Address.ToString();
        }
        catch (Exception failure) when (failure is SocketException or NotSupportedException
            || (failure is OperationCanceledException && !stop.IsCancellationRequested))
        {
            var reason = failure is OperationCanceledException ? "no response" : failure.Message;
            throw new UserException($"TCP port {target.Port} of {target.Host}, for {purpose}, is not reachable over "
                + $"IPv4 ({reason}). Check that its server runs, and allow this host in that host's firewall and in "
                + "any between them");
        }
    }
}
