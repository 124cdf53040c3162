using System.Net;
using ControlPlane.Agent;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Cli.Doctor;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Setup.Firewalls;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Cli.Setup;

/// <summary>
/// The checks of one run of <c>setup</c>. Each prints its findings. An error throws a <see cref="UserException"/>
/// only on a host that is not yet set up, and so never stops an upgrade.
/// </summary>
internal sealed class Preflight(SetupState host, bool ignoresErrors, Terminal terminal)
{
    // Both agents first have to see the other's Node.
    private static readonly TimeSpan TunnelTimeout = TimeSpan.FromSeconds(15);

    // The agent also loads a module and publishes its key, and a handshake is repeated only after five seconds.
    private static readonly TimeSpan WireGuardTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Runs the checks of <c>doctor --host</c>, and of the firewall's ports. Needs no cluster.</summary>
    public async Task CheckHostAsync(CancellationToken stop)
    {
        if (HostChecks.OfAddresses(host).FirstOrDefault() is { } missing)
        {
            throw new UserException($"{missing.Problem}; {missing.Remedy}");
        }

        var firewall = CreateFirewallCheck();
        var needsPorts = host.IsServer && !File.Exists(InstallCommand.UnitPathOf("server"));
        Report(
        [
            .. HostChecks.Run(SetupState.Root, needsPorts ? [SetupState.ApiPort, SetupState.PeerPort] : []),
            .. firewall.OfPorts(await HostRuleset.ReadAsync(stop)),
        ]);
    }

    /// <summary>Checks the firewall's rules for each of the cluster's pod ranges, and the encryption.</summary>
    public async Task CheckPodRulesAsync(Cluster cluster, CancellationToken stop)
    {
        var key = new ResourceKey(ConfigMap.Resource, ClusterRanges.ConfigMapNamespace, ClusterRanges.ConfigMapName);
        var stored = await cluster.Client.FindAsync(key, stop);
        var ranges = ClusterRanges.Read(stored?.ToDocument().Object("data")).Pods;
        var firewall = CreateFirewallCheck();
        var tables = await HostRuleset.ReadAsync(stop);
        Report([.. ranges.SelectMany(range => firewall.OfPods(tables, range))]);
        await CheckEncryptionAsync(cluster, stop);
    }

    /// <summary>
    /// Pings the other servers' nodes through the pod network, which finds a firewall between the hosts that drops UDP.
    /// Only nodes from <c>setup</c> are known to have a tunnel. Call it once the agent is ready.
    /// </summary>
    public async Task CheckTunnelAsync(Cluster cluster, CancellationToken stop)
    {
        var nodes = await cluster.Client.ListAsync<Node>(new ListQuery(LabelSelector: Node.ServerLabel), stop);
        var silent = nodes.FindAll(node => node is { IsReady: true, Spec.PodCIDR: not null, InternalAddress: not null }
            && node.Metadata.Name != host.Name);
        silent = await WithoutDeadHostsAsync(silent, stop);
        var hasKeys = silent.Exists(one => one.Metadata.Annotations?.ContainsKey(PodEncryption.KeyAnnotation) == true);
        var timeout = hasKeys ? WireGuardTimeout : TunnelTimeout;
        await Poll.UntilAsync(PingAsync, PollInterval, timeout, TimeProvider.System, stop);
        if (silent.Count == 0) return;
        var names = string.Join(", ", silent.Select(node => node.Metadata.Name));
        Report([new(DoctorCheck.Network, true, $"this node does not reach {names} on the pod network",
            "allow UDP port 4789 between the hosts in both directions, with ufw there by "
                + $"`ufw allow from {host.Address} to any port 4789 proto udp`, or with firewalld by "
                + FirewallCheck.Firewalld("--add-port 4789/udp"))]);

        async Task<bool> PingAsync()
        {
            var results = await Task.WhenAll(silent.Select(node => HostAddresses.ReachesAsync(node, stop)));
            silent = [.. silent.Where((_, index) => !results[index])];
            return silent.Count == 0;
        }
    }

    /// <summary>Compares the servers' settings, which a new one does not inherit. Never stops the run.</summary>
    public async Task CheckSettingsAsync(Cluster local, CancellationToken stop)
    {
        var servers = await SurveyReader.ReadServersAsync(local.Connection, stop);
        var findings = ConfigurationRules.CompareSettings(servers, TimeProvider.System.GetUtcNow());
        foreach (var finding in findings) (finding with { IsError = false }).Print(terminal);
    }

    // A node stays ready for a while after its host has died.
    private async Task<List<Node>> WithoutDeadHostsAsync(List<Node> servers, CancellationToken stop)
    {
        var listening = await Task.WhenAll(servers.Select(node =>
            KnownServerViews.FindListeningAsync([SetupState.ApiUrlOf(node.InternalAddress!)], stop)));
        var isAlive = servers.Index().ToLookup(one => listening[one.Index] is not null, one => one.Item);
        Report([.. isAlive[false].Select(node => new Finding(DoctorCheck.Network, false,
            $"TCP port {SetupState.ApiPort} of {node.Metadata.Name} does not respond, so its tunnel is not checked",
            "unless that host is down, allow this one in its firewall"))]);
        return [.. isAlive[true]];
    }

    private async Task CheckEncryptionAsync(Cluster cluster, CancellationToken stop)
    {
        var stored = await cluster.Client.GetSettingsAsync(stop);
        var isEncrypted = stored.EncryptsPodTraffic;
        if (isEncrypted && HostAddresses.FindEncryptionObstacle() is { } obstacle)
        {
            // The first host needs no tunnel until another joins.
            Report([new(DoctorCheck.Network, host.Join is not null,
                "the cluster encrypts pod traffic, which this host cannot do yet", obstacle)]);
        }
        else if (!isEncrypted && AddressChoice.IsPublic(host.Address))
        {
            Report([new(DoctorCheck.Network, false, $"pod traffic uses the public address {host.Address} unencrypted",
                "install wireguard-tools on all hosts, and run on a server: controlplane setup --pod-encryption "
                    + PodEncryption.WireGuard)]);
        }
    }

    private FirewallCheck CreateFirewallCheck()
    {
        var address = IPAddress.Parse(host.Address);
        var (link, subnet) = HostAddresses.LinkOf(address)
            ?? throw new UserException($"{address} is not an address of this host; set --node-ip to one that is");
        var peer = host.JoinUrls is [var first, ..] && IPAddress.TryParse(first.Host, out var parsed) ? parsed : null;
        return new(address, link, peer, host.IsServer, IsAlone: host.Join is null) { Subnet = subnet };
    }

    private void Report(List<Finding> findings)
    {
        findings.ForEach(finding => finding.Print(terminal));
        if (ignoresErrors || host.Agent is not null || !findings.Exists(finding => finding.IsError)) return;
        throw new UserException("this host fails the checks above; fix the errors and run this command again, or "
            + "add --ignore-checks");
    }
}
