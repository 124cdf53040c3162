using System.Buffers.Binary;
using System.Net;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Networking;

/// <summary>Resolves the selectors and port names of the NetworkPolicies that select a node's pods. Pure.</summary>
internal sealed class PolicyCompiler(PolicyInputs inputs)
{
    /// <summary>
    /// The nftables rules that one namespace may need. All rules are sent in one netlink batch of limited size, so
    /// without a bound, one namespace could block the updates of all others.
    /// </summary>
    public const int RulesMax = 5000;

    // A set element takes about this fraction of the bytes of a rule.
    private const int ElementsPerRule = 8;

    private readonly ILookup<string?, Pod> _pods = inputs.Pods.ToLookup(pod => pod.Metadata.Namespace);

    /// <summary>The namespaces that exceeded <see cref="RulesMax"/>. Their remaining rules allow nothing.</summary>
    public SortedSet<string> Oversized { get; } = new(StringComparer.Ordinal);

    public List<CompiledPolicy> Compile(string node)
    {
        List<CompiledPolicy> compiled = [];
        foreach (var policies in inputs.Policies.GroupBy(policy => policy.Metadata.Namespace!, policy => policy.Spec))
        {
            var local = _pods[policies.Key].Where(pod => pod.Spec.NodeName == node).ToList();
            var cost = 0;
            foreach (var policy in policies)
            {
                var selected = local.FindAll(pod => policy.PodSelector?.Matches(pod.Metadata.Labels) != false);
                if (selected.Count == 0) continue;
                foreach (var isEgress in (policy.PolicyTypes ?? ["Ingress"]).Select(type => type == "Egress"))
                {
                    cost += selected.Count;
                    var rules = ((isEgress ? policy.Egress : policy.Ingress) ?? [])
                        .Select(rule => Resolve(rule, policies.Key, isEgress ? inputs.Pods : selected))
                        .TakeWhile(rule => (cost += CostOf(rule)) <= RulesMax);
                    compiled.Add(new(isEgress, AddressesOf(selected), [.. rules]));
                }
            }

            if (cost > RulesMax) Oversized.Add(policies.Key);
        }

        return compiled;
    }

    private static int CostOf(CompiledRule rule) =>
        2 + rule.PeerRanges.Count + rule.Ports.Count + (rule.PeerPods.Count + rule.NamedPorts.Count) / ElementsPerRule;

    private CompiledRule Resolve(NetworkPolicyRule rule, string @namespace, IEnumerable<Pod> destinations)
    {
        var (peers, ports) = (rule.From ?? rule.To ?? [], rule.Ports ?? []);
        var names = ports.Where(port => port.Port?.Text is not null)
            .Select(port => (port.Port?.Text, DnatRule.ProtocolOf(port.Protocol))).ToHashSet();
        var named =
            from pod in names.Count == 0 ? [] : destinations
            from port in pod.Spec.Containers.SelectMany(container => container.Ports)
            where names.Contains((port.Name, DnatRule.ProtocolOf(port.Protocol)))
            select new PodPort(AddressOf(pod), DnatRule.ProtocolOf(port.Protocol), port.Port);
        var numbered = ports.Where(port => port.Port?.Text is null).Select(port => new PortInterval(
            DnatRule.ProtocolOf(port.Protocol), port.Port?.Number ?? 0,
            port.EndPort ?? port.Port?.Number ?? IPEndPoint.MaxPort));
        return new(AddressesOf(peers.Where(peer => peer.IpBlock is null).SelectMany(peer => PodsOf(peer, @namespace))),
            peers.Count == 0 ? [new(0, uint.MaxValue)] : [.. peers.SelectMany(peer => RangesOf(peer.IpBlock))],
            AllowsAllPorts: ports.Count == 0, [.. numbered], [.. named.Distinct()]);
    }

    private IEnumerable<Pod> PodsOf(NetworkPolicyPeer peer, string own)
    {
        var namespaces = peer.NamespaceSelector is not { } selector ? [own]
            : inputs.Namespaces.Where(one => selector.Matches(one.Metadata.Labels)).Select(one => one.Metadata.Name);
        return namespaces.SelectMany(name => _pods[name])
            .Where(pod => peer.PodSelector?.Matches(pod.Metadata.Labels) != false);
    }

    // Returns the gaps between the exceptions, which may overlap.
    private static IEnumerable<AddressInterval> RangesOf(NetworkPolicyIpBlock? block)
    {
        if (IntervalOf(block?.Cidr) is not { } whole) yield break;
        long next = whole.First;
        foreach (var hole in (block!.Except ?? []).Select(cidr => IntervalOf(cidr) ?? whole).OrderBy(one => one.First))
        {
            if (hole.First > next) yield return new((uint)next, hole.First - 1);
            next = Math.Max(next, hole.Last + 1L);
        }

        if (next <= whole.Last) yield return new((uint)next, whole.Last);
    }

    private static AddressInterval? IntervalOf(string? cidr)
    {
        if (Ipv4Cidr.TryParse(cidr) is not { } range) return null;
        var first = NumberOf(range.BaseAddress);
        return new(first, (uint)(first + (1L << 32 - range.PrefixLength) - 1));
    }

    private static List<uint> AddressesOf(IEnumerable<Pod> pods) => [.. pods.Select(AddressOf).Distinct().Order()];

    private static uint AddressOf(Pod pod) => NumberOf(IPAddress.Parse(pod.Status.PodIP!));

    private static uint NumberOf(IPAddress address) => BinaryPrimitives.ReadUInt32BigEndian(address.GetAddressBytes());
}

/// <summary>One direction of a policy. Addresses are IPv4 addresses as numbers.</summary>
/// <param name="Pods">The local pods that it isolates.</param>
internal sealed record CompiledPolicy(bool IsEgress, List<uint> Pods, List<CompiledRule> Rules);

/// <summary>Allows a connection if it matches any of the peers and any of the ports.</summary>
internal sealed record CompiledRule(List<uint> PeerPods, List<AddressInterval> PeerRanges, bool AllowsAllPorts,
    List<PortInterval> Ports, List<PodPort> NamedPorts);

internal readonly record struct AddressInterval(uint First, uint Last);

internal readonly record struct PortInterval(byte Protocol, int First, int Last);

internal readonly record struct PodPort(uint Address, byte Protocol, int Port);
