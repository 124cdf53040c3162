using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Firewall;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Harness.Images;

namespace ControlPlane.Tests.Agent.Networking;

/// <summary>
/// Uses the real iptables to set up and inspect a firewall in a temporary network namespace. <c>TutorialTests</c> sends
/// packets through one.
/// </summary>
[Collection(ImageSupport.OneAtATime)]
public sealed class HostFirewallTests
{
    private const string Translated = "-m conntrack --ctstate RELATED,ESTABLISHED,DNAT";
    private const string Opened = $"""
        -P INPUT DROP
        -P FORWARD DROP
        -P OUTPUT ACCEPT
        -A INPUT -s 10.244.0.0/16 {Translated} -m comment --comment controlplane-services -j ACCEPT
        -A INPUT -s 10.244.0.0/16 -p icmp -m comment --comment controlplane-pings -j ACCEPT
        -A INPUT -s 10.244.0.0/16 -p tcp -m tcp --dport 9 -m comment --comment controlplane-probes -j ACCEPT
        -A FORWARD -d 169.254.169.254/32 -j DROP
        -A FORWARD -s 10.244.0.0/16 -m comment --comment controlplane-from-pods -j ACCEPT
        -A FORWARD -d 10.244.0.0/16 -m comment --comment controlplane-to-pods -j ACCEPT

        """;

    [Fact]
    public void Allow_rules_are_added_once_and_after_the_administrators_rules() => InOwnNetwork("nft", () =>
    {
        var first = new HostFirewall();
        first.Open(recheck: false);
        Shell("iptables-nft -A FORWARD -d 169.254.169.254 -j DROP");
        first.Open(recheck: true);
        Assert.DoesNotContain("controlplane", Shell("iptables-nft -S"));

        var before = Shell("iptables-nft -P FORWARD DROP; iptables-nft -P INPUT DROP; iptables-nft -S");
        first.Open(recheck: true);
        Assert.Equal(Opened, Shell("iptables-nft -S"));

        // Docker's commands still work, and so does saving and restoring the firewall.
        Shell("iptables-nft -N DOCKER; iptables-nft -I FORWARD -j DOCKER; iptables-nft -C FORWARD -j DOCKER;"
            + "iptables-nft -D FORWARD -j DOCKER; iptables-nft -X DOCKER; iptables-nft-save | iptables-nft-restore");
        var second = new HostFirewall();
        second.Open(recheck: false);
        Assert.Equal((Opened, null), (Shell("iptables-nft -S"), second.Warning));

        using var socket = NetlinkSocket.ForNetfilter();
        var other = NftablesBatch.Replacing(socket, "controlplane-other");
        other.AddTable();
        other.Commit();
        first.Close();
        Assert.Equal(Opened, Shell("iptables-nft -S"));
        NftablesBatch.Replacing(socket, "controlplane-other").Commit();
        second.Close();
        Assert.Equal(before, Shell("iptables-nft -S"));
    });

    [Fact]
    public void A_legacy_firewall_is_reported_with_the_commands_that_open_it() => InOwnNetwork("legacy", () =>
    {
        var firewall = new HostFirewall();
        Shell("iptables-legacy -w -A FORWARD -d 169.254.169.254 -j DROP");
        firewall.Open(recheck: true);
        Assert.Null(firewall.Warning);
        Shell("iptables-legacy -w -P FORWARD DROP; iptables-legacy -w -P INPUT DROP");
        const string onePort = "INPUT -s 10.244.0.0/16 -p tcp --dport 9100 -j ACCEPT";
        Shell($"iptables-legacy -w -A {onePort}");
        firewall.Open(recheck: true);
        Shell($"iptables-legacy -w -D {onePort}");
        Shell(firewall.Warning!.Split("Run as root: ")[1]);
        Assert.Equal(Opened, Shell("iptables-legacy -w -S"));
        firewall.Open(recheck: true);
        Assert.Null(firewall.Warning);
    });

    [Fact]
    public void A_pod_reaches_a_port_of_its_host_only_through_a_Service_also_after_an_upgrade()
    {
        Assert.SkipWhen(TestImage.FindBinary("iptables-nft") is null, "iptables is not installed");
        GuardedNode.Run(node =>
        {
            var port = new IPEndPoint(node.Host.Address, 5000);
            var service = new IPEndPoint(IPAddress.Parse(GuardedNode.ClusterIp), 1);
            node.Rules.Set("services", GuardedNode.PodCidr, [new(service.Address, DnatRule.Udp, 1, [port])]);
            Shell("iptables-nft -P INPUT DROP; iptables-nft -A INPUT -s 10.244.0.0/16 -m comment --comment "
                + "controlplane-from-pods -j ACCEPT");
            using var server = GuardedNode.Bind(node.Host, ProtocolType.Udp, port.Port);

            new HostFirewall().Open(recheck: false);

            using var client = GuardedNode.Bind(node.Pod, ProtocolType.Udp);
            client.SendTo([0], port);
            client.SendTo([1], service);
            var received = new byte[1];
            server.Receive(received);
            Assert.Equal([1], received);

            using var probe = GuardedNode.Bind(node.RemotePod, ProtocolType.Tcp);
            var reset = Assert.ThrowsAny<SocketException>(
                () => probe.Connect(GuardedNode.PodCidr.BaseAddress, KernelProbe.Port));
            Assert.Equal(SocketError.ConnectionRefused, reset.SocketErrorCode);
        });
    }

    private static void InOwnNetwork(string variant, Action test)
    {
        Assert.SkipWhen(TestImage.FindBinary($"iptables-{variant}") is null, "iptables is not installed");
        NetworkThread.Run(() =>
        {
            Assert.SkipWhen(NetworkSyscalls.UnshareNetwork() < 0, "only root can make networks");
            Assert.SkipUnless(Shell($"iptables-{variant} -w -S 2>&1 || true").StartsWith("-P INPUT ACCEPT"),
                $"this kernel has no iptables-{variant}");
            test();
            return 0;
        });
    }

    // A child process inherits the network namespace of the thread that starts it.
    private static string Shell(string script)
    {
        var start = new ProcessStartInfo("sh", ["-ec", $"PATH=$PATH:/usr/sbin; {script}"])
        {
            RedirectStandardOutput = true,
        };
        using var child = Process.Start(start)!;
        var output = child.StandardOutput.ReadToEnd();
        child.WaitForExit();
        Assert.True(child.ExitCode == 0, script);
        return output;
    }
}
