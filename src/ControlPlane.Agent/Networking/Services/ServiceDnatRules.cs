using System.Collections.Immutable;
using System.Net;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;

namespace ControlPlane.Agent.Networking.Services;

/// <summary>
/// Translates a Service into DNAT rules from each address and port to the ready endpoints, falling back to those that
/// are terminating but still serving. The cost is known before the rules are built, because their size is the product
/// of ports and endpoints.
/// </summary>
internal sealed class ServiceDnatRules
{
    // Affinity needs a rule for each last byte of a client's address.
    private const int StickyRuleCount = 256;

    private readonly ILookup<string, (SliceAddresses Slice, int Port)> _byPortName;
    private readonly IPAddress? _nodeAddress;
    private List<Entry> _entries = [];

    /// <param name="node">This node's name. A <c>Local</c> traffic policy selects only its endpoints.</param>
    /// <param name="nodeAddress">
    /// The address on which a LoadBalancer gets one rule for each port. Null for the cluster IP and the node ports.
    /// </param>
    /// <param name="external">The ranges in which external IPs get rules too, or null for none.</param>
    /// <param name="confinedTo">
    /// The only address on which the built-in load balancer's node ports are open, to its source ranges. If null, they
    /// are open like those of other Services.
    /// </param>
    public ServiceDnatRules(Service service, IEnumerable<EndpointSlice> slices, string node, IPAddress? nodeAddress,
        ExternalIpRanges? external = null, IPAddress? confinedTo = null)
    {
        Service = service;
        _nodeAddress = nodeAddress;
        _byPortName = (
            from slice in slices
            let addresses = new SliceAddresses(slice, node, nodeAddress)
            from port in slice.Ports
            where port.Port is > 0 and <= IPEndPoint.MaxPort
            select (Name: port.Name ?? "", Target: (addresses, port.Port)))
            .ToLookup(one => one.Name, one => one.Target);
        var spec = service.Spec;
        if (nodeAddress is not null)
        {
            var sources = SourceRangesOf(service);
            foreach (var port in spec.Ports)
            {
                _entries.Add(
                    EntryOf(port, [nodeAddress], port.Port, spec.ExternalTrafficPolicy) with { Sources = sources });
            }
        }
        // Headless and ExternalName Services have no cluster IP.
        else if (service.IsProxied && ApiAddresses.ClusterIP(spec.ClusterIP) is { } address)
        {
            IPAddress?[] others = [.. (external?.Allowed(spec.ExternalIPs ?? []) ?? []).Select(ApiAddresses.Address)];
            var nodePortAddress = service.UsesDefaultLoadBalancer ? confinedTo : null;
            var sources = nodePortAddress is null ? [] : SourceRangesOf(service);
            foreach (var port in spec.Ports)
            {
                if (others.Length > 0) _entries.Add(EntryOf(port, others, port.Port, spec.ExternalTrafficPolicy));
                var clusterIp = EntryOf(port, [address], port.Port, spec.InternalTrafficPolicy);
                _entries.Add(clusterIp with { IsClusterIp = true });
                if (port.NodePort is not (> 0 and var own)) continue;
                var nodePort = EntryOf(port, [nodePortAddress], own, spec.ExternalTrafficPolicy);
                _entries.Add(nodePort with { Sources = sources, IsNodePort = true });
            }
        }
    }

    public Service Service { get; }

    /// <summary>The number of nftables rules, with all endpoints and with one for each port.</summary>
    public BudgetClaim Claim => BudgetClaim.Of(Service.Metadata, CostOf(int.MaxValue)) with { CostMin = CostOf(1) };

    private bool IsSticky => Service.Spec.SessionAffinity == "ClientIP";

    /// <summary>Drops all but some ports, and orders those that are open first.</summary>
    /// <param name="isOpen">Takes a protocol number and a port.</param>
    public void LimitPorts(int count, Func<byte, int, bool> isOpen) =>
        _entries = [.. _entries.OrderBy(entry => !isOpen(entry.Protocol, entry.Port)).Take(count)];

    /// <summary>Describes the effect of a shortage and its remedy.</summary>
    public static string Describe(BudgetGrant grant)
    {
        var effect = grant switch
        {
            { Amount: 0 } => "it is not served",
            { IsBelowMinimum: true } => "its last ports are not served",
            _ => "each port reaches only some of its endpoints",
        };
        return $"the Service {grant.Shortage}, so {effect}; remove ports, source ranges or sessionAffinity, which "
            + $"costs {StickyRuleCount} rules for each port";
    }

    /// <summary>Returns the rules with as many endpoints for each port as an amount pays for.</summary>
    /// <param name="amount">Below the claim's minimum, only the first ports get rules.</param>
    public List<DnatRule> Build(long amount)
    {
        if (CostOf(int.MaxValue) <= amount) return RulesOf(_entries, int.MaxValue);
        var fitting = 0;
        var exceeding = (int)amount + 1;
        while (exceeding - fitting > 1)
        {
            var middle = (fitting + exceeding) / 2;
            if (CostOf(middle) <= amount) fitting = middle;
            else exceeding = middle;
        }

        return fitting > 0 ? RulesOf(_entries, fitting)
            : RulesOf(_entries.TakeWhile(entry => (amount -= CostOf(entry, 1)) >= 0), 1);
    }

    // An IPv6 range must match no client, instead of leaving the list empty and the port open to all.
    private static ImmutableArray<IPNetwork> SourceRangesOf(Service service) =>
    [
        .. (service.Spec.LoadBalancerSourceRanges ?? [])
            .Select(text => ApiAddresses.Ipv4Range(text) ?? new(IPAddress.Any, 32)),
    ];

