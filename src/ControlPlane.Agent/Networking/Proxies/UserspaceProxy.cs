using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking.Proxies;

/// <summary>
/// The userspace fallback for kernels without nf_tables: makes the Service addresses local to the host and runs a proxy
/// on each. Not thread-safe.
/// </summary>
internal sealed class UserspaceProxy(TimeProvider time, ILogger logger) : IAsyncDisposable
{
    private readonly Dictionary<(IPAddress? Address, byte Protocol, int Port), PortProxy> _proxies = [];
    private readonly TaskSupervisor _tasks = new(logger, time);
    private HashSet<IPAddress> _routed = [];

    /// <summary>A message about a port that could not be bound, or null if all were.</summary>
    public string? Error { get; private set; }

    /// <summary>Proxies exactly these rules, except SCTP ones.</summary>
    /// <exception cref="NetlinkException">The local routes could not be updated.</exception>
    public void Set(IReadOnlyList<DnatRule> forwards)
    {
        Route([.. forwards.Where(forward => !forward.IsPortOfHost)
            .Select(forward => forward.Address).OfType<IPAddress>()]);
        var wanted = forwards.Where(forward => forward.Protocol != DnatRule.Sctp)
            .ToLookup(forward => (forward.Address, forward.Protocol, forward.Port));
        Close([.. _proxies.Keys.Where(key => !wanted.Contains(key))]);
        string? error = null;
        foreach (var port in wanted)
        {
            try
            {
                if (_proxies.TryGetValue(port.Key, out var relay)) relay.Rule = port.First();
                else _proxies[port.Key] = new(port.First(), time, logger);
            }
            catch (SocketException taken)
            {
                error = $"It cannot listen on {port.Key.Address}:{port.Key.Port}: {taken.Message}.";
            }
        }

        Error = error;
    }

    /// <summary>Removes the local routes.</summary>
    public void Clear() => Route([]);

    public async ValueTask DisposeAsync()
    {
        Close([.. _proxies.Keys]);
        await _tasks.DisposeAsync();
    }

    private void Close(List<(IPAddress?, byte, int)> ports)
    {
        foreach (var port in ports)
        {
            if (_proxies.Remove(port, out var relay)) _tasks.Adopt(PortProxy.TaskName, relay.DisposeAsync().AsTask());
        }
    }

    /// <summary>Makes exactly these addresses local.</summary>
    private void Route(HashSet<IPAddress> addresses)
    {
        if (addresses.SetEquals(_routed)) return;
        using var socket = NetlinkSocket.ForRoutes();
        foreach (var address in addresses.Except(_routed)) socket.SetLocalRoute(new(address, 32), isLocal: true);
        foreach (var address in _routed.Except(addresses)) socket.SetLocalRoute(new(address, 32), isLocal: false);
        _routed = addresses;
        socket.Send();
    }
}
