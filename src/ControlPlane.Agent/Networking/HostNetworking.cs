using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Networking.Dns;
using ControlPlane.Agent.Networking.Firewall;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.Peers;
using ControlPlane.Agent.Networking.Policies;
using ControlPlane.Agent.Networking.Services;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Agent.Networking.Tunnel;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking;

/// <summary>
/// Sets up pod networking on this host, as far as the host supports it. Missing features are reported as pod events.
/// </summary>
/// <param name="data">
/// The agent's data directory. The node's pod CIDR is saved there, so that pods can start while the API is unavailable.
/// </param>
/// <param name="nodeAddress">The address at which other nodes reach this one.</param>
/// <param name="name">The node name.</param>
internal sealed class HostNetworking(
    string data, IPAddress nodeAddress, string name, IPodEventRecorder journal, TimeProvider time, ILogger logger)
    : IAgentComponent, IAsyncDisposable
{
    private const string Forwarding = "/proc/sys/net/ipv4/ip_forward";

    private readonly PodNetworks _networks = new();
    private readonly NftablesRules _rules = new(Path.GetFullPath(data), time, logger);
    private readonly PodLinks _links = new();
    private readonly ConcurrentDictionary<string, PodNetwork> _byPodUid = new();
    private readonly HostFirewall _firewall = new();
    private readonly NodeTunnel _tunnel = new(nodeAddress, new WireGuardLink(new NetworkCache(data).WireGuardKeyPath));
    private readonly ClusterResolver _resolver = new(ClusterResolver.HostServers, time);
    private readonly Lock _starting = new();
    private readonly NetworkCache _cache = new(data);
    private volatile ClusterRanges _cluster = new NetworkCache(data).Ranges;
    private ImmutableArray<DnatRule> _loadBalancers = [.. new NetworkCache(data).LoadBalancers];
    private volatile bool _confinesNodePorts = new NetworkCache(data).ConfinesNodePorts;
    private IPAddress? _floatingAddress;
    private DnatRule? _floatingApi;
    private bool _isRestored;
    private bool _hasTunnel;
    private bool _needsForwarding;
    private DnsServer? _dnsServer;

    /// <summary>Returns whether this node serves the cluster's DNS, and has no record for a name in it.</summary>
    public bool LacksName(string name) => _dnsServer is not null && !_resolver.Resolves(name);
    private string? _warning;
    private readonly string _rangeFile = Path.Combine(data, "pod-range");
    private IPNetwork? _range = SavedPodCidr(data);

    private readonly TaskCompletionSource _used = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _routed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public string NodeName => name;

    public IPAddress NodeAddress { get; } = nodeAddress;

    /// <inheritdoc cref="AgentOptions.PublishesOnLoopback"/>
    public bool PublishesOnLoopback { get; init; }

    public NodeBudgets Budgets { get; } = new(new NetworkCache(data));

    /// <inheritdoc cref="WireGuardLink.PublicKey"/>
    public string? PublicKey => _tunnel.PublicKey;

    public NetworkCache Cache => _cache;

    public PolicyEnforcer Policies => LazyInitializer.EnsureInitialized(
        ref field, () => new(Path.GetFullPath(data), name, Budgets, () => SavedPodCidr(data), time));

    public TunnelSenders Senders =>
        LazyInitializer.EnsureInitialized(ref field, () => new(NodeAddress, _rules, _cache, time));

    /// <summary>Each restores what another tool has removed, and returns whether it had to. Guards go first.</summary>
    public IReadOnlyList<(string Subject, Func<bool> Repair)> Repairs =>
    [
        ("the NetworkPolicy rules", Policies.Repair),
        ("the rules for Services, DNS and the tunnel", _rules.Repair),
        ("the tunnel and its routes", RepairTunnel),
        ("the links and routes of pods",
            () => _range is { } range && _links.Repair(range, _tunnel.PodMtu, _rules.Warning is null)),
        ("net.ipv4.ip_forward", () => _needsForwarding && EnableIpForwarding()),
    ];

    private HostPortRules HostPorts => LazyInitializer.EnsureInitialized(ref field, () => new(Budgets, _cache));

    /// <summary>Completes when this host first needs routes to the pods of other nodes.</summary>
    public Task WhenRouted => Task.WhenAny(_used.Task, _routed.Task);

    public bool HasCachedLoadBalancers => _cache.LoadBalancers.Count > 0;

    /// <summary>Completes when the first pod uses cluster networking.</summary>
    public Task WhenUsed => _used.Task;

    /// <summary>The node's pod CIDR, or null if none is assigned.</summary>
    public IPNetwork? PodCidr => _range;

    public ClusterRanges Cluster => _cluster;

    /// <summary>A description of the networking features that this host lacks, or null if none are known.</summary>
    public string? Warning => Join(PodWarning, Policies.BudgetWarning);

    // Omits the budgets of policies, which concern only their own namespaces.
    private string? PodWarning =>
        Join(_warning ?? _rules.Warning, _firewall.Warning, Policies.Warning, _tunnel.Warning);

    /// <summary>Adopts the tunnel of an earlier agent, which needs its guard even if no pod is left.</summary>
    public void Start()
    {
        ApplyClusterPods();
        if (!NodeTunnel.Exists || _cache.Nodes is not { } nodes || _networks.UnsupportedReason is not null) return;

        // If this node is alone, as in `dev`, a link with routes is that of another cluster's agent.
        _hasTunnel = nodes.Count > 1 || NodeTunnel.RoutedRanges().Count == 0;
        RequireRoutes();
        try
        {
            ApplyNodes(nodes, isAdopted: true);
        }
        catch (IOException)
        {
            // The same failure occurs with live data and is logged then.
        }
    }

    public async Task<TunnelReport> ProbeAsync(CancellationToken cancellationToken) =>
        await TunnelProbe.RunAsync(_tunnel, cancellationToken) with { DroppedSenders = Senders.Dropped };

    public PeerMonitor NewPeerMonitor()
    {
        var orphans = new OrphanedConnections(() => _rules.Wanted, _tunnel.PeerOf,
            address => _byPodUid.Values.FirstOrDefault(network => network.Address.Equals(address)), time, logger);
        return new PeerMonitor(new TunnelTraffic(_tunnel, _rules, time), orphans, time, logger);
    }

    /// <summary>Returns the pod CIDR that is saved in an agent's data directory, or null.</summary>
    public static IPNetwork? SavedPodCidr(string data) =>
        Path.Combine(data, "pod-range") is var file && File.Exists(file) ? Parse(File.ReadAllText(file)) : null;

    /// <summary>Restores the allow rules if the host firewall was enabled or reloaded since the last check.</summary>
    public void SyncFirewall() => _firewall.Open(recheck: true);

    /// <summary>Updates the DNS records and DNAT rules for Services.</summary>
    /// <param name="confinesNodePorts">See <see cref="NetworkCache.ConfinesNodePorts"/>.</param>
    /// <returns>The Services that exceed a budget.</returns>
    /// <exception cref="NetlinkException">The update failed and the rules are unchanged.</exception>
    public List<NetworkWarning<Service>> SetServices(IReadOnlyList<Service> services,
        IReadOnlyList<EndpointSlice> slices, bool confinesNodePorts, Action<Service, Exception> onFailure)
    {
        if (confinesNodePorts != _confinesNodePorts) _cache.ConfinesNodePorts = _confinesNodePorts = confinesNodePorts;
        var table = TableOf(services, slices, onFailure);

        // Rules before DNS: a connection opened before its rule exists never reaches the Service.
        if (_range is { } range) _rules.Set("services", range, table.Rules);
        _resolver.Set(table.Zone);
        _cache.Save(services, slices);
        return table.Warnings;
    }

    /// <summary>Sets up the routes to other nodes' pods for a proxy, even if no local pod needs them.</summary>
    public void RequireRoutes()
    {
        if (_networks.UnsupportedReason is null) _routed.TrySetResult();
    }

    /// <inheritdoc cref="NftablesRules.IsForwarded"/>
    public bool IsForwarded(DnatRule wanted) => _rules.IsForwarded(wanted);

    /// <summary>Updates the DNAT rules of load balancers. They apply once a pod uses cluster networking.</summary>
    /// <exception cref="NetlinkException">The update failed.</exception>
    public void SetLoadBalancers(ImmutableArray<DnatRule> rules)
    {
        if (!rules.IsEmpty) RequireRoutes();
        lock (_starting)
        {
            _cache.Save(rules);
            _loadBalancers = rules;
            if (_isRestored && _range is { } range) ApplyLoadBalancers(range);
        }
    }

    /// <summary>Serves the load balancers, and the API if it has a rule, on the floating address too.</summary>
    /// <param name="address">Null unless this node may hold one.</param>
    /// <exception cref="IOException">The update failed.</exception>
    public void SetFloatingAddress(IPAddress? address, DnatRule? api)
    {
        lock (_starting)
        {
            if (_range is not { } range || (address ?? _floatingAddress) is null) return;
            Restore(range);
            _floatingAddress = address;
            _floatingApi = api;
            EnableIpForwarding();
            ApplyLoadBalancers(range);
        }

        _used.TrySetResult();
    }

    /// <summary>Updates the routes to pods on other nodes.</summary>
    /// <param name="isEncrypted">The cluster's setting, or null to keep the last known.</param>
    /// <exception cref="IOException">The update failed.</exception>
    public void SetNodes(IReadOnlyList<Node> nodes, bool? isEncrypted)
    {
        try
        {
            ApplyNodes(nodes, isAdopted: false, isEncrypted);
        }
        finally
        {
            // After the key's file, without which a restarted agent would reach these nodes in plain text.
            _cache.Save(nodes);
        }
    }

    /// <summary>Applies the cluster's address ranges, as read from the API.</summary>
    /// <exception cref="NetlinkException">The update failed.</exception>
    public void SetCluster(ClusterRanges cluster)
    {
        lock (_starting)
        {
            if (cluster == _cluster) return;
            _cache.Save(cluster);
            _cluster = cluster;
            ApplyClusterPods();
        }
    }

    /// <summary>Records the pod CIDR from this host's Node object.</summary>
    public void OnNodeChanged(Node node)
    {
        if (Parse(node.Spec.PodCIDR) is not { } range || range == _range) return;
        File.WriteAllText(_rangeFile, range.ToString());
        _range = range;
    }

    /// <summary>Returns a pod's network, creating it if necessary.</summary>
    /// <param name="container">The container being started, for events.</param>
    /// <param name="directory">The pod's network directory.</param>
    /// <param name="isFirst">
    /// Whether this is the pod's first start, in which case missing features are reported as events.
    /// </param>
    /// <returns>Null if the pod uses the host's network, by request or as a fallback.</returns>
    /// <exception cref="IOException">No address is free, or the setup failed.</exception>
    /// <exception cref="PodSandboxException">The node has no pod CIDR, or a host port is in use.</exception>
    public PodNetwork? SetUpPod(Pod pod, int container, string directory, bool isFirst)
    {
        if (pod.Spec.HostNetwork == true) return null;
        if (_networks.UnsupportedReason is null && _range is { } range)
        {
            var network = PodNetworks.Find(directory) ?? _networks.Create(directory, range, _tunnel.PodMtu());
            _links.Add(network);
            return Connect(pod, container, network, PodNetworks.LinkOf(directory), isFirst);
        }

        if (_networks.UnsupportedReason is null)
        {
            throw new PodSandboxException($"this node has no spec.podCIDR; {ClusterRanges.ExhaustedRemedy}");
        }

        Policies.RequireUnselected(pod,
            "it gives pods no network of their own. Run it as root on the host, as with `sudo controlplane dev`");
        _warning = "Pods share the host's network, so their ports can conflict. "
            + $"The agent cannot create network namespaces: {_networks.UnsupportedReason}.";
        if (isFirst) journal.RecordEvent(pod, container, "Warning", "NetworkMissing", _warning);
        return null;
    }

    /// <summary>Sets up policies, Services, DNS and host ports for a pod in <see cref="PodCidr"/>.</summary>
    /// <param name="link">The host interface that leads to the pod.</param>
    /// <param name="isFirst">See <see cref="SetUpPod"/>.</param>
    /// <exception cref="PodSandboxException">A host port is in use.</exception>
    public PodNetwork Connect(Pod pod, int container, PodNetwork network, string link, bool isFirst)
    {
        RequireFreeHostPorts(pod, network.Address);
        var range = _range!.Value;
        PodNetworks.DisableIpv6(network.Address);
        _byPodUid[pod.Metadata.Uid] = network;
        Policies.AddPod(pod, network.Address, isAdopted: false);
        var hostPorts = HostPorts.Add(pod, network.Address, isAdopted: false, out var shortage);
        if (isFirst && shortage is not null)
        {
            journal.RecordEvent(pod, container, "Warning", NetworkWarnings.BudgetExceeded,
                $"The pod {shortage}, so none is open. Remove host ports, and recreate the pod.");
        }

        var rejection = TryAddRules(pod, hostPorts, link, range);
        _firewall.Open(recheck: false);
        _warning = rejection is null ? null
            : $"Pods cannot reach other hosts, and Services and hostPorts do not work: {rejection}";
        if (isFirst && PodWarning is { } gap) journal.RecordEvent(pod, container, "Warning", "NetworkMissing", gap);
        _used.TrySetResult();
        return rejection is null ? network with { NameServer = range.BaseAddress } : network;
    }

    /// <summary>
    /// Returns the address of the cluster DNS server for a pod, or null if it uses the host's resolvers.
    /// </summary>
    /// <param name="network">The pod's own network, or null.</param>
    /// <exception cref="IOException">
    /// The rules for a host-network pod that uses cluster DNS could not be added.
    /// </exception>
    public IPAddress? NameServerFor(Pod pod, PodNetwork? network)
    {
        if (!UsesClusterDnsOnHost(pod) || _range is not { } range) return network?.NameServer;
        Restore(range);
        EnableIpForwarding();
        _rules.Set("names", range, EnsureDnsServer(range));
        _used.TrySetResult();
        return range.BaseAddress;
    }

    /// <summary>Returns whether a pod gets, or had, its own network namespace.</summary>
    public bool HasOwnNetwork(Pod pod) => pod.Spec.HostNetwork != true && _range is not null
        && _networks.UnsupportedReason is null;

    /// <summary>
    /// Adjusts the host information for a pod's network. An API server on the host's loopback is exposed at the first
    /// Service address, as in other clusters.
    /// </summary>
    public HostInfo AsSeenFrom(PodNetwork network, HostInfo node)
    {
        node = node with { PodAddress = network.Address.ToString() };
        if (_range is not { } range || node.ApiPort is not { } port
            || ApiAddresses.Address(node.ApiHost) is not { } host || !IPAddress.IsLoopback(host)) return node;
        const int httpsPort = 443;
        var address = ApiAddresses.Address(_cluster.ApiAddress)!;
        try
        {
            _rules.Set("api", range,
                [new(address, DnatRule.Tcp, httpsPort, [new(host, port)]) { IsClusterIp = true }]);
            return node with { ApiHost = address.ToString(), ApiPort = httpsPort };
        }
        catch (NetlinkException)
        {
            // The missing rules have already been reported in an event.
            return node;
        }
    }

    /// <summary>Adopts a running pod's network and existing rules after an agent restart.</summary>
    /// <param name="network">Null if the pod's containers use the host's network.</param>
    public void AdoptPod(Pod pod, PodNetwork? network)
    {
        if (_range is not { } range || network is null && !UsesClusterDnsOnHost(pod)) return;
        Restore(range);
        if (network is not null)
        {
            Policies.AddPod(pod, network.Address, isAdopted: true);
            _links.Add(network);
            PodNetworks.DisableIpv6(network.Address);
            _byPodUid[pod.Metadata.Uid] = network;
        }

        _needsForwarding = true;
        _rules.Adopt("names", range, EnsureDnsServer(range));
        _rules.Adopt(pod.Metadata.Uid, range,
            network is null ? [] : HostPorts.Add(pod, network.Address, isAdopted: true, out _));
        _used.TrySetResult();
    }

    /// <summary>Tears down the network of a terminated pod and releases its address.</summary>
    public void TearDownPod(Pod pod, string directory)
    {
        _byPodUid.TryRemove(pod.Metadata.Uid, out _);
        _links.Remove(directory);
        PodNetworks.Remove(directory);
        Policies.RemovePod(pod);
        HostPorts.Remove(pod);
        _rules.Remove(pod.Metadata.Uid);
    }

    /// <summary>Removes the rules and the tunnel. Call when no pod needs them.</summary>
    public void Clear()
    {
        Policies.Clear();
        _tunnel.Clear();
        _rules.Clear();
        _firewall.Close();
    }

    public async ValueTask DisposeAsync()
    {
        await _rules.DisposeAsync();
        if (_dnsServer is not null) await _dnsServer.DisposeAsync();
    }

    /// <summary>
    /// Loads the cached state, so that pods have DNS, Services and routes before any server responds. Runs only once,
    /// before <see cref="WhenUsed"/> completes and thus before any live data arrives.
    /// </summary>
    private void Restore(IPNetwork range)
    {
        lock (_starting)
        {
            if (_isRestored) return;
            _isRestored = true;
            ApplyClusterPods();
            try
            {
                if (_cache is { Services: { } services, Slices: { } slices })
                {
                    // Ignore invalid Services here. They are logged once the API is available.
                    var table = TableOf(services, slices, (_, _) => { });
                    _resolver.Set(table.Zone);
                    _rules.Adopt("services", range, table.Rules);
                }

                _rules.Adopt("load-balancers", range, _loadBalancers);
                if (!_hasTunnel && _cache.Nodes is { } nodes) ApplyNodes(nodes, isAdopted: false);
            }
            catch (IOException)
            {
                // The same failure occurs with live data and is logged then.
            }
        }
    }

    // Its own namespace may take the port, as a chart does whose DaemonSet has both a hostPort and a LoadBalancer.
    private void RequireFreeHostPorts(Pod pod, IPAddress address)
    {
        foreach (var wanted in DnatRule.ForHostPorts(pod, address))
        {
            var isServed = _loadBalancers.Any(rule => (rule.Protocol, rule.Port) == (wanted.Protocol, wanted.Port)
                && (wanted.Address is null || wanted.Address.Equals(rule.Address)));
            if (!isServed || LoadBalancerPorts.IsOwnedBy(pod.Metadata.Namespace, wanted, _cache)) continue;
            throw new PodSandboxException(
                $"hostPort {wanted.Port} is in use by a LoadBalancer in another namespace; choose another port");
        }
    }

    private ServiceTable TableOf(IReadOnlyList<Service> services, IReadOnlyList<EndpointSlice> slices,
        Action<Service, Exception> onFailure)
    {
        var confinedTo = _confinesNodePorts ? NodeAddress : null;
        var table = ServiceTable.Of(services, slices, name, Budgets, onFailure, confinedTo);
        return PublishesOnLoopback ? table with { Rules = PublishedAddresses.OnLoopback(table.Rules) } : table;
    }

    private void ApplyLoadBalancers(IPNetwork range)
    {
        var rules = _loadBalancers.ToBuilder();
        if (_floatingApi is not null) rules.Add(_floatingApi);
        if (_floatingAddress is { } ip) rules.AddRange(PublishedAddresses.OnFloating(_loadBalancers, ip));
        _rules.Set("load-balancers", range, rules.ToImmutable());
    }

    private void ApplyNodes(IReadOnlyList<Node> nodes, bool isAdopted, bool? isEncrypted = null)
    {
        lock (_starting)
        {
            _tunnel.SetEncryption(isEncrypted ?? _tunnel.IsEncrypted, nodes);
            if (_range is not { } range) return;
            var peers = NodeTunnel.PeersOf(nodes, NodeAddress, range, _cluster);

            // A single-node cluster gets no tunnel.
            if (peers.Count == 0 && !_hasTunnel) return;
            _hasTunnel = true;
            _tunnel.RemovePlainLink();
            Senders.Set(range, peers, _tunnel.IsEncrypted, isAdopted);
            _tunnel.Set(range, peers);
        }
    }

    // Not during a change of the encryption, when the link would precede its guard.
    private bool RepairTunnel()
    {
        lock (_starting) return _tunnel.Repair();
    }

    private void ApplyClusterPods()
    {
        _resolver.Ranges = _cluster;
        var pods = ImmutableArray.CreateRange(_cluster.Pods, range => ApiAddresses.Range(range.ToString())!.Value);
        _firewall.ClusterPodCidrs = pods;
        _rules.SetClusterPodCidrs(pods);
    }

    /// <summary>Starts the DNS server if it is not running.</summary>
    /// <returns>The DNAT rules that expose it at the pod CIDR's first address, which no pod gets.</returns>
    private ImmutableArray<DnatRule> EnsureDnsServer(IPNetwork range)
    {
        lock (_starting)
        {
            if (_dnsServer is null)
            {
                // Reuse the previous ports, so that the existing rules keep working while the API is unavailable.
                var file = Path.Combine(data, "name-ports");
                var last = File.Exists(file) ? File.ReadAllLines(file) : [];
                int PortAt(int line) => ushort.TryParse(last.ElementAtOrDefault(line), out var port) ? port : 0;
                _dnsServer = new(_resolver, PortAt(0), PortAt(1), time, logger);

                // Only if they have changed, because the disk may be full.
                string[] ports = [$"{_dnsServer.Udp.Port}", $"{_dnsServer.Tcp.Port}"];
                if (!ports.SequenceEqual(last)) File.WriteAllLines(file, ports);
            }

            return
            [
                new(range.BaseAddress, DnatRule.Udp, ClusterResolver.Port, [_dnsServer.Udp]),
                new(range.BaseAddress, DnatRule.Tcp, ClusterResolver.Port, [_dnsServer.Tcp]),
            ];
        }
    }

    /// <returns>The error message, or null on success.</returns>
    private string? TryAddRules(Pod pod, ImmutableArray<DnatRule> hostPorts, string link, IPNetwork range)
    {
        try
        {
            Restore(range);
            EnableIpForwarding();

            // Install the rule that protects loopback listeners before enabling route_localnet.
            _rules.Set("names", range, EnsureDnsServer(range));
            _rules.Set(pod.Metadata.Uid, range, hostPorts);
            if (_rules.Warning is null) PodNetworks.AllowLoopback(link);
            return null;
        }
        catch (Exception rejection) when (rejection is IOException or UnauthorizedAccessException)
        {
            return rejection.Message;
        }
    }

    private static string? Join(params string?[] warnings) =>
        string.Join(' ', warnings.OfType<string>()) is { Length: > 0 } joined ? joined : null;

    /// <returns>Whether it was off.</returns>
    private bool EnableIpForwarding()
    {
        var isOff = File.ReadAllText(Forwarding).Trim() == "0";
        if (isOff) File.WriteAllText(Forwarding, "1");
        _needsForwarding = true;
        return isOff;
    }

    private static bool UsesClusterDnsOnHost(Pod pod) =>
        pod.Spec is { HostNetwork: true, DnsPolicy: "ClusterFirstWithHostNet" };

    // Only IPv4 ranges with usable host addresses are supported.
    private static IPNetwork? Parse(string? text) =>
        ApiAddresses.Ipv4Range(text) is { PrefixLength: >= 8 and <= 30 } range ? range : null;
}
