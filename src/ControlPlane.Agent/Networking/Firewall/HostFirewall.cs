using System.Net;
using System.Text;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networking.Firewall;

/// <summary>
/// Allows pod traffic through a host firewall whose policy is DROP, as set up by Docker and ufw (ADR 48). A packet must
/// be accepted by every table, so a rule in the agent's own table would not help.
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

    private IEnumerable<FirewallAllowRule> AllowRules => ClusterPodCidrs.SelectMany(pods => (FirewallAllowRule[])
    [
        new("FORWARD", IsFromPods: true, pods), new("FORWARD", IsFromPods: false, pods),
        new("INPUT", IsFromPods: true, pods),
    ]);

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
            var own = AllowRules.SelectMany(opening => HandlesOf(socket, opening), (opening, handle) =>
                (opening.Chain, handle)).ToList();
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
            missing = [.. AllowRules.Where(opening =>
                NftablesQueries.DropsByPolicy(socket, Table, opening.Chain) && !HandlesOf(socket, opening).Any())];
            if (missing.Count == 0) return [];

            // Append, so that the administrator's rules take precedence. Use only expressions that iptables can parse:
            // otherwise it rejects the whole table, which breaks Docker.
            var batch = NftablesBatch.Changing(socket, Table);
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

    // Search the whole rule, since iptables-restore stores the comment in a different attribute.
    private static IEnumerable<ulong> HandlesOf(NetlinkSocket socket, FirewallAllowRule opening) =>
        NftablesQueries.Rules(socket, Table, opening.Chain)
            .Where(rule => rule.Bytes.AsSpan().IndexOf(Encoding.UTF8.GetBytes(opening.Comment)) >= 0)
            .Select(rule => rule.Handle);
}
