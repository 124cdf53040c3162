using System.Collections.Immutable;
using System.Net;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Networks;

/// <summary>New connections to one port go to pods, by chance to one of several.</summary>
/// <param name="Address">The address that clients use. Null: each address of this machine.</param>
/// <param name="Protocol">The number in a packet.</param>
/// <param name="Targets">Empty: connections are rejected, unless <see cref="DropsPackets"/>.</param>
internal sealed record Forward(IPAddress? Address, byte Protocol, int Port, ImmutableArray<IPEndPoint> Targets)
{
    public const byte Tcp = 6, Udp = 17, Sctp = 132;

    /// <summary>Clients go to targets by the last byte of their address, and not by chance: <c>sessionAffinity</c>.
    /// </summary>
    public bool IsSticky { get; init; }

    /// <summary>Without targets, drops packets: a traffic policy <c>Local</c> whose pods are all on other
    /// nodes.</summary>
    public bool DropsPackets { get; init; }

    /// <summary>Its <see cref="Address"/>, if any, is one that the host has already.</summary>
    public bool IsHostPort { get; init; }

    /// <summary>Terminating pods that get no new clients, and keep the UDP flows they have.</summary>
    public ImmutableArray<IPEndPoint> Draining { get; init; } = [];

    /// <summary>The target of the clients whose address ends with this byte. There must be a target.</summary>
    /// <remarks>Rendezvous hashing (Thaler and Ravishankar, 1998): all nodes agree without a memory, and a client moves
    /// only when its target goes, or to a target that is new.</remarks>
    public IPEndPoint TargetFor(byte client) => Targets.MaxBy(target =>
    {
        // The finalizer of SplitMix64.
        var mixed = (ulong)BitConverter.ToUInt32(target.Address.GetAddressBytes()) << 8 | client;
        mixed = unchecked((mixed ^ mixed >> 30) * 0xbf58476d1ce4e5b9);
        mixed = unchecked((mixed ^ mixed >> 27) * 0x94d049bb133111eb);
        return mixed ^ mixed >> 31;
    })!;

    /// <summary>The number of a protocol in Kubernetes' words; null means TCP.</summary>
    public static byte ProtocolOf(string? name) => name switch
    {
        "UDP" => Udp,
        "SCTP" => Sctp,
        _ => Tcp,
    };

    /// <summary>The ports of the machine that lead to a pod: <c>hostPort</c>.</summary>
    public static IEnumerable<Forward> ToPod(Pod pod, IPAddress address) =>
        pod.Spec.InitContainers.Concat(pod.Spec.Containers).SelectMany(container => container.Ports)
            .Where(port => port.HostPort is > 0)
            .Select(port => new Forward(IPAddress.TryParse(port.HostIP, out var own) && !own.Equals(IPAddress.Any)
                ? own : null, ProtocolOf(port.Protocol), port.HostPort!.Value, [new(address, port.Port)])
            {
                IsHostPort = true,
            });
}
