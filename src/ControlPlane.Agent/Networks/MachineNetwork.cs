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

/// <summary>Connects pods with each other and with the world, as far as this machine can. What it cannot, an event of
/// the pod says.</summary>
/// <param name="data">The agent's folder. The addresses of the node are kept there, for pods that start while the API
/// is away.</param>
/// <param name="machine">The address at which other nodes reach this one.</param>
/// <param name="name">The name of this node.</param>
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

    /// <summary>Completes when the first pod has a network.</summary>
    public Task WhenUsed => _used.Task;

    /// <summary>The addresses for this node's pods. Null: the API has given none.</summary>
    public IPNetwork? Range => _range;

    public ClusterRanges Cluster => _cluster;

    /// <summary>Sentences about what this machine lacks for networks. Null: nothing so far.</summary>
    public string? Limit =>
        $"{_limit ?? _rules.Limit} {_firewall.Limit}".Trim() is { Length: > 0 } limit ? limit : null;

    /// <summary>Lets pods through a firewall that was turned on, or loaded anew, since the last look.</summary>
    public void LookAtFirewall() => _firewall.Open(isAgain: true);

    /// <summary>Gives services their names, and lets packets to them go on to their pods.</summary>
    /// <exception cref="NetlinkException">The kernel refused; the rules are as they were.</exception>
    public void SetServices(IReadOnlyList<Service> services, IReadOnlyList<EndpointSlice> slices,
        Action<Service, Exception>? onFailure = null)
    {
        // First the rules: a connection that begins before them never reaches its service.
        if (_range is { } range)
        {
            _rules.Set("services", range, ServiceForwards.Of(services, slices, name, onFailure));
        }

        _names.Set(new(services, slices));
        _cache.Save(services, slices);
    }

    /// <summary>Lets packets reach the pods of other machines.</summary>
    /// <exception cref="NetlinkException">The kernel refused.</exception>
    public void SetNodes(IReadOnlyList<Node> nodes)
    {
        _cache.Save(nodes);
        if (_range is { } range) _tunnel.Set(range, NodeTunnel.PeersOf(nodes, machine, range, _cluster));
    }

    /// <summary>The API has told the cluster's address ranges.</summary>
    /// <exception cref="NetlinkException">The kernel refused.</exception>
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

    /// <summary>The API has told the node of this machine.</summary>
    public void Learn(Node node)
    {
        if (Parse(node.Spec.PodCIDR) is not { } range || range == _range) return;
        File.WriteAllText(_rangeFile, range.ToString());
        _range = range;
    }

    /// <summary>The network of a pod, which is made when there is none.</summary>
    /// <param name="container">The one that is started; events name it.</param>
    /// <param name="folder">Of the pod, for the network only.</param>
    /// <param name="isFirst">The pod has started nothing yet: then events say what is missing.</param>
    /// <returns>Null: the pod uses the machine's network, because it wants that or because there is no other.</returns>
    /// <exception cref="IOException">There is no free address, or the kernel refused.</exception>
    public PodNetwork? Join(Pod pod, int container, string folder, bool isFirst)
    {
        if (pod.Spec.HostNetwork == true) return null;
        if (_networks.Missing is null && _range is { } range)
        {
            var network = PodNetworks.Find(folder) ?? _networks.Make(folder, range);
            return Connect(pod, container, network, PodNetworks.LinkOf(folder), isFirst);
        }

        _limit = $"Pods share this machine's ports: a second pod on port 80 will fail. {Reason(_networks.Missing)}";
        if (isFirst) journal.Tell(pod, container, "Warning", "NetworkMissing", _limit);
        return null;
    }

    /// <summary>Gives services, names and host ports to a pod that has an address of <see cref="Range"/>.</summary>
    /// <param name="link">The link of this machine that leads to the pod.</param>
    /// <param name="isFirst">See <see cref="Join"/>.</param>
    public PodNetwork Connect(Pod pod, int container, PodNetwork network, string link, bool isFirst)
    {
        var range = _range!.Value;
        var refusal = Forward(pod, network, link, range);
        _firewall.Open(isAgain: false);
        _limit = refusal is null ? null
            : $"Pods cannot reach other machines, and services and hostPorts do not lead to them: {refusal}";
        if (isFirst && Limit is { } limit) journal.Tell(pod, container, "Warning", "NetworkMissing", limit);
        _used.TrySetResult();
        return refusal is null ? network with { NameServer = range.BaseAddress } : network;
    }

    /// <summary>The address at which a pod asks for names of the cluster. Null: it asks the machine's servers.
    /// </summary>
    /// <param name="network">The pod's own, or null.</param>
    /// <exception cref="IOException">The pod has the machine's network, wants the names, and the kernel refused.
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

    /// <summary>Whether a pod gets, or has had, a network of its own.</summary>
    public bool Connects(Pod pod) => pod.Spec.HostNetwork != true && _range is not null && _networks.Missing is null;

    /// <summary>The machine as a pod sees it. A server on this machine's loopback answers at the first address of the
    /// services, as in other clusters.</summary>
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
            // An event has told that rules are missing.
            return node;
        }
    }

    /// <summary>An agent that comes back finds the pod running, and the rules that the last one made.</summary>
    /// <param name="network">Null: the pod runs its images in the machine's network.</param>
    public void Resume(Pod pod, PodNetwork? network)
    {
        if (_range is not { } range || network is null && !WantsNamesOnMachine(pod)) return;
        Restore(range);
        _rules.Recall("names", range, ServeNames(range));
        _rules.Recall(
            pod.Metadata.Uid, range, network is null ? [] : [.. Networks.Forward.ToPod(pod, network.Address)]);
        _used.TrySetResult();
    }

    /// <summary>Nothing of the pod runs any more: its address goes back.</summary>
    public void Leave(Pod pod, string folder)
    {
        PodNetworks.Remove(folder);
        _rules.Remove(pod.Metadata.Uid);
    }

    /// <summary>Removes rules and tunnel, when no pod is left that needs them.</summary>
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

    /// <summary>Begins with what the last agent knew, so that pods have DNS, services and routes before any server has
    /// responded. Only the first call does anything; it precedes <see cref="WhenUsed"/>, and so all live
    /// data.</summary>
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
                    // The watch reports a failing service once the API responds.
                    _rules.Recall("services", range, ServiceForwards.Of(services, slices, name, (_, _) => { }));
                }

                if (_cache.Nodes is { } nodes) SetNodes(nodes);
            }
            catch (NetlinkException)
            {
                // The same happens with live data, and is logged then.
            }
        }
    }

    private void ApplyClusterPods()
    {
        var pods = ImmutableArray.CreateRange(_cluster.Pods, range => IPNetwork.Parse(range.ToString()));
        _firewall.ClusterPods = pods;
        _rules.SetClusterPods(pods);
    }

    /// <summary>Starts the name server, unless it runs.</summary>
    /// <returns>The way to it from the first address of the range, which no pod gets.</returns>
    private ImmutableArray<Forward> ServeNames(IPNetwork range)
    {
        lock (_starting)
        {
            if (_nameServer is null)
            {
                // The ports of the last agent, so that its rules serve while the API is away.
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

    /// <returns>Null, or the reason why it is not possible.</returns>
    private string? Forward(Pod pod, PodNetwork network, string link, IPNetwork range)
    {
        try
        {
            Restore(range);
            TurnOnForwarding();

            // First the rule that guards what listens on loopback, then the way there.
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
        ? "The API gave this node no addresses for pods (spec.podCIDR)."
        : $"This agent cannot give them networks of their own: {missing}.";

    private static IPNetwork? RangeIn(string file) => File.Exists(file) ? Parse(File.ReadAllText(file)) : null;

    // Of a range with fewer addresses, or of IPv6, there is nothing to give out.
    private static IPNetwork? Parse(string? text) =>
        IPNetwork.TryParse(text, out var range) && range.BaseAddress.AddressFamily == AddressFamily.InterNetwork
            && range.PrefixLength is >= 8 and <= 30 ? range : null;
}
