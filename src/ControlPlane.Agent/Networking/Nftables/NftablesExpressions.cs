using System.Net;
using System.Text;
using ControlPlane.Agent.Networking.Netlink;

namespace ControlPlane.Agent.Networking.Nftables;

/// <summary>
/// Builds nftables expressions. Register 1 holds 16 bytes, and registers 8 to 11 alias its four 32-bit words.
/// </summary>
internal static class NftablesExpressions
{
    public const int AddressType = 7, ProtocolType = 12, PortType = 13;
    public const int TypeBits = 6;
    public const int ProtocolPortType = ProtocolType << TypeBits | PortType;
    public const int DestinationType = AddressType << 2 * TypeBits | ProtocolPortType;

    private const int Register1 = 1, Word0 = 8, Word1 = 9, Word2 = 10;
    private const int Link = 4, OutputLink = 5, LinkName = 6, OutputName = 7, Protocol = 16;
    private const int NetworkHeader = 1, TransportHeader = 2;
    private const int SourceAt = 12, DestinationAt = 16, AddressBytes = 4;

    /// <summary>Returns a number in network byte order.</summary>
    public static byte[] BytesOf(uint number) => BitConverter.GetBytes(IPAddress.HostToNetworkOrder((int)number));

    /// <summary>Returns a key of <see cref="DestinationType"/>, or of <see cref="ProtocolPortType"/>.</summary>
    /// <param name="address">Empty for the latter.</param>
    public static byte[] KeyOf(byte[] address, byte protocol, int port) =>
        [.. address, protocol, 0, 0, 0, (byte)(port >> 8), (byte)port, 0, 0];

    /// <summary>Looks up the source or destination address in a verdict map.</summary>
    public static void DispatchByAddress(this NetlinkMessage rule, bool isSource, string map)
    {
        rule.LoadAddress(isSource);
        rule.LookUp(map, Register1, 0);
    }

    /// <summary>Looks up the destination address, protocol and port in a verdict map.</summary>
    public static void DispatchByDestination(this NetlinkMessage rule, string map)
    {
        rule.Load(Word0, NetworkHeader, DestinationAt, AddressBytes);
        rule.LoadMeta(Word1, Protocol);
        rule.Load(Word2, TransportHeader, 2, 2);
        rule.LookUp(map, Word0, 0);
    }

    /// <summary>Looks up the protocol and port in a verdict map, for packets to a local address.</summary>
    public static void DispatchByPort(this NetlinkMessage rule, string map)
    {
        rule.RequireLocalAddress(isSource: false);
        rule.LoadMeta(Word0, Protocol);
        rule.Load(Word1, TransportHeader, 2, 2);
        rule.LookUp(map, Word0, 0);
    }

    /// <summary>Matches packets whose (source, destination) pair is in a set.</summary>
    public static void RequirePair(this NetlinkMessage rule, string set)
    {
        rule.Load(Word0, NetworkHeader, SourceAt, AddressBytes);
        rule.Load(Word1, NetworkHeader, DestinationAt, AddressBytes);
        rule.LookUp(set, Word0, null);
    }

    public static void RequireSource(this NetlinkMessage rule, IPNetwork network, bool isIn = true) =>
        rule.RequireAddress(SourceAt, network, isIn);

    public static void RequireDestination(this NetlinkMessage rule, IPNetwork network, bool isIn = true) =>
        rule.RequireAddress(DestinationAt, network, isIn);

    /// <summary>Matches packets whose source or destination address belongs to this host.</summary>
    public static void RequireLocalAddress(this NetlinkMessage rule, bool isSource)
    {
        const uint kindOfAddress = 3, bySource = 1, byDestination = 2;
        rule.Add("fib", data => data.PutBigEndian(1, Register1).PutBigEndian(2, kindOfAddress)
            .PutBigEndian(3, isSource ? bySource : byDestination));
        rule.Compare([2, 0, 0, 0]);
    }

    public static void RequireAddressIn(this NetlinkMessage rule, bool isSource, string set)
    {
        rule.LoadAddress(isSource);
        rule.LookUp(set, Register1, null);
    }

    /// <summary>Matches an inclusive range of source or destination addresses.</summary>
    public static void RequireAddresses(this NetlinkMessage rule, bool isSource, uint first, uint last)
    {
        rule.LoadAddress(isSource);
        rule.CompareRange(BytesOf(first), BytesOf(last));
    }

