using System.Text.RegularExpressions;

namespace ControlPlane.Cli.Setup.Firewalls;

/// <summary>Parses the output of <c>iptables-save -t filter</c>. Pure.</summary>
internal static partial class IptablesParser
{
    // These match nothing by themselves, so only their options count.
    private static readonly string[] KnownModules =
        ["tcp", "udp", "multiport", "conntrack", "state", "addrtype", "comment"];

    public static FirewallTable Parse(string text, bool isLegacy)
    {
        var table = new FirewallTable(isLegacy ? "iptables-legacy" : "iptables", isOpenedByAgent: !isLegacy)
        {
            IsLegacy = isLegacy,
        };
        foreach (var line in text.Split('\n'))
        {
            string[] words = [.. Word().Matches(line).Select(word => word.Value)];
            if (words is [[':', .. var name], var policy, ..])
            {
                var hook = policy == "-" ? null : name.ToLowerInvariant();
                table.Chains[name] = new() { Hook = hook, DropsByPolicy = policy == "DROP" };
            }
            else if (words is ["-A", var chainName, ..] && table.Chains.TryGetValue(chainName, out var chain))
            {
                chain.Rules.Add(ParseRule(line, new Queue<string>(words[2..])));
            }
        }

        return table;
    }

    private static FirewallRule ParseRule(string line, Queue<string> words)
    {
        var matches = new List<RuleMatch>();
        var isNegated = false;
        while (words.TryDequeue(out var word))
        {
            var value = word != "!" && words.TryPeek(out var next) && next is not ("!" or ['-', ..])
                ? words.Dequeue() : "";
            if (word is "-j" or "-g") return new(line, matches, VerdictOf(word, value), value);
            var isIgnored = word is "!" or "--comment" || (word == "-m" && KnownModules.Contains(value));
            if (!isIgnored) matches.Add(new RuleMatch(FieldOf(word), isNegated, value.Split(',')));
            isNegated = word == "!";
        }

        return new(line, matches, Verdict.None);
    }

    // A jump to something that is no chain, such as LOG, has no effect.
    private static Verdict VerdictOf(string option, string target) => target switch
    {
        "ACCEPT" or "NFQUEUE" => Verdict.Accept,
        "DROP" or "REJECT" => Verdict.Drop,
        "RETURN" => Verdict.Return,
        _ => option == "-g" ? Verdict.Goto : Verdict.Jump,
    };

    private static PacketField FieldOf(string option) => option switch
    {
        "-p" => PacketField.Protocol,
        "--dport" or "--dports" => PacketField.Port,
        "-s" => PacketField.Source,
        "-d" => PacketField.Destination,
        "-i" => PacketField.In,
        "-o" => PacketField.Out,
        "--ctstate" or "--state" => PacketField.State,
        "--dst-type" => PacketField.DestinationType,
        _ => PacketField.Unknown,
    };

    [GeneratedRegex("""
        "(\\.|[^"\\])*"|\S+
        """)]
    private static partial Regex Word();
}
