using System.Diagnostics;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networks;
using ControlPlane.Tests.Agent.Images;

namespace ControlPlane.Tests.Agent.Networks;

/// <summary>
/// Uses the real iptables to set up and inspect a firewall in a temporary network namespace. <c>TutorialTests</c> sends
/// packets through one.
/// </summary>
[Collection(ImageSupport.OneAtATime)]
public sealed class MachineFirewallTests
{
    private const string Opened = """
        -P INPUT DROP
        -P FORWARD DROP
        -P OUTPUT ACCEPT
        -A INPUT -s 10.244.0.0/16 -m comment --comment controlplane-from-pods -j ACCEPT
        -A FORWARD -d 169.254.169.254/32 -j DROP
        -A FORWARD -s 10.244.0.0/16 -m comment --comment controlplane-from-pods -j ACCEPT
        -A FORWARD -d 10.244.0.0/16 -m comment --comment controlplane-to-pods -j ACCEPT

        """;

    [Fact]
    public void Pods_are_let_through_once_and_after_the_rules_of_the_administrator() => InOwnNetwork("nft", () =>
    {
        var first = new MachineFirewall();
        first.Open(isAgain: false);
        Shell("iptables-nft -A FORWARD -d 169.254.169.254 -j DROP");
        first.Open(isAgain: true);
        Assert.DoesNotContain("controlplane", Shell("iptables-nft -S"));

        var before = Shell("iptables-nft -P FORWARD DROP; iptables-nft -P INPUT DROP; iptables-nft -S");
        first.Open(isAgain: true);
        Assert.Equal(Opened, Shell("iptables-nft -S"));

        // Docker's commands still work, and so does saving and restoring the firewall.
        Shell("iptables-nft -N DOCKER; iptables-nft -I FORWARD -j DOCKER; iptables-nft -C FORWARD -j DOCKER;"
            + "iptables-nft -D FORWARD -j DOCKER; iptables-nft -X DOCKER; iptables-nft-save | iptables-nft-restore");
        var second = new MachineFirewall();
        second.Open(isAgain: false);
        Assert.Equal((Opened, null), (Shell("iptables-nft -S"), second.Limit));

        using var socket = NetlinkSocket.ForRules();
        var other = RuleBatch.Replacing(socket, "controlplane-other");
        other.AddTable();
        other.Commit();
        first.Close();
        Assert.Equal(Opened, Shell("iptables-nft -S"));
        RuleBatch.Replacing(socket, "controlplane-other").Commit();
        second.Close();
        Assert.Equal(before, Shell("iptables-nft -S"));
    });

    [Fact]
    public void A_legacy_firewall_is_told_with_the_commands_that_open_it() => InOwnNetwork("legacy", () =>
    {
        var firewall = new MachineFirewall();
        Shell("iptables-legacy -w -A FORWARD -d 169.254.169.254 -j DROP");
        firewall.Open(isAgain: true);
        Assert.Null(firewall.Limit);
        Shell("iptables-legacy -w -P FORWARD DROP; iptables-legacy -w -P INPUT DROP");
        firewall.Open(isAgain: true);
        Shell(firewall.Limit!.Split("Run as root: ")[1]);
        Assert.Equal(Opened, Shell("iptables-legacy -w -S"));
        firewall.Open(isAgain: true);
        Assert.Null(firewall.Limit);
    });

    private static void InOwnNetwork(string variant, Action test)
    {
        Assert.SkipWhen(TestImage.FindProgram($"iptables-{variant}") is null, "iptables is not installed");
        NetworkThread.Run(() =>
        {
            Assert.SkipWhen(NetworkCalls.LeaveNetwork() < 0, "only root can make networks");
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