    public static void RequireProtocol(this NetlinkMessage rule, byte protocol)
    {
        rule.LoadMeta(Register1, Protocol);
        rule.Compare([protocol]);
    }

    /// <summary>Matches a protocol and an inclusive range of destination ports.</summary>
    public static void RequirePorts(this NetlinkMessage rule, byte protocol, int first, int last)
    {
        rule.RequireProtocol(protocol);
        rule.Load(Register1, TransportHeader, 2, 2);
        rule.CompareRange(BytesOf((uint)first)[2..], BytesOf((uint)last)[2..]);
    }

    /// <summary>Matches up to 16 bytes at an offset from the start of the transport header.</summary>
    public static void RequirePayload(this NetlinkMessage rule, int offset, byte[] value)
    {
        rule.Load(Register1, TransportHeader, offset, value.Length);
        rule.Compare(value);
    }

    /// <summary>Adds the source address to a dynamic set. If that is full, the rest of the rule is skipped.</summary>
    public static void RecordSource(this NetlinkMessage rule, string set)
    {
        const uint update = 1;
        rule.LoadAddress(isSource: true);
        rule.Add("dynset", data => data.PutString(1, set).PutBigEndian(3, update).PutBigEndian(4, Register1));
    }

    /// <summary>Matches packets that arrived on an interface whose name has this prefix.</summary>
    public static void RequireInputPrefix(this NetlinkMessage rule, string prefix)
    {
        rule.LoadMeta(Register1, LinkName);
        rule.Compare(Encoding.ASCII.GetBytes(prefix));
    }

    /// <summary>Matches packets that arrived on the interface with this index.</summary>
    public static void RequireInput(this NetlinkMessage rule, int link)
    {
        rule.LoadMeta(Register1, Link);
        rule.Compare(BitConverter.GetBytes(link));
    }

    /// <summary>Matches packets that leave on the interface with this index.</summary>
    public static void RequireOutput(this NetlinkMessage rule, int link)
    {
        rule.LoadMeta(Register1, OutputLink);
        rule.Compare(BitConverter.GetBytes(link));
    }

    /// <summary>Matches packets that leave on an interface whose name does not have this prefix.</summary>
    public static void RequireOtherOutput(this NetlinkMessage rule, string prefix)
    {
        rule.LoadMeta(Register1, OutputName);
        rule.Compare(Encoding.ASCII.GetBytes(prefix), isEqual: false);
    }

    /// <summary>Matches packets whose source address is not routed to the interface on which they arrived.</summary>
    public static void RequireNoReversePath(this NetlinkMessage rule)
    {
        const uint outputLink = 1, bySourceAndInput = 1 | 8;
        rule.Add("fib",
            data => data.PutBigEndian(1, Register1).PutBigEndian(2, outputLink).PutBigEndian(3, bySourceAndInput));
        rule.Compare(new byte[sizeof(int)]);
    }

    /// <summary>Matches packets whose source address ends in the given byte.</summary>
    public static void RequireSourceEnding(this NetlinkMessage rule, byte last)
    {
        rule.Load(Register1, NetworkHeader, SourceAt + AddressBytes - 1, 1);
        rule.Compare([last]);
    }

    /// <summary>Matches packets that did not arrive on the loopback interface.</summary>
    public static void RequireNotFromLoopback(this NetlinkMessage rule)
    {
        rule.LoadMeta(Register1, Link);
        rule.Compare(BitConverter.GetBytes(RouteMessages.LoopbackLink), isEqual: false);
    }

    /// <summary>Matches packets of connections that were DNATed, or of the others.</summary>
    public static void RequireDnat(this NetlinkMessage rule, bool isTranslated = true)
    {
        const uint status = 2;
        const byte hasOtherDestination = 0x20;
        rule.Add("ct", data => data.PutBigEndian(1, Register1).PutBigEndian(2, status));
        rule.Mask([hasOtherDestination, 0, 0, 0]);
        rule.Compare(new byte[AddressBytes], isEqual: !isTranslated);
    }

    /// <summary>Matches packets in conntrack state NEW.</summary>
    public static void RequireNewConnection(this NetlinkMessage rule) => rule.RequireStates(8);

