using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Environments;
using ControlPlane.Agent.Names;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Agent.Networks;

/// <summary>
/// Sets up pod networking on this host, as far as the host supports it. Missing features are reported as pod events.
/// </summary>
/// <param name="data">
/// The agent's data directory. The node's pod CIDR is saved there, so that pods can start while the API is unavailable.
/// </param>
/// <param name="machine">The address at which other nodes reach this one.</param>
/// <param name="name">The node name.</param>
internal sealed class MachineNetwork(
    string data, IPAddress machine, string name, IPodJournal journal, TimeProvider time) : IAsyncDisposable
{
    private const string Forwarding = "/proc/sys/net/ipv4/ip_forward";

    private readonly PodNetworks _networks = new();
    private readonly PacketRules _rules = new(Path.GetFullPath(data), time);
    private readonly MachineFirewall _firewall = new();
    private readonly NodeTunnel _tunnel = new(machine);
    private readonly NameResolver _names = new(NameResolver.ServersOfMachine, time);
    private readonly Lock _starting = new();
    private readonly NetworkCache _cache = new(data);
    private volatile ClusterRanges _cluster = new NetworkCache(data).Ranges;
    private bool _isRestored;
    private NameServer? _nameServer;
    private string? _limit;
    private readonly string _rangeFile = Path.Combine(data, "pod-range");
    private IPNetwork? _range = RangeIn(Path.Combine(data, "pod-range"));

    private readonly TaskCompletionSource _used = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when the first pod uses cluster networking.</summary>
    public Task WhenUsed => _used.Task;

    /// <summary>The node's pod CIDR, or null if none is assigned.</summary>
    public IPNetwork? Range => _range;

    public ClusterRanges Cluster => _cluster;

    /// <summary>A description of the networking features that this host lacks, or null if none are known.</summary>
    public string? Limit =>
        $"{_limit ?? _rules.Limit} {_firewall.Limit}".Trim() is { Length: > 0 } limit ? limit : null;

    /// <summary>Restores the allow rules if the host firewall was enabled or reloaded since the last check.</summary>
    public void LookAtFirewall() => _firewall.Open(isAgain: true);

    /// <summary>Updates the DNS records and DNAT rules for Services.</summary>
    /// <exception cref="NetlinkException">The update failed and the rules are unchanged.</exception>
    public void SetServices(IReadOnlyList<Service> services, IReadOnlyList<EndpointSlice> slices,
        Action<Service, Exception>? onFailure = null)
    {
        // Rules before DNS: a connection opened before its rule exists never reaches the Service.
        if (_range is { } range)
        {
            _rules.Set("services", range, ServiceForwards.Of(services, slices, name, onFailure));
        }

        _names.Set(new(services, slices));
        _cache.Save(services, slices);
    }

    /// <summary>Updates the routes to pods on other nodes.</summary>
    /// <exception cref="NetlinkException">The update failed.</exception>
    public void SetNodes(IReadOnlyList<Node> nodes)
    {
        _cache.Save(nodes);
        if (_range is { } range) _tunnel.Set(range, NodeTunnel.PeersOf(nodes, machine, range, _cluster));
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
    public void Learn(Node node)
    {
        if (Parse(node.Spec.PodCIDR) is not { } range || range == _range) return;
        File.WriteAllText(_rangeFile, range.ToString());
        _range = range;
    }

    /// <summary>Returns a pod's network, creating it if necessary.</summary>
    /// <param name="container">The container being started, for events.</param>
    /// <param name="folder">The pod's network directory.</param>
    /// <param name="isFirst">
    /// Whether this is the pod's first start, in which case missing features are reported as events.
    /// </param>
    /// <returns>Null if the pod uses the host's network, by request or as a fallback.</returns>
    /// <exception cref="IOException">No address is free, or the setup failed.</exception>
    public PodNetwork? Join(Pod pod, int container, string folder, bool isFirst)
    {
        if (pod.Spec.HostNetwork == true) return null;
        if (_networks.Missing is null && _range is { } range)
        {
            var network = PodNetworks.Find(folder) ?? _networks.Make(folder, range);
            return Connect(pod, container, network, PodNetworks.LinkOf(folder), isFirst);
        }

        _limit = $"Pods share the host's network, so their ports can conflict. {Reason(_networks.Missing)}";
        if (isFirst) journal.Tell(pod, container, "Warning", "NetworkMissing", _limit);
        return null;
    }

    /// <summary>Sets up Services, DNS and host ports for a pod with an address in <see cref="Range"/>.</summary>
    /// <param name="link">The host interface that leads to the pod.</param>
    /// <param name="isFirst">See <see cref="Join"/>.</param>
    public PodNetwork Connect(Pod pod, int container, PodNetwork network, string link, bool isFirst)
    {
        var range = _range!.Value;
        var refusal = Forward(pod, network, link, range);
        _firewall.Open(isAgain: false);
        _limit = refusal is null ? null
            : $"Pods cannot reach other hosts, and Services and hostPorts do not work: {refusal}";
        if (isFirst && Limit is { } limit) journal.Tell(pod, container, "Warning", "NetworkMissing", limit);
        _used.TrySetResult();
        return refusal is null ? network with { NameServer = range.BaseAddress } : network;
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
        if (!WantsNamesOnMachine(pod) || _range is not { } range) return network?.NameServer;
        Restore(range);
        TurnOnForwarding();
        _rules.Set("names", range, ServeNames(range));
        _used.TrySetResult();
        return range.BaseAddress;
    }

    /// <summary>Returns whether a pod gets, or had, its own network namespace.</summary>
    public bool Connects(Pod pod) => pod.Spec.HostNetwork != true && _range is not null && _networks.Missing is null;

    /// <summary>
    /// Adjusts the host information for a pod's network. An API server on the host's loopback is exposed at the first
    /// Service address, as in other clusters.
    /// </summary>
    public HostFacts AsSeenFrom(PodNetwork network, HostFacts node)
    {
        node = node with { PodAddress = network.Address.ToString() };
        if (_range is not { } range || node.ApiPort is not { } port || !IPAddress.TryParse(node.ApiHost, out var host)
            || !IPAddress.IsLoopback(host)) return node;
        const int usualPort = 443;
        var address = IPAddress.Parse(_cluster.ApiAddress);
        try
        {
            _rules.Set("api", range, [new(address, Networks.Forward.Tcp, usualPort, [new(host, port)])]);
            return node with { ApiHost = address.ToString(), ApiPort = usualPort };
        }
        catch (NetlinkException)
        {
            // The missing rules have already been reported in an event.
            return node;
        }
    }

    /// <summary>Adopts a running pod's network and existing rules after an agent restart.</summary>
    /// <param name="network">Null if the pod's containers use the host's network.</param>
    public void Resume(Pod pod, PodNetwork? network)
    {
        if (_range is not { } range || network is null && !WantsNamesOnMachine(pod)) return;
        Restore(range);
        _rules.Recall("names", range, ServeNames(range));
        _rules.Recall(
            pod.Metadata.Uid, range, network is null ? [] : [.. Networks.Forward.ToPod(pod, network.Address)]);
        _used.TrySetResult();
    }

    /// <summary>Tears down the network of a terminated pod and releases its address.</summary>
    public void Leave(Pod pod, string folder)
    {
        PodNetworks.Remove(folder);
        _rules.Remove(pod.Metadata.Uid);
    }

    /// <summary>Removes the rules and the tunnel. Call when no pod needs them.</summary>
    public void Clear()
    {
        _rules.Clear();
        _firewall.Close();
        _tunnel.Clear();
    }

    public async ValueTask DisposeAsync()
    {
        await _rules.DisposeAsync();
        if (_nameServer is not null) await _nameServer.DisposeAsync();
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
                    _names.Set(new(services, slices));
                    // Ignore invalid Services here. They are logged once the API is available.
                    _rules.Recall("services", range, ServiceForwards.Of(services, slices, name, (_, _) => { }));
                }

                if (_cache.Nodes is { } nodes) SetNodes(nodes);
            }
            catch (NetlinkException)
            {
                // The same failure occurs with live data and is logged then.
            }
        }
    }

    private void ApplyClusterPods()
    {
        var pods = ImmutableArray.CreateRange(_cluster.Pods, range => IPNetwork.Parse(range.ToString()));
        _firewall.ClusterPods = pods;
        _rules.SetClusterPods(pods);
    }

    /// <summary>Starts the DNS server if it is not running.</summary>
    /// <returns>The DNAT rules that expose it at the pod CIDR's first address, which no pod gets.</returns>
    private ImmutableArray<Forward> ServeNames(IPNetwork range)
    {
        lock (_starting)
        {
            if (_nameServer is null)
            {
                // Reuse the previous ports, so that the existing rules keep working while the API is unavailable.
                var file = Path.Combine(data, "name-ports");
                var last = File.Exists(file) ? File.ReadAllLines(file) : [];
                int PortAt(int line) => ushort.TryParse(last.ElementAtOrDefault(line), out var port) ? port : 0;
                _nameServer = new(_names, PortAt(0), PortAt(1), time);
                File.WriteAllText(file, $"{_nameServer.Udp.Port}\n{_nameServer.Tcp.Port}\n");
            }

            return
            [
                new(range.BaseAddress, Networks.Forward.Udp, NameResolver.Port, [_nameServer.Udp]),
                new(range.BaseAddress, Networks.Forward.Tcp, NameResolver.Port, [_nameServer.Tcp]),
            ];
        }
    }

    /// <returns>The error message, or null on success.</returns>
    private string? Forward(Pod pod, PodNetwork network, string link, IPNetwork range)
    {
        try
        {
            Restore(range);
            TurnOnForwarding();

            // Install the rule that protects loopback listeners before enabling route_localnet.
            _rules.Set("names", range, ServeNames(range));
            _rules.Set(pod.Metadata.Uid, range, [.. Networks.Forward.ToPod(pod, network.Address)]);
            if (_rules.Limit is null) PodNetworks.AllowLoopback(link);
            return null;
        }
        catch (Exception refusal) when (refusal is IOException or UnauthorizedAccessException)
        {
            return refusal.Message;
        }
    }

    private static void TurnOnForwarding()
    {
        if (File.ReadAllText(Forwarding).Trim() == "0") File.WriteAllText(Forwarding, "1");
    }

    private static bool WantsNamesOnMachine(Pod pod) =>
        pod.Spec is { HostNetwork: true, DnsPolicy: "ClusterFirstWithHostNet" };

    private static string Reason(string? missing) => missing is null
        ? "This node has no spec.podCIDR."
        : $"The agent cannot create network namespaces: {missing}.";

    private static IPNetwork? RangeIn(string file) => File.Exists(file) ? Parse(File.ReadAllText(file)) : null;

    // Only IPv4 ranges with usable host addresses are supported.
    private static IPNetwork? Parse(string? text) =>
        IPNetwork.TryParse(text, out var range) && range.BaseAddress.AddressFamily == AddressFamily.InterNetwork
            && range.PrefixLength is >= 8 and <= 30 ? range : null;
}
