using System.Buffers.Binary;
using System.Net;
using System.Text.Json.Serialization;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.VolumeCopies;

namespace ControlPlane.Agent.Networking.Policies;

/// <summary>Resolves the selectors and port names of the NetworkPolicies that select a node's pods.</summary>
internal sealed class PolicyCompiler(PolicyInputs inputs, NodeBudgets budgets)
{
    // A set element takes about this fraction of the bytes of a rule.
    private const int ElementsPerRule = 8;

    private readonly ILookup<string?, Pod> _pods = inputs.Pods.ToLookup(pod => pod.Metadata.Namespace);

    private readonly HashSet<string?> _heldNamespaces =
    [
        .. from policy in inputs.Policies
           where policy.Metadata.Name == ClusterHold.PolicyName
           select policy.Metadata.Namespace,
    ];

    /// <summary>The policies that exceed the budget. They still isolate their pods, but allow less.</summary>
    public List<NetworkWarning<NetworkPolicyView>> Oversized { get; } = [];

    public List<CompiledPolicy> Compile(string node)
    {
        var local = inputs.Pods.Where(pod => pod.Spec.NodeName == node).ToLookup(pod => pod.Metadata.Namespace);
        var wanted = inputs.Policies.OrderBy(policy => policy.Metadata.CreationTimestamp)
            .Select(policy => (Policy: policy, Parts: PartsOf(policy, local[policy.Metadata.Namespace]))).ToList();
        var claims = wanted.ConvertAll(one => BudgetClaim.Of(
            one.Policy.Metadata, one.Parts.Sum(part => part.Rules.Sum(CostOf) + JumpCountOf(part))) with
        {
            CostMin = 0,
        });
        var grants = budgets.PolicyRules.Allocate(claims);
        List<CompiledPolicy> compiled = [];
        foreach (var ((policy, parts), grant) in wanted.Zip(grants))
        {
            var left = grant.Amount;
            foreach (var part in parts)
            {
                left -= JumpCountOf(part);
                compiled.Add(part with { Rules = [.. part.Rules.TakeWhile(rule => (left -= CostOf(rule)) >= 0)] });
            }

            if (grant.Shortage is null) continue;
            Oversized.Add(new(policy, $"the policy {grant.Shortage}, so some connections that it allows are dropped; "
                + "merge its peers and ports"));
        }

        return compiled;
    }

    // Stops after the first rule that no budget could pay for.
    private List<CompiledPolicy> PartsOf(NetworkPolicyView view, IEnumerable<Pod> local)
    {
        var policy = view.Spec;
        var cost = 0;
        var selected = local.Where(pod => policy.PodSelector?.Matches(pod.Metadata.Labels) != false).ToList();
        List<CompiledPolicy> parts = [];
        if (selected.Count == 0) return parts;
        foreach (var isEgress in (policy.PolicyTypes ?? ["Ingress"]).Select(type => type == "Egress"))
        {
            parts.Add(new(isEgress, AddressesOf(selected), []));
            var isOverridden = _heldNamespaces.Contains(view.Metadata.Namespace)
                && view.Metadata.Name != ClusterHold.PolicyName;
            if (isEgress && isOverridden) continue;
            foreach (var rule in (isEgress ? policy.Egress : policy.Ingress) ?? [])
            {
                if (cost > NodeBudgets.PolicyRulesPerNamespaceMax) break;
                parts[^1].Rules.Add(Resolve(rule, view.Metadata.Namespace!, isEgress ? inputs.Pods : selected));
                cost += CostOf(parts[^1].Rules[^1]);
            }
        }

        return parts;
    }

    // Each pod's chain jumps to every policy that allows something.
    private static int JumpCountOf(CompiledPolicy part) => part.Rules.Count == 0 ? 0 : part.Pods.Count;

    private static int CostOf(CompiledRule rule) =>
        2 + rule.PeerRanges.Count + rule.Ports.Count + (rule.PeerPods.Count + rule.NamedPorts.Count) / ElementsPerRule;

    private CompiledRule Resolve(NetworkPolicyRule rule, string @namespace, IEnumerable<Pod> destinations)
    {
        var peers = rule.From ?? rule.To ?? [];
        var ports = rule.Ports ?? [];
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
        if (ApiAddresses.Ipv4Range(cidr) is not { } range) return null;
        var first = NumberOf(range.BaseAddress);
        return new(first, (uint)(first + (1L << 32 - range.PrefixLength) - 1));
    }

    private static List<uint> AddressesOf(IEnumerable<Pod> pods) => [.. pods.Select(AddressOf).Distinct().Order()];

    private static uint AddressOf(Pod pod) => NumberOf(ApiAddresses.Address(pod.Status.PodIP)!);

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

[JsonSerializable(typeof(List<CompiledPolicy>), TypeInfoPropertyName = "Policies")]
internal sealed partial class PolicyJson : JsonSerializerContext;
