using System.Net;
using System.Net.Sockets;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networks;

/// <summary>Stands in for the rules on a kernel without nf_tables: the machine takes the addresses of services for its
/// own, and the agent listens on each. One caller at a time.</summary>
internal sealed class RelayedPorts(TimeProvider time) : IAsyncDisposable
{
    private readonly Dictionary<(IPAddress? Address, byte Protocol, int Port), PortRelay> _relays = [];
    private IPNetwork[] _routed = [];
    private Task _closing = Task.CompletedTask;

    /// <summary>A sentence about a port that could not be taken. Null: all were.</summary>
    public string? Trouble { get; private set; }

    /// <summary>Serves exactly these, but for SCTP.</summary>
    /// <param name="range">The pods of this node. They ask its first address for names.</param>
    /// <exception cref="NetlinkException">The kernel refused the routes.</exception>
    public void Set(IPNetwork range, IEnumerable<Forward> forwards)
    {
        _routed = [IPNetwork.Parse(ClusterNetwork.Services), new(range.BaseAddress, 32)];
        Route(isWanted: true);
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
    public void Clear() => Route(isWanted: false);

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

    private void Route(bool isWanted)
    {
        using var socket = NetlinkSocket.ForRoutes();
        foreach (var range in _routed) socket.SetOwnRange(range, isWanted);
        socket.Send();
    }
}
