using System.Net;
using ControlPlane.Agent.Networking.Dns;
using ControlPlane.Agent.Networking.Firewall;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.Tunnel;

namespace ControlPlane.Agent.Networking.Policies;

/// <summary>
/// Writes the nftables table that enforces NetworkPolicies. Its chains run after DNAT, so they see the addresses and
/// ports of pods instead of Services. Each direction has its own base chain, and a packet must pass both.
/// It also closes link-local addresses to some pods (ADR 284).
/// </summary>
internal static class PolicyTable
{
    private const string Allow = "allow", FromPod = "from-pod", ToLinkLocal = "to-link-local", Confined = "confined";

    private static readonly IPNetwork LinkLocal = new(new IPAddress([169, 254, 0, 0]), 16);

    public static string NameOf(string data) => $"{NftablesRules.TableOf(data)}-policy";

    /// <summary>Replaces the table atomically.</summary>
    /// <param name="policies">Null removes the table.</param>
    /// <param name="confined">The local pods that must not reach link-local addresses.</param>
    /// <returns>Null if the table was removed.</returns>
    /// <exception cref="NetlinkException">The update failed and the table is unchanged.</exception>
    public static TableCanary? Write(
        string table, IPNetwork podCidr, List<CompiledPolicy>? policies, List<IPAddress> confined)
    {
        using var socket = NetlinkSocket.ForNetfilter();
        var batch = NftablesBatch.Replacing(socket, table);
        if (policies is not null)
        {
            batch.AddTable();
            batch.AddChain(Allow);
            batch.AddRule(Allow, rule => rule.Accept());
            AddSpoofingGuard(batch, podCidr);
            if (confined.Count > 0) AddLinkLocalGuard(batch, confined);
            AddPods(batch, "egress", policies.FindAll(policy => policy.IsEgress), isEgress: true);
            AddPods(batch, "ingress", policies.FindAll(policy => !policy.IsEgress), isEgress: false);

            // The node's own packets, such as probes, pass none of these hooks.
            AddHook(batch, NetfilterHook.Input, "egress", isEgress: true);
            AddHook(batch, NetfilterHook.Forward, "egress", isEgress: true);
            AddHook(batch, NetfilterHook.Forward, "ingress", isEgress: false);
        }

        var canary = policies is null ? null : batch.AddCanary();
        batch.Commit();
        return canary;
    }

    // A pod could otherwise use another's source address, with a raw socket or inside a VXLAN packet.
    private static void AddSpoofingGuard(NftablesBatch batch, IPNetwork podCidr)
    {
        batch.AddChain(FromPod);
        batch.AddRule(FromPod, rule =>
        {
            rule.RequireNoReversePath();
            rule.Drop();
        });
        batch.AddRule(FromPod, rule =>
        {
            rule.RequireSource(podCidr);
            rule.RequirePorts(DnatRule.Udp, NodeTunnel.Port, NodeTunnel.Port);
            rule.Drop();
        });
        batch.AddChain("guard", "filter", NetfilterHook.Prerouting, 0);
        foreach (var prefix in TunnelGuard.PodLinks)
        {
            batch.AddRule("guard", rule =>
            {
                rule.RequireInputPrefix(prefix);
                rule.Jump(FromPod);
            });
        }
    }

    // Some clouds serve DNS at their metadata address, and a pod can use the host's resolvers.
    private static void AddLinkLocalGuard(NftablesBatch batch, List<IPAddress> pods)
    {
        batch.AddSet(Confined, NftablesExpressions.AddressType, sizeof(uint),
            pods.ConvertAll(pod => pod.GetAddressBytes()));
        batch.AddChain(ToLinkLocal);
        foreach (var protocol in (ReadOnlySpan<byte>)[DnatRule.Tcp, DnatRule.Udp])
        {
            batch.AddRule(ToLinkLocal, rule =>
            {
                rule.RequirePorts(protocol, ClusterResolver.Port, ClusterResolver.Port);
                rule.Accept();
            });
        }

        batch.AddRule(ToLinkLocal, rule => rule.Drop());
        batch.AddRule("guard", rule =>
        {
            rule.RequireDestination(LinkLocal);
            rule.RequireAddressIn(isSource: true, Confined);
            rule.RequireNewConnection();
            rule.Jump(ToLinkLocal);
        });
    }