    private Entry EntryOf(ServicePort port, IPAddress?[] addresses, int number, string? policy)
    {
        var name = port.Name ?? "";
        var isLocal = policy == "Local";
        return new(name, addresses, DnatRule.ProtocolOf(port.Protocol), number, isLocal,
            _byPortName[name].Sum(one => (long)one.Slice.Of(isReady: true, isLocal).Length),
            _byPortName[name].Sum(one => (long)one.Slice.Of(isReady: false, isLocal).Length));
    }

    private long CostOf(int targetsMax) => _entries.Sum(entry => CostOf(entry, targetsMax));

    private long CostOf(Entry entry, int targetsMax)
    {
        var targets = Math.Min(targetsMax, entry.ReadyCount > 0 ? entry.ReadyCount : entry.DrainingCount);
        return entry.Addresses.Length * (Math.Max(1, targets) + (IsSticky && targets > 1 ? StickyRuleCount : 0)
            + entry.Sources.Length + (entry.KeepsFlows ? Math.Min(targetsMax - 1, entry.DrainingCount) : 0));
    }

    private List<DnatRule> RulesOf(IEnumerable<Entry> entries, int targetsMax) =>
    [
        .. from entry in entries
           let rule = RuleOf(entry, targetsMax)
           from address in entry.Addresses
           select rule with { Address = address },
    ];

    private DnatRule RuleOf(Entry entry, int targetsMax)
    {
        var backends = _byPortName[entry.PortName];
        return new(null, entry.Protocol, entry.Port, TargetsOf(entry, entry.ReadyCount > 0, targetsMax))
        {
            IsSticky = IsSticky,
            LeadsToPrimary =
                Service.Spec.Selector?.GetValueOrDefault(DatabaseMembers.RoleLabel) == DatabaseMembers.Primary,
            Draining = entry.KeepsFlows ? TargetsOf(entry, isReady: false, targetsMax - 1) : [],
            DropsPackets = entry is { IsLocal: true, ReadyCount: 0, DrainingCount: 0 }
                && backends.Any(one => one.Slice.IsServing),
            Sources = entry.Sources,
            IsPortOfHost = entry.IsNodePort,
            IsClusterIp = entry.IsClusterIp,
            PortUse = PortUseOf(entry),
            RequestedAddress = _nodeAddress is null ? null : Service.Spec.LoadBalancerIP,
        };
    }

    private LoadBalancerUse? PortUseOf(Entry entry)
    {
        if (_nodeAddress is null) return null;
        var backends = _byPortName[entry.PortName];
        if (!backends.Any(one => one.Slice.HasAddresses)) return LoadBalancerUse.Idle;
        var isBoundByPod = backends.Any(one => one.Slice.HasNodeAddress && one.Port == entry.Port);
        return isBoundByPod ? LoadBalancerUse.BoundByPod : LoadBalancerUse.Proxied;
    }

    // Sorted, so that the rules are rewritten only if the targets change.
    private ImmutableArray<IPEndPoint> TargetsOf(Entry entry, bool isReady, int countMax) =>
    [
        .. _byPortName[entry.PortName]
            .SelectMany(one => one.Slice.Of(isReady, entry.IsLocal), (one, ip) => new IPEndPoint(ip, one.Port))
            .Distinct().Take(countMax).OrderBy(target => target.ToString(), StringComparer.Ordinal),
    ];

    /// <summary>A port on some addresses. The counts include an endpoint twice if two slices list it.</summary>
    private sealed record Entry(string PortName, IPAddress?[] Addresses, byte Protocol, int Port, bool IsLocal,
        long ReadyCount, long DrainingCount)
    {
        public ImmutableArray<IPNetwork> Sources { get; init; } = [];

        public bool IsNodePort { get; init; }

        public bool IsClusterIp { get; init; }

        public bool KeepsFlows => Protocol == DnatRule.Udp && ReadyCount > 0;
    }

    /// <summary>The IPv4 addresses of a slice, parsed once for all of its ports.</summary>
    private sealed class SliceAddresses
    {
        private readonly IPAddress[] _ready, _draining, _localReady, _localDraining;

        public SliceAddresses(EndpointSlice slice, string node, IPAddress? nodeAddress)
        {
            var all = (
                from endpoint in slice.Endpoints
                let address = ApiAddresses.Ipv4Address(endpoint.Addresses.FirstOrDefault())
                where address is not null
                select (Address: address, IsLocal: endpoint.NodeName == node, endpoint.Conditions)).ToList();
            var ready = all.FindAll(one => one.Conditions?.Ready != false);
            var draining =
                all.FindAll(one => one.Conditions is { Ready: false, Serving: not false, Terminating: true });
            _ready = [.. ready.Select(one => one.Address)];
            _draining = [.. draining.Select(one => one.Address)];
            _localReady = [.. ready.Where(one => one.IsLocal).Select(one => one.Address)];
            _localDraining = [.. draining.Where(one => one.IsLocal).Select(one => one.Address)];
            HasAddresses = all.Count > 0;
            HasNodeAddress = all.Exists(one => one.Address.Equals(nodeAddress));
        }

        public bool HasAddresses { get; }

        public bool HasNodeAddress { get; }

        public bool IsServing => _ready.Length + _draining.Length > 0;

        /// <param name="isReady">False for the terminating endpoints that still serve.</param>
        public IPAddress[] Of(bool isReady, bool isLocal)
        {
            if (isReady) return isLocal ? _localReady : _ready;
            return isLocal ? _localDraining : _draining;
        }
    }
}
