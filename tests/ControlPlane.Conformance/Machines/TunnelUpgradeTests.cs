using System.Globalization;
using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>
/// A cluster of release 0.4 on hosts with two links. The server has its private address, and the node its public one.
/// So each sends tunnel packets from its other address.
/// </summary>
public sealed class TunnelUpgradeTests(ITestOutputHelper output) : RentedHosts(output)
{
    private const string Node = "10.0.0.1", Public = "198.51.100.1";
    private const int Outsider = 3;

    private string _first = "", _second = "";

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "hosts")]
    public async Task An_upgrade_locks_out_only_strangers_and_a_rollback_nobody()
    {
        var released = Environment.GetEnvironmentVariable("RELEASE_BINARY_7fefa6d0");
        Assert.SkipWhen(released is null, "RELEASE_BINARY_7fefa6d0 is not set; run .ci/long hosts");
        await StartAsync(released);
        Assert.True(await Hosts.EntersTunnelAsync(Outsider, Public, Node, _first, _second));

        Assert.InRange(await MeasurePauseAsync(1, () => UpgradeAsync(1, alias: "10.0.0.2")), 0, 8);
        Assert.InRange(await MeasurePauseAsync(2, () => UpgradeAsync(2, alias: Public)), 0, 8);
        Assert.False(await Hosts.EntersTunnelAsync(Outsider, Public, Node, _first, _second));
        Assert.False(await Hosts.EntersTunnelAsync(Outsider, Node, Node, _first, _second));
        await ChangeBothSourcesAsync();

        Assert.InRange(await MeasurePauseAsync(2, () => Hosts.OkAsync(2, "controlplane setup")), 0, 1);
        Assert.InRange(await MeasurePauseAsync(1, () => Hosts.OkAsync(1, "controlplane setup")), 0, 1);
        await UntilAsync(1, "nft list ruleset | grep -c tunnel-guard", "(?m)^0$");
        Assert.True(await Hosts.EntersTunnelAsync(Outsider, Public, Node, _first, _second));
    }

    private async Task StartAsync(string released)
    {
        await Hosts.StartAsync(3);
        for (var host = 1; host <= 3; host++)
        {
            // Like a provider's network, the filter drops a private source address on the public link.
            await Hosts.AddPublicLinkAsync(host);
            await Hosts.OkAsync(host, $"""
                echo 1 > /proc/sys/net/ipv4/conf/all/rp_filter
                for link in eth0 wan0; do echo 1 > /proc/sys/net/ipv4/conf/$link/rp_filter; done
                ln -sf '{released}' /run/bin/controlplane
                """);
        }

        await ServeImagesAsync();
        await Hosts.OkAsync(1, $"controlplane setup --node-ip {Node}");
        await JoinAsync(2, Node, flags: "--node-ip 198.51.100.2");
        _first = await StartPodAsync(1);
        _second = await StartPodAsync(2);
        await UntilAsync(2, InPod(Fetch(_first)), Marker);
    }

    private async Task UpgradeAsync(int host, string alias)
    {
        await Hosts.OkAsync(host, $"'{BinaryProcess.BinaryPath}' setup");
        await UntilAsync(host, "cat /var/lib/controlplane/agent/*/tunnel-aliases.json", Regex.Escape(alias));
    }

    // As when both are upgraded at once, neither node knows the address from which the other's challenge comes.
    private async Task ChangeBothSourcesAsync()
    {
        await Task.WhenAll(
            Hosts.OkAsync(1, SendFrom("198.51.100.11", "wan0", "198.51.100.2")),
            Hosts.OkAsync(2, SendFrom("10.0.0.12", "eth0", Node)));
        await UntilAsync(2, InPod(Fetch(_first)), Marker);

        static string SendFrom(string source, string link, string peer) =>
            $"ip address add {source}/24 dev {link}; ip route add {peer} dev {link} src {source}";
    }

    /// <summary>Returns for how many seconds pings between the pods are lost while a host changes its binary.</summary>
    private async Task<double> MeasurePauseAsync(int host, Func<Task> change)
    {
        const double pingsPerSecond = 10;
        await Hosts.OkAsync(2, $"{InPod($"busybox ping -i 0.1 {_first}")} > pings 2>&1 & echo $! > ping.pid");
        await change();
        await UntilAsync(2, InPod(Fetch(_first)), Marker);
        await Hosts.OkAsync(2, "kill -INT $(cat ping.pid)");
        const string summary = @"(\d+) packets transmitted, (\d+) packets received";
        var counts = Regex.Match(await UntilAsync(2, "tail pings", summary), summary).Groups;
        var sent = int.Parse(counts[1].Value, CultureInfo.InvariantCulture);
        var received = int.Parse(counts[2].Value, CultureInfo.InvariantCulture);
        TestContext.Current.TestOutputHelper!.WriteLine($"host-{host}: {counts[0]}");
        return (sent - received) / pingsPerSecond;
    }
}
