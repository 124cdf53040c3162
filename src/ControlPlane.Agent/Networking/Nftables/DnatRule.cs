using System.Collections.Immutable;
using System.Net;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Networking.Nftables;

/// <summary>A DNAT rule that sends each new connection to a port to a randomly chosen pod.</summary>
/// <param name="Address">The destination address, or null for any local address.</param>
/// <param name="Protocol">The IP protocol number.</param>
/// <param name="Targets">
/// The backends. If empty, connections are rejected, unless <see cref="DropsPackets"/> is set.
/// </param>
internal sealed record DnatRule(IPAddress? Address, byte Protocol, int Port, ImmutableArray<IPEndPoint> Targets)
{
    public const byte Tcp = 6, Udp = 17, Sctp = 132;

    /// <summary>
    /// Whether to pick the target by the last byte of the client's address instead of randomly
    /// (<c>sessionAffinity</c>).
    /// </summary>
    public bool IsSticky { get; init; }

    /// <summary>
    /// Whether to drop packets if there are no targets, as for a <c>Local</c> traffic policy whose pods are all on
    /// other nodes.
    /// </summary>
    public bool DropsPackets { get; init; }

    /// <summary>
    /// Whether this is a host port or a node port. Its <see cref="Address"/>, if any, already belongs to the host.
    /// </summary>
    public bool IsPortOfHost { get; init; }

    /// <summary>Whether <see cref="Address"/> is a cluster IP, which is meant only for pods and nodes.</summary>
    public bool IsClusterIp { get; init; }

    /// <summary>Whether the target is a database's primary, whose clients must leave it once it is replaced.</summary>
    public bool LeadsToPrimary { get; init; }

    /// <summary>How a LoadBalancer uses the port on this node. Null for other rules.</summary>
    public LoadBalancerUse? PortUse { get; init; }

    /// <summary>A LoadBalancer's <c>loadBalancerIP</c>. Null for other rules.</summary>
    public string? RequestedAddress { get; init; }

    /// <summary>The clients that may connect. If empty, all may.</summary>
    public ImmutableArray<IPNetwork> Sources { get; init; } = [];

    /// <summary>Terminating pods, which get no new clients but keep their existing UDP flows.</summary>
    public ImmutableArray<IPEndPoint> Draining { get; init; } = [];

    /// <summary>
    /// Returns the target for clients whose address ends in the given byte. There must be at least one target.
    /// </summary>
    /// <remarks>
    /// Uses rendezvous hashing (Thaler and Ravishankar, 1998): all nodes agree without shared state, and a client moves
    /// only if its target is removed or to a newly added one.
    /// </remarks>
    public IPEndPoint TargetFor(byte client) => Targets.MaxBy(target =>
    {
        // The finalizer of SplitMix64.
        var mixed = (ulong)BitConverter.ToUInt32(target.Address.GetAddressBytes()) << 8 | client;
        mixed = unchecked((mixed ^ mixed >> 30) * 0xbf58476d1ce4e5b9);
        mixed = unchecked((mixed ^ mixed >> 27) * 0x94d049bb133111eb);
        return mixed ^ mixed >> 31;
    })!;

    /// <summary>Returns the rule without the targets in some ranges, or itself if none would be left.</summary>
    public DnatRule Avoiding(ImmutableArray<IPNetwork> ranges)
    {
        if (ranges.IsEmpty) return this;
        var others = Targets.RemoveAll(target => ranges.Any(range => range.Contains(target.Address)));
        return others.IsEmpty ? this : this with { Targets = others };
    }

    /// <summary>Converts a Kubernetes protocol name to its IP protocol number. Null means TCP.</summary>
    public static byte ProtocolOf(string? name) => name switch
    {
        "UDP" => Udp,
        "SCTP" => Sctp,
        _ => Tcp,
    };

    /// <summary>Returns the rules for a pod's <c>hostPort</c> entries.</summary>
    public static IEnumerable<DnatRule> ForHostPorts(Pod pod, IPAddress address) =>
        pod.Spec.InitContainers.Concat(pod.Spec.Containers).SelectMany(container => container.Ports)
            .Where(port => port.HostPort is > 0)
            .Select(port => new DnatRule(ApiAddresses.HostIP(port.HostIP) is { } own && !own.Equals(IPAddress.Any)
                ? own : null, ProtocolOf(port.Protocol), port.HostPort!.Value, [new(address, port.Port)])
            {
                IsPortOfHost = true,
            });
}

internal enum LoadBalancerUse
{
    /// <summary>The Service has no endpoints.</summary>
    Idle,

    Proxied,

    /// <summary>One of the Service's pods uses the host's network and listens on the port itself.</summary>
    BoundByPod,
}