    /// <summary>Matches packets in conntrack state ESTABLISHED or RELATED.</summary>
    public static void RequireEstablished(this NetlinkMessage rule) => rule.RequireStates(2 | 4);

    /// <summary>Writes <c>-m conntrack --ctstate RELATED,ESTABLISHED,DNAT</c> as iptables does.</summary>
    public static void RequireEstablishedOrDnatAsIptables(this NetlinkMessage rule)
    {
        // xt_conntrack_mtinfo3, from linux/netfilter/xt_conntrack.h.
        const int sizeBytes = 168, flagsAt = 146, statesAt = 150;
        const ushort byState = 1, states = 2 | 4 | 128;
        var info = new byte[sizeBytes];
        BitConverter.GetBytes(byState).CopyTo(info, flagsAt);
        BitConverter.GetBytes(states).CopyTo(info, statesAt);
        rule.AddIptablesMatch("conntrack", revision: 3, info);
    }

    /// <summary>Writes <c>-p tcp --dport</c> as iptables does. The rule needs a <c>compatProtocol</c>.</summary>
    public static void RequireTcpPortAsIptables(this NetlinkMessage rule, ushort port)
    {
        // xt_tcp, from linux/netfilter/xt_tcpudp.h: the ranges of source and destination ports, and padded flags.
        ushort[] fields = [0, ushort.MaxValue, port, port, 0, 0, 0, 0];
        rule.RequireProtocol(DnatRule.Tcp);
        rule.AddIptablesMatch("tcp", revision: 0, [.. fields.SelectMany(value => BitConverter.GetBytes(value))]);
    }

    /// <summary>Rejects TCP with a reset, which unlike ICMP is not rate-limited.</summary>
    public static void ResetTcp(this NetlinkMessage rule)
    {
        const uint reset = 1;
        rule.LoadMeta(Register1, Protocol);
        rule.Compare([DnatRule.Tcp]);
        rule.Add("reject", data => data.PutBigEndian(1, reset));
    }

    /// <summary>Rejects with ICMP port unreachable.</summary>
    public static void Reject(this NetlinkMessage rule)
    {
        const byte unreachable = 0, port = 3;
        rule.Add("reject", data => data.PutBigEndian(1, unreachable).Put(2, port));
    }

    /// <summary>Randomly matches one in <c>oneIn</c> packets.</summary>
    public static void RequireOneIn(this NetlinkMessage rule, int oneIn)
    {
        const uint random = 1;
        rule.Add("numgen", data =>
            data.PutBigEndian(1, Register1).PutBigEndian(2, (uint)oneIn).PutBigEndian(3, random).PutBigEndian(4, 0));
        rule.Compare(new byte[AddressBytes]);
    }

    /// <summary>DNATs the connection to a target.</summary>
    public static void Dnat(this NetlinkMessage rule, IPEndPoint target)
    {
        const uint destination = 1, ipv4 = 2;
        rule.Set(Word0, target.Address.GetAddressBytes());
        rule.Set(Word1, [(byte)(target.Port >> 8), (byte)target.Port]);
        rule.Add("nat", data => data.PutBigEndian(1, destination).PutBigEndian(2, ipv4).PutBigEndian(3, Word0)
            .PutBigEndian(4, Word0).PutBigEndian(5, Word1).PutBigEndian(6, Word1));
    }

    /// <summary>SNATs the connection to the address of the outgoing interface.</summary>
    public static void Masquerade(this NetlinkMessage rule) => rule.Add("masq", _ => { });

    /// <summary>Masquerades with a source port from 1024 to 65535. A free port in that range is kept.</summary>
    public static void MasqueradeUnprivileged(this NetlinkMessage rule)
    {
        const uint hasPortRange = 2;
        rule.Set(Word0, BytesOf(1024)[2..]);
        rule.Set(Word1, BytesOf(IPEndPoint.MaxPort)[2..]);
        rule.Add("masq", data => data.PutBigEndian(1, hasPortRange).PutBigEndian(2, Word0).PutBigEndian(3, Word1));
    }

    public static void Count(this NetlinkMessage rule) => rule.Add("counter", _ => { });

    public static void Drop(this NetlinkMessage rule) => rule.AddVerdict(0);

    public static void Accept(this NetlinkMessage rule) => rule.AddVerdict(1);

