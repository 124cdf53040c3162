using System.Buffers.Binary;
using System.Text;

namespace ControlPlane.Agent.Networks;

/// <summary>Reads the kernel's rules for packets of IPv4. Each member throws <see cref="NetlinkException"/> when the
/// kernel refuses.</summary>
internal static class RuleQueries
{
    private const int GetTable = 1, GetChain = 4, GetRule = 7;
    private const int All = 0x300;

    /// <summary>The names of all tables.</summary>
    public static List<string> Tables(NetlinkSocket socket) =>
        [.. Ask(socket, "list the tables", GetTable, All, RuleBatch.Message()).Select(table => TextOf(table, 1))];

    /// <summary>Whether a chain drops the packets that no rule of it decides on. False when there is none.</summary>
    public static bool DropsByPolicy(NetlinkSocket socket, string table, string chain)
    {
        const int policy = 5;
        try
        {
            return Ask(socket, $"read chain {chain}", GetChain, 0, RuleBatch.Message().Text(1, table).Text(3, chain))
                .Any(found => NetlinkAttributes.OfNetfilter(found, policy) is [0, 0, 0, 0]);
        }
        catch (NetlinkException refusal) when (refusal.IsAbsent)
        {
            return false;
        }
    }

    /// <summary>The rules of a chain, each with the number by which it can be removed.</summary>
    public static List<(ulong Handle, byte[] Bytes)> Rules(NetlinkSocket socket, string table, string chain) =>
    [
        .. Ask(socket, $"list the rules of {chain}", GetRule, All, RuleBatch.Message().Text(1, table).Text(2, chain))
            .Select(rule => (BinaryPrimitives.ReadUInt64BigEndian(NetlinkAttributes.OfNetfilter(rule, 3)), rule)),
    ];

    private static List<byte[]> Ask(NetlinkSocket socket, string purpose, int type, int flags, NetlinkMessage content)
    {
        socket.Add(purpose, RuleBatch.Subsystem << 8 | type, flags, content);
        return socket.Send();
    }

    private static string TextOf(byte[] message, int type) =>
        Encoding.UTF8.GetString(NetlinkAttributes.OfNetfilter(message, type)).TrimEnd('\0');
}
