using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.Proxies;
using ControlPlane.Agent.Networking.Tunnel;
using ControlPlane.Api.Kinds.Nodes;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking.Firewall;

/// <summary>
/// Manages the agent's nftables table, which holds the NAT and filter rules for pod traffic and is replaced atomically.
/// Falls back to <see cref="UserspaceProxy"/> on kernels without nf_tables.
/// </summary>
/// <param name="data">The agent's data directory. Each agent on a host has its own table.</param>
internal sealed class NftablesRules(string data, TimeProvider time, ILogger logger) : IAsyncDisposable
{
    private const string ByAddress = "addresses", ByPort = "ports", HairpinSet = "themselves";
    private const string Rejecting = "no-endpoints", Masquerading = "as-node";
    private const string TablePrefix = "controlplane-";

    private static readonly IPNetwork Loopback = new(IPAddress.Parse("127.0.0.0"), 8);

    private readonly string _table = TableOf(data);
    private readonly string _proxyMarkerFile = ProxyMarkerOf(data);
    private readonly Lock _lock = new();
    private readonly StaleFlows _staleFlows = new(NetlinkSocket.ForRoutes);
    private readonly Dictionary<string, ImmutableArray<DnatRule>> _rulesByOwner = [];
    private IPNetwork? _written;
    private ImmutableArray<IPNetwork> _clusterPodCidrs = [IPNetwork.Parse(ClusterNetwork.Pods)];
    private ImmutableArray<IPNetwork> _unreachable = [];

    // The rules that this process last wrote. If null, the kernel's table may be stale or missing.
    private List<DnatRule>? _applied;

    // An index for IsForwarded, or null after a change of the rules.
    private HashSet<(IPAddress? Address, byte Protocol, int Port)>? _forwarded;
    private bool _canReject = true;
    private bool _isClosed;
    private bool _hasNftables;
    private UserspaceProxy? _proxies;
    private TunnelGuard? _guard;
    private UplinkGuard? _uplinks;
    private TableCanary? _canary;

    /// <summary>A description of the limitations of the userspace fallback, or null if nftables works.</summary>
    public string? Warning => _proxies is null ? null : ("This kernel has no nf_tables. Pods cannot reach addresses "
        + "outside the cluster. The agent proxies Service traffic in userspace, which is slower and pauses while "
        + $"it restarts. The tunnel accepts any sender, so firewall UDP port 4789. {_proxies.Error}").TrimEnd();

    /// <summary>The last written rules, including the targets that are avoided. Null before the first write.</summary>
    public IReadOnlyList<DnatRule>? Wanted { get; private set; }