    /// <summary>Evaluates another chain, and continues in this one unless that accepts or drops the packet.</summary>
    public static void Jump(this NetlinkMessage rule, string chain)
    {
        const uint jump = unchecked((uint)-3);
        rule.Add("immediate", data => data.PutBigEndian(1, 0)
            .Nest(2, value => value.Nest(2, verdict => verdict.PutBigEndian(1, jump).PutString(2, chain))));
    }

    /// <summary>Writes a <c>goto</c> verdict as the value of a map element.</summary>
    public static void GoTo(this NetlinkMessage element, string chain)
    {
        const uint goTo = unchecked((uint)-4);
        element.Nest(2, verdict => verdict.PutBigEndian(1, goTo).PutString(2, chain));
    }

    private static void AddIptablesMatch(this NetlinkMessage rule, string name, uint revision, byte[] info) =>
        rule.Add("match", data => data.PutString(1, name).PutBigEndian(2, revision).Put(3, info));

    private static void AddVerdict(this NetlinkMessage rule, uint code) => rule.Add("immediate", data =>
        data.PutBigEndian(1, 0).Nest(2, value => value.Nest(2, verdict => verdict.PutBigEndian(1, code))));

    private static void RequireAddress(
        this NetlinkMessage rule, int offset, IPNetwork network, bool isIn, int header = NetworkHeader)
    {
        rule.Load(Register1, header, offset, AddressBytes);
        var mask = (int)((long)uint.MaxValue << 32 - network.PrefixLength);
        rule.Mask(BitConverter.GetBytes(IPAddress.HostToNetworkOrder(mask)));
        rule.Compare(network.BaseAddress.GetAddressBytes(), isIn);
    }

    private static void RequireStates(this NetlinkMessage rule, byte states)
    {
        const uint state = 0;
        rule.Add("ct", data => data.PutBigEndian(1, Register1).PutBigEndian(2, state));
        rule.Mask([states, 0, 0, 0]);
        rule.Compare(new byte[AddressBytes], isEqual: false);
    }

    private static void LoadAddress(this NetlinkMessage rule, bool isSource) =>
        rule.Load(Register1, NetworkHeader, isSource ? SourceAt : DestinationAt, AddressBytes);

    private static void CompareRange(this NetlinkMessage rule, byte[] first, byte[] last) => rule.Add("range", data =>
        data.PutBigEndian(1, Register1).PutBigEndian(2, 0)
            .Nest(3, value => value.Put(1, first)).Nest(4, value => value.Put(1, last)));

    private static void Add(this NetlinkMessage rule, string name, Action<NetlinkMessage> write) =>
        rule.Nest(1, expression => expression.PutString(1, name).Nest(2, write));

    private static void Load(this NetlinkMessage rule, int register, int header, int offset, int length) =>
        rule.Add("payload", data => data.PutBigEndian(1, (uint)register).PutBigEndian(2, (uint)header)
            .PutBigEndian(3, (uint)offset).PutBigEndian(4, (uint)length));

    private static void LoadMeta(this NetlinkMessage rule, int register, int key) =>
        rule.Add("meta", data => data.PutBigEndian(1, (uint)register).PutBigEndian(2, (uint)key));

    private static void Set(this NetlinkMessage rule, int register, byte[] value) =>
        rule.Add("immediate", data => data.PutBigEndian(1, (uint)register).Nest(2, content => content.Put(1, value)));

    private static void Mask(this NetlinkMessage rule, byte[] mask) => rule.Add("bitwise", data =>
        data.PutBigEndian(1, Register1).PutBigEndian(2, Register1).PutBigEndian(3, AddressBytes)
            .Nest(4, value => value.Put(1, mask)).Nest(5, value => value.Put(1, new byte[AddressBytes])));

    private static void Compare(this NetlinkMessage rule, byte[] value, bool isEqual = true) => rule.Add("cmp", data =>
        data.PutBigEndian(1, Register1).PutBigEndian(2, isEqual ? 0u : 1u).Nest(3, content => content.Put(1, value)));

    private static void LookUp(this NetlinkMessage rule, string set, int from, int? to) => rule.Add("lookup", data =>
    {
        data.PutString(1, set).PutBigEndian(2, (uint)from);
        if (to is { } register) data.PutBigEndian(3, (uint)register);
    });
}
