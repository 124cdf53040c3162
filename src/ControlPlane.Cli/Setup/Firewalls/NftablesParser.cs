using System.Text.RegularExpressions;

namespace ControlPlane.Cli.Setup.Firewalls;

/// <summary>Parses the output of <c>nft list ruleset</c>. Pure.</summary>
internal static partial class NftablesParser
{
    /// <summary>Returns the tables that see IPv4 packets, except those of agents.</summary>
    public static List<FirewallTable> Parse(string text)
    {
        var tables = new List<FirewallTable>();
        FirewallTable? table = null;
        FirewallChain? chain = null;
        foreach (var line in text.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            string[] words = [.. Word().Matches(line).Select(word => word.Value)];
            switch (words)
            {
                case ["table", var family, var name, ..]:
                    var isWanted = family is "ip" or "inet"
                        && !name.StartsWith("controlplane-", StringComparison.Ordinal);
                    table = isWanted ? NewTable(family, name) : null;
                    if (table is not null) tables.Add(table);
                    break;
                case ["chain", var name, ..] when table is not null:
                    chain = table.Chains[name] = new();
                    break;
                case ["}"]:
                    chain = null;
                    break;
                case ["type", "filter", "hook", var hook, ..] when chain is not null:
                    chain.Hook = hook;
                    chain.DropsByPolicy = words is [.., "policy", "drop;"];
                    break;
                default:
                    chain?.Rules.Add(ParseRule(line, words));
                    break;
            }
        }

        return tables;
    }

    private static FirewallTable NewTable(string family, string name) =>
        new($"nft table {family} {name}", family == "ip" && name == "filter") { IsFirewalld = name == "firewalld" };

    private static FirewallRule ParseRule(string line, string[] words)
    {
        var matches = new List<RuleMatch>();
        while (words.Length > 0)
        {
            if (VerdictOf(words[0]) is not Verdict.None and var verdict)
            {
                return new(line, matches, verdict, words.ElementAtOrDefault(1) ?? "");
            }

            if (words is ["ct", "state", "vmap", var map, ..] && !map.Contains("new", StringComparison.Ordinal)) break;

            // Any other verdict map might accept the packet.
            if (words.Take(3).Contains("vmap")) return new(line, [.. matches, RuleMatch.Unknown], Verdict.Accept);
            words = ParseExpression(words, matches);
        }

        return new(line, matches, Verdict.None);
    }

    /// <returns>The words after the expression.</returns>
    private static string[] ParseExpression(string[] words, List<RuleMatch> matches)
    {
        if (words is ["counter", "packets", _, "bytes", _, ..]) return words[5..];
        if (words is ["log", "prefix", _, ..]) return words[3..];
        if (words[0] is "counter" or "log") return words[1..];
        if (words[0] is "tcp" or "udp" or "icmp" or "icmpv6") matches.Add(new(PacketField.Protocol, false, words[0]));
        if (words[0] == "ip6") matches.Add(new(PacketField.Family, false, "ipv6"));
        var field = FieldOf(words[0], words.ElementAtOrDefault(1));
        var rest = words.Skip(field is PacketField.Unknown or PacketField.In or PacketField.Out ? 1 : 2).ToArray();
        var isNegated = rest is ["!=", ..];
        if (isNegated) rest = rest[1..];

        // A concatenation, a mask or an order is not a plain comparison.
        if (field == PacketField.Unknown || rest is [] or [['.' or '&' or '<' or '>', ..], ..])
        {
            matches.Add(RuleMatch.Unknown);
            return rest;
        }

        var values = rest[0].Split([',', '{', '}', '"', ' '], StringSplitOptions.RemoveEmptyEntries);
        matches.Add(new(field, isNegated, values));
        return rest[1..];
    }

    private static PacketField FieldOf(string first, string? second) => (first, second) switch
    {
        ("meta", "nfproto") => PacketField.Family,
        ("meta", "l4proto") or ("ip", "protocol") => PacketField.Protocol,
        ("tcp" or "udp" or "th", "dport") => PacketField.Port,
        ("ip", "saddr") => PacketField.Source,
        ("ip", "daddr") => PacketField.Destination,
        ("iif" or "iifname", _) => PacketField.In,
        ("oif" or "oifname", _) => PacketField.Out,
        // The only status that a new connection can have is dnat, which iptables treats as a state.
        ("ct", "state" or "status") => PacketField.State,
        _ => PacketField.Unknown,
    };

    private static Verdict VerdictOf(string word) => word switch
    {
        "accept" or "queue" => Verdict.Accept,
        "drop" or "reject" => Verdict.Drop,
        "return" => Verdict.Return,
        "jump" => Verdict.Jump,
        "goto" => Verdict.Goto,
        _ => Verdict.None,
    };

    [GeneratedRegex("""
        "[^"]*"|\{[^}]*\}|\S+
        """)]
    private static partial Regex Word();
}
