using System.Net;
using ControlPlane.Agent.Networking.Netlink;

namespace ControlPlane.Agent.Networking.Nftables;

/// <summary>
/// Deletes the conntrack entries that lead to a removed endpoint, since the kernel picks a flow's endpoint only once.
/// UDP has no close, so a client that keeps sending would stay pinned to it. An unanswered TCP connection would retry
/// it, and so would any other that reuses the source port within two minutes. Not thread-safe.
/// </summary>
internal sealed class StaleFlows(Func<NetlinkSocket> openRoutes)
{
    // The destinations whose flows may be stale. They stay here until a cleanup succeeds.
    private readonly HashSet<Entry> _changed = [];
    private Dictionary<Entry, HashSet<IPEndPoint>> _current = [];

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
        var hasUdp = _changed.Any(entry => entry.Protocol == DnatRule.Udp);
        foreach (var flow in hasUdp ? socket.ListFlows() : socket.ListUnansweredFlows(isTranslated: false, out _))
        {
            // An established connection stays with its pod, which may be finishing its requests.
            if (flow is { Protocol: DnatRule.Tcp, HasReply: true }) continue;
            var destination = flow.Destination;
            var entry = new Entry(destination.Address, flow.Protocol, destination.Port);
            var isLocal = local.Contains(destination.Address) || IPAddress.IsLoopback(destination.Address);
            var isKnown = _changed.Contains(entry) || _current.ContainsKey(entry);
            if (isLocal && !isKnown) entry = entry with { Address = null };

            // A flow that started before its rule existed was never translated, so it is stale too.
            var isStale = _changed.Contains(entry) && (_current.TryGetValue(entry, out var valid)
                ? !valid.Contains(flow.Backend) : !flow.Backend.Equals(destination));
            if (isStale) socket.DeleteFlow(flow);
        }
    }

    private static Dictionary<Entry, HashSet<IPEndPoint>> ByEntry(IEnumerable<DnatRule> forwards) => forwards
        .Where(forward => forward.Protocol != DnatRule.Sctp).DistinctBy(EntryOf)
        .ToDictionary(EntryOf, forward => forward.Targets.Concat(forward.Draining).ToHashSet());

    private static Entry EntryOf(DnatRule forward) => new(forward.Address, forward.Protocol, forward.Port);

    /// <param name="Address">Null for any local address.</param>
    private readonly record struct Entry(IPAddress? Address, byte Protocol, int Port);
}
