using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>Two nodes with a public and a private link, and a third host on both that is not in the cluster.</summary>
[Trait("Runs", "Alone")]
public sealed class TunnelGuardTests(ITestOutputHelper output) : RentedHosts(output)
{
    private const string Node = "10.0.0.1", Public = "198.51.100.1", Unassigned = "10.244.200.5";
    private const string Doctor = $"{Admin}controlplane doctor";

    // The agent checks every two seconds, and a probe that fails takes some more.
    private static readonly TimeSpan RepairTimeMax = TimeSpan.FromSeconds(10);

    private string _first = "", _second = "";

    [SlowFact]
    public async Task Only_nodes_reach_pods_and_the_agent_restores_what_others_remove()
    {
        await Hosts.StartAsync(3);
        for (var host = 1; host <= 3; host++)
        {
            await Hosts.AddPublicLinkAsync(host);
            await Hosts.OkAsync(host, "ip link set eth0 mtu 1400");
        }

        await ServeImagesAsync();
        await Hosts.OkAsync(1, $"controlplane setup --node-ip {Node}");
        await JoinAsync(2, Node);
        _first = await StartPodAsync(1);
        _second = await StartPodAsync(2);
        await UntilAsync(2, InPod(Fetch(_first)), Marker);

        await FindOutageAtOnceAsync();
        await AssertGuardedAsync();
        await UntilAsync(1, Doctor, @"node host-1 dropped tunnel packets from .*198\.51\.100\.3");
        await AssertPrivateAsync();
        await AcceptOtherSourceAsync();
        await FindFragmentsAsync();
        await RestoreAsync();
        await RestartWithoutServerAsync();
    }

    private async Task AssertGuardedAsync()
    {
        Assert.True(await Hosts.EntersTunnelAsync(2, Node, Node, _first, _second));
        foreach (var source in (string[])[_second, Unassigned, "198.51.100.3"])
        {
            Assert.False(await Hosts.EntersTunnelAsync(3, Public, Node, _first, source));
            Assert.False(await Hosts.EntersTunnelAsync(3, Node, Node, _first, source));
        }

        Assert.False(await Hosts.EntersTunnelAsync(2, Public, Node, _first, _second));
        Assert.False(await Hosts.EntersTunnelAsync(2, Node, Node, _first, _second, InPod("")));
        Assert.False(await Hosts.EntersTunnelAsync(1, Node, Node, _first, _second, InPod("")));
    }

    private async Task AssertPrivateAsync()
    {
        var found = await Hosts.OkAsync(1, """
            cd /var/lib/controlplane
            setpriv --reuid 65534 --regid 65534 --clear-groups find * -readable -o -executable 2>&- || true
            """);
        string[] harmless = ["agent-id", "api-port", "lock", "name-ports", "pod-range", ".gitignore"];
        var entries = found.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal(["agent", "setup.json"], entries.Except(harmless.Select(name => $"agent/{name}")));
    }

    // A node behind another link sends from whichever address the route has.
    private async Task AcceptOtherSourceAsync()
    {
        Assert.Contains("local 10.0.0.2 ", await Hosts.OkAsync(2, "ip -d link show controlplane0"));
        await Hosts.OkAsync(2, """
            ip address add 10.0.0.22/24 dev eth0
            ip link set controlplane0 type vxlan local 10.0.0.22
            """);
        await UntilAsync(2, InPod(Fetch(_first)), Marker);
        Assert.Contains("10.0.0.22", await Hosts.OkAsync(1, "cat /var/lib/controlplane/agent/*/tunnel-aliases.json"));
    }

    // Nobody has asked the server before, so it has taken no survey.
    private async Task FindOutageAtOnceAsync()
    {
        await Hosts.OkAsync(2, "nft 'add table inet cut; "
            + "add chain inet cut in { type filter hook input priority -9; }; "
            + "add rule inet cut in udp dport 4789 drop'");
        var status = await Hosts.OkAsync(1, $"{Admin}controlplane status --check || echo exit $?");
        Assert.Matches("(?s)outage: node host-1 does not reach host-2 on the pod network.*exit 1", status);
        await Hosts.OkAsync(2, "nft delete table inet cut");
    }

    private async Task FindFragmentsAsync()
    {
        Assert.Contains("mtu 1350", await Hosts.OkAsync(1, InPod("ip link show eth0")));
        await Hosts.OkAsync(1, "ip route add 10.0.0.2 dev eth0 mtu 1300");
        var report = await UntilAsync(1, Doctor, "node host-1 sends larger packets than the path to host-2");
        Assert.DoesNotContain("host-2 sends larger", report);
        await Hosts.OkAsync(1, "ip route delete 10.0.0.2");
    }

    private async Task RestoreAsync()
    {
        string[] removals =
        [
            $"ip link delete controlplane0; ip route delete {_first}; echo 0 > /proc/sys/net/ipv4/ip_forward",
            $"ip neighbor flush dev controlplane0 nud all; {InPod("ip link delete eth0")}",
        ];
        foreach (var removal in removals)
        {
            await Hosts.OkAsync(1, removal);
            await UntilRepairedAsync(2, InPod(Fetch(_first)), Marker);
        }

        await Hosts.OkAsync(1, "nft flush ruleset");
        await UntilRepairedAsync(1, "nft list ruleset", "tunnel-guard");
        await UntilAsync(1, $"{Admin}controlplane get events -A", "NetworkRestored.*the rules for Services");
    }

    private Task<string> UntilRepairedAsync(int host, string script, string pattern) =>
        Eventually.Within(RepairTimeMax).BecomesAsync(
            () => Hosts.OkAsync(host, $"set +e\n{script}\ntrue"), printed => Regex.IsMatch(printed, pattern));

    private async Task RestartWithoutServerAsync()
    {
        await Hosts.OkAsync(1, $"systemctl stop {Agent}");
        await AssertGuardedAsync();

        // A route alone admits no sender, and the agent removes it.
        await Hosts.OkAsync(1, "ip route add 10.244.200.0/24 via 10.244.200.0 dev controlplane0 onlink proto static");
        Assert.False(await Hosts.EntersTunnelAsync(3, Node, Node, _first, Unassigned));
        await Hosts.OkAsync(1, $"systemctl start {Agent}");
        await DenyIngressAsync();
        await UntilAsync(2, InPod(Fetch(_first)), Unreachable);
        Assert.DoesNotContain("10.244.200", await Hosts.OkAsync(1, "ip route"));

        await Hosts.OkAsync(1, $"""
            systemctl stop {Agent}; systemctl stop {Server}; nft flush ruleset
            (cd /var/lib/controlplane/agent; chmod 755 images pods log-exports)
            systemctl start {Agent}
            """);
        await UntilAsync(1, "nft list ruleset", "tunnel-guard");
        await UntilAsync(2, InPod(Fetch(_first)), Unreachable);
        await Hosts.OkAsync(1, "nft flush ruleset");
        await UntilRepairedAsync(2, InPod(Fetch(_first)), Unreachable);
        await AssertPrivateAsync();
    }
}