    private static void AddHook(NftablesBatch batch, NetfilterHook hook, string direction, bool isEgress)
    {
        var chain = $"{hook.ToString().ToLowerInvariant()}-{direction}";
        batch.AddChain(chain, "filter", hook, 0);
        batch.AddRule(chain, rule =>
        {
            rule.RequireEstablished();
            rule.Accept();
        });
        if (hook == NetfilterHook.Input)
        {
            // Cluster DNS is DNATed to the agent on loopback. There is no DNS pod that a policy could allow.
            batch.AddRule(chain, rule =>
            {
                rule.RequireDestination(new(IPAddress.Loopback, 32));
                rule.Accept();
            });
        }

        batch.AddRule(chain, rule => rule.DispatchByAddress(isSource: isEgress, direction));
    }

    /// <summary>Adds a verdict map from each isolated pod to a chain that tries its policies and then drops.</summary>
    private static void AddPods(NftablesBatch batch, string direction, List<CompiledPolicy> policies, bool isEgress)
    {
        string ChainOf(uint pod) => $"{direction}-{new IPAddress(NftablesExpressions.BytesOf(pod))}";
        var pods = policies.SelectMany(policy => policy.Pods).Distinct().ToList();
        foreach (var pod in pods)
        {
            // A pod can always reach itself, also through a Service.
            batch.AddChain(ChainOf(pod));
            batch.AddRule(ChainOf(pod), rule =>
            {
                rule.RequireAddresses(isSource: !isEgress, pod, pod);
                rule.Accept();
            });
        }

        foreach (var (index, policy) in policies.Where(policy => policy.Rules.Count > 0).Index())
        {
            var chain = $"{direction}-policy-{index}";
            batch.AddChain(chain);
            foreach (var (i, allowed) in policy.Rules.Index()) AddRule(batch, chain, $"{chain}-{i}", allowed, isEgress);
            foreach (var pod in policy.Pods) batch.AddRule(ChainOf(pod), rule => rule.Jump(chain));
        }

        foreach (var pod in pods) batch.AddRule(ChainOf(pod), rule => rule.Drop());
        batch.AddMap(direction, NftablesExpressions.AddressType, sizeof(uint),
            pods.ConvertAll(pod => (NftablesExpressions.BytesOf(pod), ChainOf(pod))));
    }

    // Peers jump to a chain of ports, so the number of rules is their sum and not their product.
    private static void AddRule(NftablesBatch batch, string chain, string name, CompiledRule allowed, bool isEgress)
    {
        var ports = allowed.AllowsAllPorts ? Allow : AddPorts(batch, $"{name}-ports", allowed);
        foreach (var range in allowed.PeerRanges)
        {
            batch.AddRule(chain, rule =>
            {
                rule.RequireAddresses(isSource: !isEgress, range.First, range.Last);
                rule.Jump(ports);
            });
        }

        if (allowed.PeerPods.Count == 0) return;
        batch.AddSet(name, NftablesExpressions.AddressType, sizeof(uint),
            allowed.PeerPods.ConvertAll(NftablesExpressions.BytesOf));
        batch.AddRule(chain, rule =>
        {
            rule.RequireAddressIn(isSource: !isEgress, name);
            rule.Jump(ports);
        });
    }

    private static string AddPorts(NftablesBatch batch, string chain, CompiledRule allowed)
    {
        batch.AddChain(chain);
        foreach (var ports in allowed.Ports)
        {
            batch.AddRule(chain, rule =>
            {
                rule.RequirePorts(ports.Protocol, ports.First, ports.Last);
                rule.Accept();
            });
        }

        if (allowed.NamedPorts.Count == 0) return chain;
        batch.AddMap(chain, NftablesExpressions.DestinationType, 12, allowed.NamedPorts.ConvertAll(port =>
            (NftablesExpressions.KeyOf(NftablesExpressions.BytesOf(port.Address), port.Protocol, port.Port), Allow)));
        batch.AddRule(chain, rule => rule.DispatchByDestination(chain));
        return chain;
    }
}
