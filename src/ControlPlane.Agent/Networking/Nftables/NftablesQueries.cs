using System.Buffers.Binary;
using System.Text;
using ControlPlane.Agent.Networking.Netlink;

namespace ControlPlane.Agent.Networking.Nftables;

/// <summary>Queries the IPv4 nftables ruleset. All methods throw <see cref="NetlinkException"/> on failure.</summary>
internal static class NftablesQueries
{
    private const int GetTable = 1, GetChain = 4, GetRule = 7, GetElements = 13;
    private const int Dump = 0x300;

    /// <summary>Returns the names of all tables.</summary>
    public static List<string> Tables(NetlinkSocket socket) =>
        [.. Query(socket, "list the tables", GetTable, Dump, NftablesBatch.Message()).Select(
            table => StringOf(table, 1))];

    /// <summary>Returns whether a chain's policy is DROP. Returns false if the chain does not exist.</summary>
    public static bool DropsByPolicy(NetlinkSocket socket, string table, string chain)
    {
        const int policy = 5;
        try
        {
            return Query(socket, $"read chain {chain}", GetChain, 0,
                NftablesBatch.Message().PutString(1, table).PutString(3, chain))
                .Any(found => NetlinkAttributes.OfNetfilter(found, policy) is [0, 0, 0, 0]);
        }
        catch (NetlinkException rejection) when (rejection.IsNotFound)
        {
            return false;
        }
    }

    /// <summary>Returns the rules of a chain, with the handles needed to remove them.</summary>
    public static List<(ulong Handle, byte[] Bytes)> Rules(NetlinkSocket socket, string table, string chain) =>
    [
        .. Query(socket, $"list the rules of {chain}", GetRule, Dump,
            NftablesBatch.Message().PutString(1, table).PutString(2, chain))
            .Select(rule => (BinaryPrimitives.ReadUInt64BigEndian(NetlinkAttributes.OfNetfilter(rule, 3)), rule)),
    ];

    /// <summary>Returns the keys of a set, or none if it does not exist.</summary>
    public static List<byte[]> Keys(NetlinkSocket socket, string table, string set)
    {
        try
        {
            var request = NftablesBatch.Message().PutString(1, table).PutString(2, set);
            return
            [
                .. from reply in Query(socket, $"list set {set}", GetElements, Dump, request)
                   from element in NetlinkAttributes.Items(NetlinkAttributes.OfNetfilter(reply, 3))
                   select NetlinkAttributes.Find(NetlinkAttributes.Find(element, 1), 1).ToArray(),
            ];
        }
        catch (NetlinkException rejection) when (rejection.IsNotFound)
        {
            return [];
        }
    }

    private static List<byte[]> Query(NetlinkSocket socket, string purpose, int type, int flags, NetlinkMessage content)
    {
        socket.Add(purpose, NftablesBatch.Subsystem << 8 | type, flags, content);
        return socket.Send();
    }

    private static string StringOf(byte[] message, int type) =>
        Encoding.UTF8.GetString(NetlinkAttributes.OfNetfilter(message, type)).TrimEnd('\0');
}
