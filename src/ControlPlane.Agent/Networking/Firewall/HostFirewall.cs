using System.Net;
using System.Text;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networking.Firewall;

/// <summary>
/// Allows pod traffic through a host firewall whose policy is DROP, as set up by Docker and ufw (ADR 48). A packet must
/// be accepted by every table, so a rule in the agent's own table would not help. The host's own ports stay closed.
/// </summary>
/// <remarks>Operates in the calling thread's network namespace.</remarks>
internal sealed class HostFirewall
{
    private const string Table = "filter";

    private readonly Lock _lock = new();
    private bool _isOpen;
    private bool _isClosed;

    /// <summary>A warning with the commands that an administrator must run, or null if none are needed.</summary>
    public string? Warning { get; private set; }

    /// <summary>The cluster's pod CIDRs. Changes take effect at the next <see cref="Open"/>.</summary>
    public IReadOnlyList<IPNetwork> ClusterPodCidrs { get; set; } = [IPNetwork.Parse(ClusterNetwork.Pods)];

    private IEnumerable<FirewallAllowRule> AllowRules =>
        from pods in ClusterPodCidrs
        from traffic in Enum.GetValues<AllowedTraffic>()
        select new FirewallAllowRule(traffic, pods);

    /// <summary>Adds any missing allow rules. Chains whose policy is ACCEPT get none.</summary>
    /// <param name="recheck">If false, only the first call has an effect.</param>
    public void Open(bool recheck)
    {
        lock (_lock)
        {
            if (_isClosed || _isOpen && !recheck) return;
            _isOpen = true;
            var commands = AddMissing().Select(opening => opening.Command("iptables"))
                .Concat(LegacyFirewall.Missing(AllowRules).Select(one => one.Command("iptables-legacy")))
                .ToList();
            Warning = commands.Count == 0 ? null : "The host firewall drops pod traffic, and the "
                + $"agent cannot change it. Run as root: {string.Join("; ", commands)}";
        }
    }

    /// <summary>
    /// Removes the rules, unless another agent on this host needs them, and stops adding any. Remove the agent's own
    /// table first.
    /// </summary>
    public void Close()
    {
        lock (_lock)
        {
            _isClosed = true;
            if (_isOpen) RemoveRules();
        }
    }

    /// <summary>Removes the rules, whichever process added them, unless an agent has a table on this host.</summary>
    public void RemoveRules()
    {
        try
        {
            using var socket = NetlinkSocket.ForNetfilter();
            if (NftablesQueries.Tables(socket).Any(NftablesRules.IsTableOfAgent)) return;
            var own = AllowRules.SelectMany(opening => HandlesOf(socket, opening.Chain, opening), (opening, handle) =>
                (opening.Chain, handle)).ToList();
            own.AddRange(ObsoleteHandles(socket).Select(handle => (FirewallAllowRule.Input, handle)));
            if (own.Count == 0) return;
            var batch = NftablesBatch.Changing(socket, Table);
            foreach (var (chain, handle) in own) batch.RemoveRule(chain, handle);
            batch.Commit();
        }
        catch (NetlinkException)
        {
            // The kernel lacks nf_tables, or another agent removed the rules concurrently.
            return;
        }
    }

    /// <returns>The rules that could not be added.</returns>
    private List<FirewallAllowRule> AddMissing()
    {
        List<FirewallAllowRule> missing = [];
        try
        {
            using var socket = NetlinkSocket.ForNetfilter();
            missing = [.. AllowRules.Where(opening => NftablesQueries.DropsByPolicy(socket, Table, opening.Chain)
                && !HandlesOf(socket, opening.Chain, opening).Any())];
            var obsolete = ObsoleteHandles(socket);
            if (missing.Count == 0 && obsolete.Count == 0) return [];

            // Append, so that the administrator's rules take precedence.
            var batch = NftablesBatch.Changing(socket, Table);
            foreach (var one in missing) batch.AddRule(one.Chain, one.WriteTo, one.Comment, one.CompatProtocol);
            foreach (var handle in obsolete) batch.RemoveRule(FirewallAllowRule.Input, handle);
            batch.Commit();
            return [];
        }
        catch (NetlinkException)
        {
            // Empty on a kernel without nf_tables.
            return missing;
        }
    }

    // Agents of 0.7 added the rule of FORWARD to INPUT too, which opened all ports of the host.
    private List<ulong> ObsoleteHandles(NetlinkSocket socket) =>
    [
        .. ClusterPodCidrs.SelectMany(pods =>
            HandlesOf(socket, FirewallAllowRule.Input, new FirewallAllowRule(AllowedTraffic.FromPods, pods))),
    ];

    // Search the whole rule, since iptables-restore stores the comment in a different attribute.
    private static IEnumerable<ulong> HandlesOf(NetlinkSocket socket, string chain, FirewallAllowRule opening) =>
        NftablesQueries.Rules(socket, Table, chain)
            .Where(rule => rule.Bytes.AsSpan().IndexOf(Encoding.UTF8.GetBytes(opening.Comment)) >= 0)
            .Select(rule => rule.Handle);
}
