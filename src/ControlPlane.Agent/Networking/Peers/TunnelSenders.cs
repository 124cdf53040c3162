using System.Net;
using System.Security.Cryptography;
using ControlPlane.Agent.Networking.Firewall;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Agent.Networking.Tunnel;

namespace ControlPlane.Agent.Networking.Peers;

/// <summary>
/// Decides who may send to the tunnel. An agent does not always pin its source address, and NAT changes it, so
/// a node can have an alias: the address from which it returns a ping's random payload (ADR 205). Thread-safe.
/// </summary>
internal sealed class TunnelSenders(IPAddress nodeAddress, NftablesRules rules, NetworkCache cache, TimeProvider time)
{
    private const int ReportedMax = 16, ParallelPingsMax = 32;

    private static readonly TimeSpan ReportPeriod = TimeSpan.FromMinutes(10);

    // Bounds the pings and table updates that a stranger can cause.
    private static readonly TimeSpan SearchInterval = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan ProofInterval = TimeSpan.FromMilliseconds(20);

    private readonly Lock _lock = new();
    private readonly Dictionary<IPAddress, IPAddress> _aliases = cache.TunnelAliases;
    private readonly Dictionary<IPAddress, TimeSpan> _droppedAt = [];
    private Dictionary<IPNetwork, IPAddress> _peers = [];
    private IPNetwork _own;
    private bool _isEncrypted;
    private byte[]? _challenge;
    private TimeSpan _nextSearch;

    /// <summary>Some senders that were rejected in the last minutes, and are still not known as nodes.</summary>
    public List<string> Dropped
    {
        get
        {
            lock (_lock) return [.. _droppedAt.Keys.Except(Allowed).Select(sender => $"{sender}")];
        }
    }

    private IEnumerable<IPAddress> Allowed => _peers.Values.Concat(_aliases.Values);

    /// <summary>Updates the guard. Call it before the tunnel gets the same peers.</summary>
    /// <param name="isAdopted">Whether the kernel already has a guard from these peers.</param>
    /// <exception cref="NetlinkException">The update failed.</exception>
    public void Set(IPNetwork own, Dictionary<IPNetwork, IPAddress> peers, bool isEncrypted, bool isAdopted)
    {
        lock (_lock)
        {
            _own = own;
            _isEncrypted = isEncrypted;
            _peers = peers;
            var gone = _aliases.Keys.Except(peers.Values).ToList();
            gone.ForEach(node => _aliases.Remove(node));
            if (gone.Count > 0) cache.TunnelAliases = _aliases;
            Apply(isAdopted);
        }
    }

    /// <summary>Reads the rejected senders, and finds out whether they are nodes. Calls must not overlap.</summary>
    public async Task CheckAsync(CancellationToken cancellationToken)
    {
        if (!RecordDropped() || time.GetUptime() < _nextSearch) return;
        foreach (var some in _peers.Chunk(ParallelPingsMax))
        {
            var replies = await Task.WhenAll(
                some.Select(peer => TunnelProbe.PingAsync(peer.Key.BaseAddress, [], cancellationToken)));
            foreach (var (range, node) in some.Where((_, index) => !replies[index]))
            {
                await ChallengeAsync(range, node, cancellationToken);
            }
        }

        _nextSearch = time.GetUptime() + SearchInterval;
    }

    private bool RecordDropped()
    {
        var senders = rules.ReadGuardSet(TunnelGuard.DroppedSet);
        var now = time.GetUptime();
        lock (_lock)
        {
            foreach (var (sender, at) in _droppedAt)
            {
                if (now - at > ReportPeriod) _droppedAt.Remove(sender);
            }

            foreach (var sender in senders)
            {
                if (_droppedAt.Count < ReportedMax || _droppedAt.ContainsKey(sender)) _droppedAt[sender] = now;
            }
        }

        return senders.Count > 0;
    }

    private async Task ChallengeAsync(IPNetwork range, IPAddress node, CancellationToken cancellationToken)
    {
        var challenge = RandomNumberGenerator.GetBytes(TunnelGuard.ChallengeBytes);
        lock (_lock)
        {
            // Replacing the table empties the set of proven senders.
            _challenge = challenge;
            Apply(isAdopted: false);
        }

        // The guard drops the reply. Do not wait for the timeout, since any update of the table erases the proof.
        var ping = TunnelProbe.PingAsync(range.BaseAddress, challenge, cancellationToken);
        while (!TryLearnAlias(node) && !ping.IsCompleted) await Task.Delay(ProofInterval, time, cancellationToken);
    }

    private bool TryLearnAlias(IPAddress node)
    {
        lock (_lock)
        {
            var proven = rules.ReadGuardSet(TunnelGuard.ProvenSet);
            if (proven is not [var alias] || !_peers.ContainsValue(node)) return false;
            _aliases[node] = alias;
            cache.TunnelAliases = _aliases;
            Apply(isAdopted: false);
            return true;
        }
    }

    private void Apply(bool isAdopted)
    {
        // The route to a deleted node outlasts this call.
        var ranges = _peers.Keys.Concat(NodeTunnel.RoutedRanges()).ToHashSet();
        var guard = new TunnelGuard(NodeTunnel.OnLink(nodeAddress), Allowed.ToHashSet(), ranges, _challenge);
        rules.SetGuard(_own, guard with { IsEncrypted = _isEncrypted }, isAdopted);
    }
}
