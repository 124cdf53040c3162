using System.Net;
using System.Net.Sockets;

namespace ControlPlane.Agent.Networks;

/// <summary>Stands in for the rules on a kernel without nf_tables: the machine takes the addresses of services for its
/// own, and the agent listens on each. One caller at a time.</summary>
internal sealed class RelayedPorts(TimeProvider time) : IAsyncDisposable
{
    private readonly Dictionary<(IPAddress? Address, byte Protocol, int Port), PortRelay> _relays = [];
    private HashSet<IPAddress> _routed = [];
    private Task _closing = Task.CompletedTask;

    /// <summary>A sentence about a port that could not be taken. Null: all were.</summary>
    public string? Trouble { get; private set; }

    /// <summary>Serves exactly these, but for SCTP.</summary>
    /// <exception cref="NetlinkException">The kernel refused the routes.</exception>
    public void Set(IReadOnlyList<Forward> forwards)
    {
        Route([.. forwards.Where(forward => !forward.IsHostPort)
            .Select(forward => forward.Address).OfType<IPAddress>()]);
        var wanted = forwards.Where(forward => forward.Protocol != Forward.Sctp)
            .ToLookup(forward => (forward.Address, forward.Protocol, forward.Port));
        Close([.. _relays.Keys.Where(key => !wanted.Contains(key))]);
        string? trouble = null;
        foreach (var port in wanted)
        {
            try
            {
                if (_relays.TryGetValue(port.Key, out var relay)) relay.Forward = port.First();
                else _relays[port.Key] = new(port.First(), time);
            }
            catch (SocketException taken)
            {
                trouble = $"It cannot listen on {port.Key.Address}:{port.Key.Port}: {taken.Message}.";
            }
        }

        Trouble = trouble;
    }

    /// <summary>Gives the addresses back.</summary>
    public void Clear() => Route([]);

    public async ValueTask DisposeAsync()
    {
        Close([.. _relays.Keys]);
        await _closing;
    }

    private void Close(List<(IPAddress?, byte, int)> ports)
    {
        foreach (var port in ports)
        {
            if (_relays.Remove(port, out var relay)) _closing = Task.WhenAll(_closing, relay.DisposeAsync().AsTask());
        }
    }

    /// <summary>Makes exactly these addresses local.</summary>
    private void Route(HashSet<IPAddress> addresses)
    {
        if (addresses.SetEquals(_routed)) return;
        using var socket = NetlinkSocket.ForRoutes();
        foreach (var address in addresses.Except(_routed)) socket.SetOwnRange(new(address, 32), isOwn: true);
        foreach (var address in _routed.Except(addresses)) socket.SetOwnRange(new(address, 32), isOwn: false);
        _routed = addresses;
        socket.Send();
    }
}
