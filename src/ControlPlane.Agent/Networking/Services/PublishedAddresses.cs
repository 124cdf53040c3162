using System.Collections.Immutable;
using System.Net;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Api.Kinds.Ingresses;

namespace ControlPlane.Agent.Networking.Services;

/// <summary>Moves the rules of Services to other addresses than the node's own. Pure.</summary>
internal static class PublishedAddresses
{
    /// <summary>Not 127.0.0.1, where the dashboard and the ingress of <c>dev</c> have popular ports.</summary>
    public static IPAddress LoopbackBalancer { get; } = new([127, 0, 0, 2]);

    /// <summary>Returns the rules of the load balancers that a floating address serves, on that address.</summary>
    public static IEnumerable<DnatRule> OnFloating(IEnumerable<DnatRule> balancers, IPAddress address) =>
        from rule in balancers
        where FloatingAddress.Serves($"{address}", rule.RequestedAddress, hasSourceRanges: !rule.Sources.IsEmpty)
        select rule with { Address = address };

    /// <summary>Returns the rules with load balancers and node ports on loopback, and the others unchanged.</summary>
    public static ImmutableArray<DnatRule> OnLoopback(IEnumerable<DnatRule> rules) =>
    [
        .. rules.Select(rule => rule switch
        {
            { PortUse: not null } => rule with { Address = LoopbackBalancer },
            { IsPortOfHost: true } => rule with { Address = IPAddress.Loopback },
            _ => rule,
        }),
    ];
}
