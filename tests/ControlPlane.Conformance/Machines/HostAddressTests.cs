namespace ControlPlane.Conformance.Machines;

/// <summary>Inside and outside addresses, their changes, and a user on a laptop outside.</summary>
public sealed class HostAddressTests(ITestOutputHelper output) : RentedHosts(output)
{
    private const string Public = "198.51.100.1";

    [SlowFact]
    public async Task An_only_server_moves_to_its_private_link_and_opens_its_API_on_request()
    {
        await Hosts.StartAsync(2);
        await Hosts.AddPublicLinkAsync(1);
        await Hosts.AddPublicLinkAsync(2, keepsPrivateLink: false);
        await ServeImagesAsync();
        const string move = "controlplane setup --node-ip 10.0.0.1";
        Assert.Contains(move, await Hosts.OkAsync(1, "controlplane setup"));
        await StartPodAsync(1);

        Assert.Contains($"Outside address, for visitors: {Public}", await Hosts.OkAsync(1, move));
        Assert.Contains("10.0.0.1:7000", await AdminAsync("controlplane member list"));
        await AssertIngressAtAsync(Public);
        await UntilAsync(2, $"curl -sgm 5 -H 'Host: web.test' {Public} [2001:db8::1]", $"{Marker}\n{Marker}");
        Assert.Equal("80 443 ", await Hosts.ReachablePortsAsync(1, Public, from: 2));

        await Hosts.OkAsync(1, "controlplane setup --public-api --public-name cluster.example.com");
        Assert.Equal("80 443 6443 ", await Hosts.ReachablePortsAsync(1, Public, from: 2));
        Assert.Equal("https://cluster.example.com:6443", await AddUserAsync(laptop: 2));
        await Hosts.OkAsync(2, $"echo {Public} cluster.example.com > hosts; mount --bind hosts /etc/hosts");
        await UntilAsync(2, $"{Alice} get pods", "^NAME.*\nweb-1");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "hosts")]
    public async Task Hosts_behind_NAT_serve_a_laptop_and_keep_their_data_at_new_addresses()
    {
        const int router = 3, laptop = 4;
        await Hosts.StartAsync(4);
        await Hosts.AddPublicLinkAsync(router);
        await Hosts.AddPublicLinkAsync(laptop, keepsPrivateLink: false);
        await Hosts.OkAsync(router, $"""
            ip address add {Public}/24 dev wan0; echo 1 > /proc/sys/net/ipv4/ip_forward
            iptables-nft -t nat -A PREROUTING -i wan0 -d {Public} -j DNAT --to 10.0.0.1
            """);
        await ServeImagesAsync();
        await Hosts.OkAsync(1, $"ip route replace default via 10.0.0.3; controlplane setup --public-address {Public}");
        await JoinAsync(2, "10.0.0.1");
        var first = await StartPodAsync(1);
        var second = await StartPodAsync(2);
        Assert.Equal($"https://{Public}:6443", await AddUserAsync(laptop));
        Assert.Contains("web-2", await Hosts.OkAsync(laptop, $"{Alice} get pods"));
        await AssertIngressAtAsync(Public);
        await UntilAsync(laptop, $"curl -sm 5 -H 'Host: web.test' {Public}", Marker);
        Assert.Equal("80 443 6443 7000 ", await Hosts.ReachablePortsAsync(1, Public, laptop));
        Assert.False(await Hosts.EntersTunnelAsync(laptop, Public, "10.0.0.1", first, second));

        await MoveAsync(2);
        await UntilAsync(1, InPod(Fetch(second)), Marker);
        const string rejoin = "controlplane setup --join https://10.0.0.11:6443";
        Assert.Contains(rejoin, await MoveAsync(1, "--public-address none"));
        await Hosts.OkAsync(2, rejoin);
        await UntilAsync(2, InPod(Fetch(first)), Marker);
        await AssertIngressAtAsync("10.0.0.11");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "hosts")]
    public async Task A_kubeconfig_outlives_the_addresses_of_all_three_servers()
    {
        const int laptop = 4;
        await Hosts.StartAsync(4);
        await Hosts.OkAsync(1, "controlplane setup");
        await JoinAsync(2, "10.0.0.1", isServer: true);
        await JoinAsync(3, "10.0.0.1", isServer: true);
        await AddUserAsync(laptop);
        for (var host = 1; host <= 3; host++)
        {
            await MoveAsync(host);
            Assert.Contains("kubernetes", await Hosts.OkAsync(laptop, $"{Alice} get services"));
        }

        await UntilAsync(1, $"{Admin}controlplane member list", @"(?s)( reachable +10\.0\.0\.1\d:7000.*){3}");
    }

    /// <summary>Replaces 10.0.0.N with 10.0.0.1N, and runs the command that the doctor names.</summary>
    private async Task<string> MoveAsync(int host, string flags = "")
    {
        var command = $"controlplane setup --node-ip 10.0.0.1{host}";
        Assert.Contains(command, await Hosts.FailsAsync(host, $"""
            ip address flush dev eth0; ip address add 10.0.0.1{host}/24 dev eth0; ip route replace default dev eth0
            controlplane doctor --host
            """));
        return await Hosts.OkAsync(host, $"{command} {flags}");
    }
}
