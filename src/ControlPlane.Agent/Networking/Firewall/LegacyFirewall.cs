using System.Net;
using System.Net.Sockets;
using System.Text;

namespace ControlPlane.Agent.Networking.Firewall;

/// <summary>
/// Reads the <c>filter</c> table of iptables-legacy. The agent never writes it: the table can only be replaced as a
/// whole, which would race with Docker. The layouts are from <c>linux/netfilter_ipv4/ip_tables.h</c>.
/// </summary>
internal static class LegacyFirewall
{
    private const string Table = "filter";
    private const string TableNames = "/proc/thread-self/net/ip_tables_names";
    private const int GetInfo = 64, GetEntries = 65;

    // ipt_getinfo: for each hook, the offset of its chain's first rule, and of its policy.
    private const int InfoBytes = 84, FirstRulesAt = 36, PoliciesAt = 56, SizeAt = 80;
    private const int Input = 1, Forward = 2, Output = 3;

    // ipt_get_entries, and each ipt_entry in it.
    private const int NameBytes = 32, EntriesAt = 40;
    private const int SourceAt = 0, DestinationAt = 4, TargetOffsetAt = 88, NextOffsetAt = 90, VerdictAt = 32;
    private const int ProtocolAt = 80;
    private const int Drop = -1, Accept = -2;

    /// <summary>Returns the allow rules that are absent from chains whose policy is DROP.</summary>
    public static List<FirewallAllowRule> Missing(IEnumerable<FirewallAllowRule> rules)
    {
        try
        {
            // Querying a table that is not in use would make the kernel create it.
            if (!File.Exists(TableNames) || !File.ReadLines(TableNames).Contains(Table)) return [];
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            var info = NewRequest(InfoBytes);
            socket.GetRawSocketOption(0, GetInfo, info);
            var response = NewRequest(EntriesAt + BitConverter.ToInt32(info, SizeAt));
            info.AsSpan(SizeAt).CopyTo(response.AsSpan(NameBytes));
            socket.GetRawSocketOption(0, GetEntries, response);
            var entries = response[EntriesAt..];
            return [.. rules.Where(rule => IsMissing(rule, info, entries))];
        }
        catch (Exception rejection) when (rejection is SocketException or IOException or UnauthorizedAccessException)
        {
            // Not permitted, or the table changed between the two calls. The check is repeated later.
            return [];
        }
    }

    private static bool IsMissing(FirewallAllowRule rule, byte[] info, byte[] entries)
    {
        int Offset(int listAt, int hook) => BitConverter.ToInt32(info, listAt + hook * sizeof(int));
        int? VerdictOf(int entry) => entry + BitConverter.ToUInt16(entries, entry + TargetOffsetAt) is var target
            && entries[target + 2] == 0 ? BitConverter.ToInt32(entries, target + VerdictAt) : null;
        var hook = rule.Chain == FirewallAllowRule.Input ? Input : Forward;
        var policy = Offset(PoliciesAt, hook);
        if (VerdictOf(policy) != Drop) return false;
        for (var at = 0; at < entries.Length; at += BitConverter.ToUInt16(entries, at + NextOffsetAt))
        {
            // A rule that opens one port to pods, which needs a protocol, does not admit their other traffic.
            if (BitConverter.ToUInt16(entries, at + ProtocolAt) != 0) continue;

            // User-defined chains follow the built-in ones. "ufw allow" puts its rules there.
            var isReachable = at >= Offset(FirstRulesAt, hook) && at < policy || at > Offset(PoliciesAt, Output);
            var address = new IPAddress(entries.AsSpan(at + (rule.IsFromPods ? SourceAt : DestinationAt), 4));
            if (isReachable && address.Equals(rule.Pods.BaseAddress) && VerdictOf(at) == Accept) return false;
        }

        return true;
    }

    private static byte[] NewRequest(int sizeBytes)
    {
        var bytes = new byte[sizeBytes];
        Encoding.ASCII.GetBytes(Table, bytes);
        return bytes;
    }
}
