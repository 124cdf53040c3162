using System.Buffers.Binary;
using System.Net;
using ControlPlane.Agent.Networking.Netlink;

namespace ControlPlane.Agent.Networking.Nftables;

/// <summary>
/// Deletes stale UDP flows from conntrack. The kernel picks a flow's endpoint once and UDP has no close, so a client
/// that keeps sending would stay pinned to a deleted pod. Not thread-safe.
/// </summary>
internal sealed class UdpFlows(Func<NetlinkSocket> openRoutes)
{
    private const int ConntrackGet = 1 << 8 | 1, ConntrackDelete = 1 << 8 | 2, Dump = 0x300;
    private const int OriginalTuple = 1, ReplyTuple = 2, Zone = 18;
    private const int Addresses = 1, Protocol = 2;

    // The destinations whose flows may be stale. They stay here until a cleanup succeeds.
    private readonly HashSet<(IPAddress? Address, int Port)> _changed = [];
    private Dictionary<(IPAddress? Address, int Port), HashSet<IPEndPoint>> _current = [];

    /// <summary>
    /// Deletes the flows that the changes since the last successful call invalidated. Call after a change, so that
    /// their next packets match the new rules.
    /// </summary>
    /// <exception cref="NetlinkException">The cleanup failed, and the next call repeats it.</exception>
    public void DeleteStale(IEnumerable<DnatRule> rules)
    {
        var old = _current;
        _current = ByEntry(rules);
        _changed.UnionWith(old.Keys.Union(_current.Keys).Where(entry =>
            !old.TryGetValue(entry, out var was) || !_current.TryGetValue(entry, out var now) || !was.IsSubsetOf(now)));
        try
        {
            if (_changed.Count > 0) DeleteChanged();
        }
        catch (NetlinkException rejection) when (rejection.IsPermanent)
        {
            // The kernel lacks ctnetlink. Stale flows then expire once their clients go idle.
        }

        _changed.Clear();
    }

    private void DeleteChanged()
    {
        using var routes = openRoutes();
        var local = routes.ListAddresses();
        using var socket = NetlinkSocket.ForNetfilter();
        socket.Add("list conntrack entries", ConntrackGet, Dump, NftablesBatch.Message());
        foreach (var flow in socket.Send())
        {
            if (EndpointOf(flow, OriginalTuple, isSource: false) is not { } destination
                || EndpointOf(flow, ReplyTuple, isSource: true) is not { } backend) continue;
            (IPAddress? Address, int Port) entry = (destination.Address, destination.Port);
            var isLocal = local.Contains(destination.Address) || IPAddress.IsLoopback(destination.Address);
            if (isLocal && !_changed.Contains(entry) && !_current.ContainsKey(entry)) entry.Address = null;

            // A flow that started before its rule existed was never translated, so it is stale too.
            var isStale = _changed.Contains(entry) && (_current.TryGetValue(entry, out var valid)
                ? !valid.Contains(backend) : !backend.Equals(destination));
            if (isStale) Delete(socket, flow);
        }
    }

    private static Dictionary<(IPAddress? Address, int Port), HashSet<IPEndPoint>> ByEntry(
        IEnumerable<DnatRule> forwards) => forwards.Where(forward => forward.Protocol == DnatRule.Udp)
            .DistinctBy(forward => (forward.Address, forward.Port)).ToDictionary(
                forward => (forward.Address, forward.Port),
                forward => forward.Targets.Concat(forward.Draining).ToHashSet());

    /// <returns>Null if the flow is not UDP over IPv4.</returns>
    private static IPEndPoint? EndpointOf(byte[] flow, int direction, bool isSource)
    {
        var tuple = NetlinkAttributes.OfNetfilter(flow, direction);
        var address = NetlinkAttributes.Find(NetlinkAttributes.Find(tuple, Addresses), isSource ? 1 : 2);
        var protocol = NetlinkAttributes.Find(tuple, Protocol);
        var port = NetlinkAttributes.Find(protocol, isSource ? 2 : 3);
        return NetlinkAttributes.Find(protocol, 1) is [DnatRule.Udp] && address.Length == 4 && port.Length == 2
            ? new(new IPAddress(address), BinaryPrimitives.ReadUInt16BigEndian(port)) : null;
    }

    private static void Delete(NetlinkSocket socket, byte[] flow)
    {
        // A request without a tuple would flush the whole table.
        var tuple = NetlinkAttributes.OfNetfilter(flow, OriginalTuple).ToArray();
        Invariant.That(tuple.Length > 0);
        var request = NftablesBatch.Message().Nest(OriginalTuple, inner => inner.Fixed(tuple));
        if (NetlinkAttributes.OfNetfilter(flow, Zone) is { Length: > 0 } zone) request.Put(Zone, zone);
        socket.Add("delete a conntrack entry", ConntrackDelete, 0, request);
        try
        {
            socket.Send();
        }
        catch (NetlinkException expired) when (expired.IsNotFound)
        {
            // The flow expired after it was listed.
        }
    }
}