    /// <summary>Returns the table name for an agent's data directory.</summary>
    public static string TableOf(string data) =>
        TablePrefix + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(data)))[..8];

    /// <summary>Returns the path of a file that exists while the agent uses the userspace fallback.</summary>
    public static string ProxyMarkerOf(string data) => Path.Combine(data, "relays-ports");

    public static bool IsTableOfAgent(string table) => table.StartsWith(TablePrefix, StringComparison.Ordinal);

    /// <summary>Sets the DNAT rules of one owner, such as a pod. Rewrites the table only if they changed.</summary>
    /// <param name="range">This node's pod CIDR.</param>
    /// <exception cref="NetlinkException">The update failed and the table is unchanged.</exception>
    public void Set(string owner, IPNetwork range, ImmutableArray<DnatRule> forwards)
    {
        lock (_lock)
        {
            var before = _rulesByOwner.GetValueOrDefault(owner, []);
            if (_isClosed || _applied is not null && _written == range && IsSame(before, forwards)) return;
            if (forwards.IsEmpty) _rulesByOwner.Remove(owner);
            else _rulesByOwner[owner] = forwards;
            _written = null;
            _forwarded = null;
            Write(range);
            _written = range;
        }
    }

    /// <summary>
    /// Registers rules that were installed before the agent restarted. The existing table stays until the first
    /// <see cref="Set"/>, so it keeps working while the API is unavailable.
    /// </summary>
    public void Adopt(string owner, IPNetwork range, ImmutableArray<DnatRule> forwards)
    {
        lock (_lock)
        {
            if (!forwards.IsEmpty) _rulesByOwner[owner] = forwards;
            _forwarded = null;
            _written ??= range;
            // Userspace proxies died with the previous agent, and a table written since then lacks this owner's rules.
            if (File.Exists(_proxyMarkerFile) || _applied is not null && !forwards.IsEmpty) Write(range);
        }
    }

    /// <summary>Sets the rules that protect the tunnel. Rewrites the table only if they changed.</summary>
    /// <param name="isAdopted">Leaves the existing table, as <see cref="Adopt"/> does.</param>
    /// <exception cref="NetlinkException">The update failed and the table is unchanged.</exception>
    public void SetGuard(IPNetwork range, TunnelGuard guard, bool isAdopted)
    {
        lock (_lock)
        {
            if (_isClosed || _applied is not null && _written == range && guard.IsSameAs(_guard)) return;
            _guard = guard;
            _written = null;
            if (!isAdopted || _applied is not null) Write(range);
            _written = range;
        }
    }

    /// <summary>Returns the addresses in one of the sets that the tunnel's guard fills.</summary>
    public List<IPAddress> ReadGuardSet(string set)
    {
        lock (_lock)
        {
            if (_guard is null || !_hasNftables) return [];
            using var socket = NetlinkSocket.ForNetfilter();
            return NftablesQueries.Keys(socket, _table, set).ConvertAll(key => new IPAddress(key));
        }
    }

    /// <summary>Rewrites the table if another tool has removed it, or if the uplinks' routes have changed.</summary>
    /// <returns>Whether it had been removed.</returns>
    /// <exception cref="NetlinkException">The update failed.</exception>
    public bool Repair()
    {
        lock (_lock)
        {
            if (_isClosed || _proxies is not null || _written is not { } range) return false;
            var canary = _canary ?? TableCanary.OfChain(_table, _guard is null ? "guard" : TunnelGuard.Chain);
            var isRemoved = !canary.IsIntact();
            var hasOtherRoutes = _uplinks?.IsSameAs(UplinkGuard.Read(_clusterPodCidrs)) == false;
            if (isRemoved || hasOtherRoutes) Write(range);
            return isRemoved;
        }
    }

    /// <summary>Sets the cluster's pod CIDRs. Traffic to them is not masqueraded.</summary>
    /// <exception cref="NetlinkException">The update failed.</exception>
    public void SetClusterPodCidrs(ImmutableArray<IPNetwork> ranges)
    {
        lock (_lock)
        {
            _clusterPodCidrs = ranges;
            if (!_isClosed && _applied is not null && _written is { } range) Write(range);
        }
    }

    /// <summary>Sets the pod CIDRs whose endpoints get no new connections, unless a port has no others.</summary>
    /// <exception cref="NetlinkException">The update failed. A repeated call tries again.</exception>
    public void SetUnreachable(ImmutableArray<IPNetwork> ranges)
    {
        lock (_lock)
        {
            var before = _unreachable;
            var isAffected = before.Union(ranges).Any(HasTargetIn);
            _unreachable = ranges;
            try
            {
                if (isAffected && !_isClosed && _written is { } range) Write(range);
            }
            catch (NetlinkException)
            {
                _unreachable = before;
                throw;
            }
        }
    }

    /// <summary>Returns whether a rule has a target in a range, even if that is being avoided.</summary>
    public bool HasTargetIn(IPNetwork range)
    {
        lock (_lock)
        {
            return _rulesByOwner.Values.SelectMany(own => own).SelectMany(rule => rule.Targets)
                .Any(target => range.Contains(target.Address));
        }
    }

    /// <summary>Returns whether a node port or a host port has the port of a load balancer's rule.</summary>
    public bool IsForwarded(DnatRule wanted)
    {
        lock (_lock)
        {
            _forwarded ??= [.. _rulesByOwner.Values.SelectMany(own => own).Where(rule => rule.PortUse is null)
                .Select(rule => (rule.Address, rule.Protocol, rule.Port))];
            return _forwarded.Contains((null, wanted.Protocol, wanted.Port))
                || _forwarded.Contains((wanted.Address, wanted.Protocol, wanted.Port));
        }
    }

    /// <summary>Removes an owner's rules.</summary>
    /// <exception cref="NetlinkException">The update failed.</exception>
    public void Remove(string owner)
    {
        lock (_lock)
        {
            if (!_rulesByOwner.Remove(owner)) return;
            _forwarded = null;
            if (!_isClosed && _written is { } range) Write(range);
        }
    }

    /// <summary>Removes all rules. Later updates are ignored.</summary>
    /// <exception cref="NetlinkException">The removal failed.</exception>
    public void Clear()
    {
        lock (_lock)
        {
            _isClosed = true;
            _proxies?.Clear();
            if (_written is null || _proxies is not null) return;
            using var socket = NetlinkSocket.ForNetfilter();
            NftablesBatch.Replacing(socket, _table).Commit();
        }
    }

    public ValueTask DisposeAsync() => _proxies?.DisposeAsync() ?? ValueTask.CompletedTask;

    private void Write(IPNetwork range)
    {
        // If two rules claim the same port, the first wins, as with bind(2).
        var wanted = _rulesByOwner.Values.SelectMany(own => own)
            .DistinctBy(forward => (forward.Address, forward.Protocol, forward.Port)).ToList();
        var forwards = wanted.ConvertAll(forward => forward.Avoiding(_unreachable));
        try
        {
            if (_proxies is null) WriteTableWithFallback(range, forwards);
        }
        catch (NetlinkException rejection) when (rejection.IsPermanent && !_hasNftables)
        {
            File.WriteAllBytes(_proxyMarkerFile, []);
            _proxies = new(time, logger);
        }

        // Only the first update touches the disk, so that the rules stay current if it hangs.
        if (_proxies is null && !_hasNftables)
        {
            KeepHalfClosedConnections();
            File.Delete(_proxyMarkerFile);
        }

        _hasNftables = _proxies is null;

        // Load balancers have sockets of their own.
        _proxies?.Set(forwards.FindAll(forward => forward.PortUse is null));
        _applied = forwards;
        Wanted = wanted;
        if (_hasNftables) _staleFlows.DeleteStale(forwards);
    }

    // After the kernel's default of 60 s, a response to a client that has shut down its sending side would no longer be
    // translated. kube-proxy sets the same value. The file exists once the first rules have loaded conntrack.
    private static void KeepHalfClosedConnections()
    {
        const string Path = "/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_close_wait";
        try
        {
            if (File.ReadAllText(Path).Trim() == "60") File.WriteAllText(Path, "3600");
        }
        catch (Exception readOnly) when (readOnly is IOException or UnauthorizedAccessException)
        {
            // An agent in a container can have a read-only /proc/sys. Services work without the setting.
        }
    }

    private void WriteTableWithFallback(IPNetwork range, List<DnatRule> forwards)
    {
        try
        {
            WriteTable(range, forwards);
        }
        catch (NetlinkException rejection) when (rejection.IsNotFound && _canReject)
        {
            // The kernel lacks the nft_reject module.
            _canReject = false;
            WriteTable(range, forwards);
        }
    }

    private bool IsRejecting(DnatRule forward) =>
        _canReject && forward is { Targets.IsEmpty: true, DropsPackets: false };

    private void WriteTable(IPNetwork range, List<DnatRule> forwards)
    {
        using var socket = NetlinkSocket.ForNetfilter();
        var batch = NftablesBatch.Replacing(socket, _table);
        batch.AddTable();
        AddDnatRules(batch, [.. forwards.Where(forward => !IsRejecting(forward))]);
        var uplinks = UplinkGuard.Read(_clusterPodCidrs);
        if (_canReject)
        {
            AddRejectRules(batch, [.. forwards.Where(IsRejecting)]);
            uplinks.AddRefusals(batch, range, _guard?.Ranges, _clusterPodCidrs, Rejecting);
        }

        uplinks.AddDrops(batch, range, _guard?.Ranges, _clusterPodCidrs);
        NeighborGuard.AddTo(batch, range, _clusterPodCidrs, forwards, uplinks);
        AddHostGuard(batch, range);
        AddMasqueradingChain(batch);
        AddMasquerading(batch, range);
        _guard?.AddTo(batch, range, _clusterPodCidrs);
        var canary = batch.AddCanary();
        batch.Commit();
        _canary = canary;
        _uplinks = uplinks;
    }

    // NFS and other services trust a node's ports below 1024, which any process in a pod can bind. The host keeps
    // such ports, because it may mount an export through a Service.
    private static void AddMasqueradingChain(NftablesBatch batch)
    {
        batch.AddChain(Masquerading);
        batch.AddRule(Masquerading, rule =>
        {
            rule.RequireLocalAddress(isSource: true);
            rule.Masquerade();
        });
        foreach (var protocol in (ReadOnlySpan<byte>)[DnatRule.Tcp, DnatRule.Udp, DnatRule.Sctp])
        {
            batch.AddRule(Masquerading, rule =>
            {
                rule.RequireProtocol(protocol);
                rule.MasqueradeUnprivileged();
            });
        }

        batch.AddRule(Masquerading, rule => rule.Masquerade());
    }

    private void AddMasquerading(NftablesBatch batch, IPNetwork range)
    {
        // Masquerade hairpin traffic. A pod that reaches itself through a Service would otherwise reply to itself
        // directly.
        const int srcNatPriority = 100;
        const int pair =
            NftablesExpressions.AddressType << NftablesExpressions.TypeBits | NftablesExpressions.AddressType;
        var pairs = AddressesOf(range).Select(address => (byte[])[.. address, .. address]);
        batch.AddSet(HairpinSet, pair, 8, [.. pairs]);
        batch.AddChain("senders", "nat", NetfilterHook.Postrouting, srcNatPriority);
        batch.AddRule("senders", rule =>
        {
            rule.RequirePair(HairpinSet);
            rule.Jump(Masquerading);
        });

        // Replies must return through this node, which did the DNAT. Replies from local pods do so anyway, so those
        // pods see the client's address.
        batch.AddRule("senders", rule =>
        {
            rule.RequireDnat();
            foreach (var pods in _clusterPodCidrs) rule.RequireSource(pods, isIn: false);
            rule.RequireDestination(range, isIn: false);
            rule.Jump(Masquerading);
        });

        // With a loopback source address, the pod would reply to its own loopback.
        batch.AddRule("senders", rule =>
        {
            rule.RequireDnat();
            rule.RequireSource(Loopback);
            rule.Jump(Masquerading);
        });

        // Hosts outside the cluster have no route to pods.
        batch.AddRule("senders", rule =>
        {
            rule.RequireSource(range);
            foreach (var pods in _clusterPodCidrs) rule.RequireDestination(pods, isIn: false);
            rule.Jump(Masquerading);
        });
    }

    private void AddHostGuard(NftablesBatch batch, IPNetwork range)
    {
        // Pods must not reach sockets that listen only on the host's loopback.
        const int rawPriority = -300;
        batch.AddChain("guard", "filter", NetfilterHook.Prerouting, rawPriority);
        batch.AddRule("guard", rule =>
        {
            rule.RequireDestination(Loopback);
            rule.RequireNotFromLoopback();
            rule.Drop();
        });

        // VRRP has no authentication. Masquerading would give a pod the node's address, and a raw socket can claim any.
        DropVrrpIf(rule => rule.RequireSource(range));
        foreach (var prefix in TunnelGuard.PodLinks)
        {
            DropVrrpIf(rule =>
            {
                rule.RequireInputPrefix(prefix);
                rule.RequireNoReversePath();
            });
        }

        void DropVrrpIf(Action<NetlinkMessage> require) => batch.AddRule("guard", rule =>
        {
            const byte vrrp = 112;
            rule.RequireProtocol(vrrp);
            foreach (var pods in _clusterPodCidrs) rule.RequireDestination(pods, isIn: false);
            require(rule);
            rule.Drop();
        });
    }

    private static void AddDnatRules(NftablesBatch batch, IReadOnlyList<DnatRule> forwards)
    {
        static string ChainOf(DnatRule forward) => string.Create(CultureInfo.InvariantCulture,
            $"to-{forward.Address?.ToString() ?? "machine"}-{forward.Protocol}-{forward.Port}");
        foreach (var forward in forwards)
        {
            var name = ChainOf(forward);
            batch.AddChain(name);
            if (!forward.Sources.IsEmpty) name = AddSourceFilter(batch, name, forward.Sources);
            if (forward is { IsSticky: true, Targets.Length: > 1 }) AddStickyTargets(batch, name, forward);
            else AddTargets(batch, name, forward.Targets);
        }

        AddMaps(batch, "", forwards, ChainOf);
        const int dstNatPriority = -100;
        foreach (var (chain, hook) in (ReadOnlySpan<(string, NetfilterHook)>)
            [("arriving", NetfilterHook.Prerouting), ("own", NetfilterHook.OwnPacket)])
        {
            batch.AddChain(chain, "nat", hook, dstNatPriority);
            batch.AddRule(chain, rule => rule.DispatchByDestination(ByAddress));
            batch.AddRule(chain, rule => rule.DispatchByPort(ByPort));
        }
    }

    /// <returns>The chain that the allowed clients reach.</returns>
    private static string AddSourceFilter(NftablesBatch batch, string chain, ImmutableArray<IPNetwork> sources)
    {
        var allowed = $"{chain}-allowed";
        batch.AddChain(allowed);
        foreach (var source in sources)
        {
            batch.AddRule(chain, rule =>
            {
                rule.RequireSource(source);
                rule.Jump(allowed);
            });
        }

        batch.AddRule(chain, rule => rule.Drop());
        return allowed;
    }

    // Use filter chains, since kernels before 5.11 cannot reject in prerouting.
    private static void AddRejectRules(NftablesBatch batch, IReadOnlyList<DnatRule> forwards)
    {
        batch.AddChain(Rejecting);
        batch.AddRule(Rejecting, rule => rule.ResetTcp());
        batch.AddRule(Rejecting, rule => rule.Reject());
        if (forwards.Count == 0) return;
        AddMaps(batch, $"{Rejecting}-", forwards, _ => Rejecting);
        const int beforeFirewalls = -10;
        foreach (var hook in (ReadOnlySpan<NetfilterHook>)[NetfilterHook.Input,
            NetfilterHook.Forward, NetfilterHook.OwnPacket])
        {
            var chain = $"{Rejecting}-{hook.ToString().ToLowerInvariant()}";
            batch.AddChain(chain, "filter", hook, beforeFirewalls);
            batch.AddRule(chain, rule =>
            {
                rule.RequireNewConnection();
                if (hook == NetfilterHook.Input) rule.DispatchByPort($"{Rejecting}-{ByPort}");
                else rule.DispatchByDestination($"{Rejecting}-{ByAddress}");
            });
        }
    }

    /// <summary>Adds the two verdict maps: by address, protocol and port, and by protocol and port alone.</summary>
    private static void AddMaps(
        NftablesBatch batch, string prefix, IReadOnlyList<DnatRule> forwards, Func<DnatRule, string> chainOf)
    {
        var elements = forwards.ToLookup(forward => forward.Address is not null, forward => (
            NftablesExpressions.KeyOf(forward.Address?.GetAddressBytes() ?? [], forward.Protocol, forward.Port),
            chainOf(forward)));
        batch.AddMap(prefix + ByAddress, NftablesExpressions.DestinationType, 12, [.. elements[true]]);
        batch.AddMap(prefix + ByPort, NftablesExpressions.ProtocolPortType, 8, [.. elements[false]]);
    }

    /// <summary>
    /// Adds one rule per target. Each matches 1/n of the remaining connections, which spreads them evenly.
    /// </summary>
    private static void AddTargets(NftablesBatch batch, string chain, ImmutableArray<IPEndPoint> targets)
    {
        if (targets.IsEmpty) batch.AddRule(chain, rule => rule.Drop());
        for (var i = 0; i < targets.Length; i++)
        {
            var target = targets[i];
            var left = targets.Length - i;
            batch.AddRule(chain, rule =>
            {
                if (left > 1) rule.RequireOneIn(left);
                rule.Dnat(target);
            });
        }
    }

    private static void AddStickyTargets(NftablesBatch batch, string chain, DnatRule forward)
    {
        foreach (var client in Enumerable.Range(0, byte.MaxValue + 1).Select(number => (byte)number))
        {
            batch.AddRule(chain, rule =>
            {
                rule.RequireSourceEnding(client);
                rule.Dnat(forward.TargetFor(client));
            });
        }
    }

    private static IEnumerable<byte[]> AddressesOf(IPNetwork range)
    {
        // The servers never allocate larger ranges. Pods beyond this limit get no hairpin NAT.
        const int countMax = 1 << 12;
        var first = BinaryPrimitives.ReadUInt32BigEndian(range.BaseAddress.GetAddressBytes());
        for (var i = 0; i < Math.Min(countMax, 1L << 32 - range.PrefixLength); i++)
        {
            var bytes = new byte[sizeof(uint)];
            BinaryPrimitives.WriteUInt32BigEndian(bytes, first + (uint)i);
            yield return bytes;
        }
    }

    private static bool IsSame(ImmutableArray<DnatRule> left, ImmutableArray<DnatRule> right) =>
        left.Length == right.Length && left.Zip(right).All(pair =>
            pair.First with { Targets = default, Draining = default, Sources = default }
                == pair.Second with { Targets = default, Draining = default, Sources = default }
                && pair.First.Sources.SequenceEqual(pair.Second.Sources)
                && pair.First.Targets.SequenceEqual(pair.Second.Targets)
                && pair.First.Draining.SequenceEqual(pair.Second.Draining));
}
