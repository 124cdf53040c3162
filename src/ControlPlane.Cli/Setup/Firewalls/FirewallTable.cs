using System.Net;

namespace ControlPlane.Cli.Setup.Firewalls;

/// <summary>The first packet of an IPv4 connection.</summary>
/// <param name="Hook"><c>input</c> or <c>forward</c>.</param>
/// <param name="Source">Null if it is not known.</param>
/// <param name="Out">The outgoing link. Empty for <c>input</c>.</param>
internal sealed record Packet(
    string Hook, string Protocol, int Port, IPAddress? Source, IPAddress Destination, string In, string Out = "")
{
    public bool IsFromOrToPod { get; init; }

    /// <summary>Whether a DNAT rule has changed its destination, which iptables matches as a state.</summary>
    public bool IsTranslated { get; init; }
}

internal enum Verdict
{
    None,
    Accept,
    Drop,
    Return,
    Jump,
    Goto,
}

/// <param name="Text">The rule as its tool prints it.</param>
/// <param name="Target">The chain of a jump or goto.</param>
internal sealed record FirewallRule(string Text, IReadOnlyList<RuleMatch> Matches, Verdict Verdict, string Target = "")
{
    /// <summary>Returns null if it depends on something unknown.</summary>
    public bool? AppliesTo(Packet packet) =>
        Matches.Aggregate((bool?)true, (all, match) => all & match.AppliesTo(packet));
}

internal sealed class FirewallChain
{
    /// <summary>The hook of a base chain, in lower case. Null for a regular chain.</summary>
    public string? Hook { get; set; }

    public bool DropsByPolicy { get; set; }

    public List<FirewallRule> Rules { get; } = [];
}

/// <param name="Cause">The rule or the policy that drops a packet, for messages.</param>
internal sealed record FirewallBlocker(FirewallTable Table, string Cause)
{
    public override string ToString() => $"{Cause} ({Table.Name})";
}

/// <summary>One table of iptables or nftables, which predicts what happens to a packet. Pure.</summary>
/// <param name="name">For messages, such as <c>nft table inet filter</c>.</param>
/// <param name="isOpenedByAgent">Whether the agent appends rules for pods if the policy is DROP (ADR 48).</param>
internal sealed class FirewallTable(string name, bool isOpenedByAgent)
{
    // The kernel's limit for nftables. It also rejects loops.
    private const int DepthMax = 16;

    public string Name => name;

    public bool IsLegacy { get; init; }

    public bool IsFirewalld { get; init; }

    public bool IsOpenedByAgent => isOpenedByAgent;

    public Dictionary<string, FirewallChain> Chains { get; } = [];

    /// <summary>
    /// Returns the rule or policy that certainly drops a packet. Returns null if it is accepted, or if a rule that
    /// is not understood might accept it.
    /// </summary>
    public FirewallBlocker? FindBlocker(Packet packet)
    {
        foreach (var (chainName, chain) in Chains.Where(one => one.Value.Hook == packet.Hook))
        {
            var rule = FindDeciding(chain, packet, depth: 0);
            if (rule?.Verdict == Verdict.Drop) return new(this, $"the rule `{rule.Text}`");
            var isOpened = isOpenedByAgent && packet.IsFromOrToPod;
            if (rule is null && chain.DropsByPolicy && !isOpened) return new(this, $"the policy of chain {chainName}");
        }

        return null;
    }

    /// <summary>Returns the first rule that drops the packet or may let it pass. Null if the chain returns.</summary>
    private FirewallRule? FindDeciding(FirewallChain chain, Packet packet, int depth)
    {
        foreach (var rule in chain.Rules)
        {
            var applies = rule.AppliesTo(packet);
            if (applies == false) continue;
            var isCertain = applies == true;
            switch (rule.Verdict)
            {
                case Verdict.Return when isCertain:
                    return null;
                case Verdict.Accept or Verdict.Return:
                case Verdict.Drop when isCertain:
                    return rule;
                case Verdict.Jump or Verdict.Goto when Chains.TryGetValue(rule.Target, out var next):
                    if (depth == DepthMax) return rule;
                    var inner = FindDeciding(next, packet, depth + 1);
                    if (inner is not null && (isCertain || inner.Verdict != Verdict.Drop)) return inner;
                    if (rule.Verdict == Verdict.Goto) return isCertain ? null : rule;
                    break;
            }
        }

        return null;
    }
}
