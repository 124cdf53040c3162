using System.Net;
using System.Text;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networks;

/// <summary>Lets the packets of pods through a firewall whose policy is to drop them, as Docker and ufw set up (ADR
/// 57). A packet must pass every table, so a rule in the agent's own would not help.</summary>
/// <remarks>Acts in the network of the calling thread.</remarks>
internal sealed class MachineFirewall
{
    private const string Table = "filter";

    private readonly Lock _lock = new();
    private bool _isOpen;
    private bool _isClosed;

    /// <summary>Sentences that say which commands an administrator must type. Null: none.</summary>
    public string? Limit { get; private set; }

    /// <summary>The cluster's pod ranges. A change takes effect with the next <see cref="Open"/>.</summary>
    public IReadOnlyList<IPNetwork> ClusterPods { get; set; } = [IPNetwork.Parse(ClusterNetwork.Pods)];

    private IEnumerable<FirewallOpening> Openings => ClusterPods.SelectMany(pods => (FirewallOpening[])
    [
        new("FORWARD", IsFromPods: true, pods), new("FORWARD", IsFromPods: false, pods),
        new("INPUT", IsFromPods: true, pods),
    ]);

    /// <summary>Adds the rules that are needed and missing. A chain whose policy accepts gets none.</summary>
    /// <param name="isAgain">False: only the first call does anything.</param>
    public void Open(bool isAgain)
    {
        lock (_lock)
        {
            if (_isClosed || _isOpen && !isAgain) return;
            _isOpen = true;
            var commands = AddMissing().Select(opening => opening.Command("iptables"))
                .Concat(LegacyFirewall.Missing(Openings).Select(one => one.Command("iptables-legacy")))
                .ToList();
            Limit = commands.Count == 0 ? null : "The firewall of this machine drops the packets of pods, and the "
                + $"agent cannot change it. Type as root: {string.Join("; ", commands)}";
        }
    }

    /// <summary>Takes the rules back, unless another agent of this machine needs them, and adds none any more. The
    /// agent has removed its own table before.</summary>
    public void Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            if (!_isOpen) return;
            try
            {
                using var socket = NetlinkSocket.ForRules();
                if (RuleQueries.Tables(socket).Any(PacketRules.IsTableOfAgent)) return;
                var own = Openings.SelectMany(opening => HandlesOf(socket, opening), (opening, handle) =>
                    (opening.Chain, handle)).ToList();
                if (own.Count == 0) return;
                var batch = RuleBatch.Changing(socket, Table);
                foreach (var (chain, handle) in own) batch.RemoveRule(chain, handle);
                batch.Commit();
            }
            catch (NetlinkException)
            {
                // The kernel has no nf_tables, or another agent has removed the rules meanwhile.
                return;
            }
        }
    }

    /// <returns>Those that the kernel refused.</returns>
    private List<FirewallOpening> AddMissing()
    {
        List<FirewallOpening> missing = [];
        try
        {
            using var socket = NetlinkSocket.ForRules();
            missing = [.. Openings.Where(opening =>
                RuleQueries.DropsByPolicy(socket, Table, opening.Chain) && !HandlesOf(socket, opening).Any())];
            if (missing.Count == 0) return [];

            // At the end, so that an administrator's own rules decide first. iptables must be able to read each
            // expression: after one that it cannot, it refuses the whole table, and Docker's calls fail.
            var batch = RuleBatch.Changing(socket, Table);
            foreach (var opening in missing)
            {
                batch.AddRule(opening.Chain, rule =>
                {
                    if (opening.IsFromPods) rule.RequireSource(opening.Pods);
                    else rule.RequireDestination(opening.Pods);
                    rule.Count();
                    rule.Accept();
                }, opening.Comment);
            }

            batch.Commit();
            return [];
        }
        catch (NetlinkException)
        {
            // Empty on a kernel without nf_tables.
            return missing;
        }
    }

    // The comment lies elsewhere in a rule that iptables-restore has written again, so all its bytes are searched.
    private static IEnumerable<ulong> HandlesOf(NetlinkSocket socket, FirewallOpening opening) =>
        RuleQueries.Rules(socket, Table, opening.Chain)
            .Where(rule => rule.Bytes.AsSpan().IndexOf(Encoding.UTF8.GetBytes(opening.Comment)) >= 0)
            .Select(rule => rule.Handle);
}
