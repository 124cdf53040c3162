using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.Proxies;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Agent.Networking.Tunnel;
using ControlPlane.Api.Control;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking.Services;

/// <summary>
/// Holds this node's ports for LoadBalancer Services. Each port has a socket, which excludes other processes, and
/// which proxies the traffic if the node has no nftables rules. Not thread-safe.
/// </summary>
/// <param name="isForwarded">Returns whether a node port or a pod's host port has the port of a rule.</param>
/// <param name="cache">Keeps the owners of the ports across restarts.</param>
internal sealed class LoadBalancerPorts(
    Func<DnatRule, bool> isForwarded, NetworkCache cache, TimeProvider time, ILogger logger) : IAsyncDisposable
{
    private readonly PortGuard _guard = new(time);
    private readonly Dictionary<(byte Protocol, int Port), PortProxy> _sockets = [];
    private IReadOnlyDictionary<string, string> _owners = cache.PortOwners;

    /// <summary>The rules of the ports that are open.</summary>
    public IEnumerable<DnatRule> Rules => _sockets.Values.Select(socket => socket.Rule);

    /// <summary>Opens all ports of each Service, or none of them, and closes all other ports.</summary>
    /// <param name="wanted">Oldest first. A Service that already has a port keeps it, whatever its age.</param>
    /// <returns>The error of each Service that is not exposed.</returns>
    public async Task<Dictionary<ObjectName, string>> SetAsync(List<(ObjectName Service, List<DnatRule> Rules)> wanted)
    {
        var owners = wanted.SelectMany(one => one.Rules, (one, rule) => (one.Service, Port: NameOf(rule)))
            .Where(one => _owners.GetValueOrDefault(one.Port) == $"{one.Service}").Distinct()
            .ToDictionary(one => one.Port, one => one.Service);
        var errors = new Dictionary<ObjectName, string>();
        var open = new HashSet<(byte, int)>();
        foreach (var (service, rules) in wanted)
        {
            var error = rules.Select(rule => owners.GetValueOrDefault(NameOf(rule), service) is var owner
                && owner != service ? InUse(rule, owner, service) : ProblemOf(rule))
                .ToList().Find(problem => problem is not null) ?? Open(rules.Where(NeedsSocket));
            if (error is not null)
            {
                errors[service] = error;
                continue;
            }

            foreach (var rule in rules)
            {
                owners[NameOf(rule)] = service;
                if (NeedsSocket(rule)) open.Add(KeyOf(rule));
            }
        }

        // A Service with an error stays the owner of its earlier ports, or its clients would reach another namespace.
        cache.PortOwners = _owners = owners.ToDictionary(one => one.Key, one => $"{one.Value}");
        await CloseAsync([.. _sockets.Keys.Where(key => !open.Contains(key))]);
        return errors;
    }

    public bool IsOwner(ObjectName service, byte protocol, int port) =>
        _owners.GetValueOrDefault(NameOf(protocol, port)) == $"{service}";

    /// <summary>Returns whether a rule's port belongs to a Service of this namespace. Thread-safe.</summary>
    public static bool IsOwnedBy(string? @namespace, DnatRule rule, NetworkCache cache) =>
        cache.PortOwners.GetValueOrDefault(NameOf(rule))?.Split('/')[0] == @namespace;

    public async ValueTask DisposeAsync() => await CloseAsync([.. _sockets.Keys]);

    private static (byte Protocol, int Port) KeyOf(DnatRule rule) => (rule.Protocol, rule.Port);

    private static string NameOf(DnatRule rule) => NameOf(rule.Protocol, rule.Port);

    private static string NameOf(byte protocol, int port) => $"{protocol}/{port}";

    // The event's readers may have no access to the other namespace.
    private static string InUse(DnatRule rule, ObjectName owner, ObjectName service) =>
        $"port {rule.Port} is in use by "
        + (owner.Namespace == service.Namespace ? $"Service {owner}" : "a Service in another namespace");

    // A Service without pods leaves its port free, because a host process among its future pods may need it.
    private static bool NeedsSocket(DnatRule rule) => rule.PortUse == LoadBalancerUse.Proxied;

    private string? ProblemOf(DnatRule rule)
    {
        if (rule.Protocol == DnatRule.Sctp) return $"port {rule.Port} is SCTP, and only TCP and UDP are supported";
        if (rule is { Protocol: DnatRule.Udp, Port: NodeTunnel.Port }) return $"port {rule.Port} is in use by VXLAN";
        if (isForwarded(rule)) return $"port {rule.Port} is in use as a hostPort or nodePort";
        if (rule.PortUse == LoadBalancerUse.BoundByPod)
        {
            return rule.Sources.IsEmpty ? null
                : $"a pod on the host's network listens on port {rule.Port}, which bypasses loadBalancerSourceRanges";
        }

        return _sockets.ContainsKey(KeyOf(rule)) ? null : _guard.Check(new IPEndPoint(rule.Address!, rule.Port),
            rule.Protocol == DnatRule.Tcp ? SocketType.Stream : SocketType.Dgram);
    }

    private string? Open(IEnumerable<DnatRule> rules)
    {
        foreach (var rule in rules)
        {
            try
            {
                if (_sockets.TryGetValue(KeyOf(rule), out var socket)) socket.Rule = rule;
                else _sockets[KeyOf(rule)] = new(rule, time, logger);
            }
            catch (SocketException error)
            {
                return $"cannot listen on port {rule.Port}: {error.Message}";
            }
        }

        return null;
    }

    private async Task CloseAsync(List<(byte, int)> keys)
    {
        foreach (var key in keys)
        {
            if (_sockets.Remove(key, out var socket)) await socket.DisposeAsync();
        }
    }
}
