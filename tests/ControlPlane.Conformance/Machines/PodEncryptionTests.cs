using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Machines;

/// <summary>Two nodes that have only a public link, and a laptop.</summary>
public sealed class PodEncryptionTests(ITestOutputHelper output) : RentedHosts(output)
{
    private const string Public = "198.51.100.1";
    private const string HideTool = "mount --bind /dev/null /usr/bin/wg", ShowTool = "umount /usr/bin/wg";
    private const int Laptop = 3;

    private string _first = "", _second = "";

    [SlowFact]
    public async Task Hosts_with_only_public_addresses_encrypt_pod_traffic()
    {
        await StartAsync();
        Assert.False(await IsReadableAsync());
        Assert.False(await Hosts.EntersTunnelAsync(Laptop, Public, Public, _first, _second));
        Assert.Equal("6443 7000 ", await Hosts.ReachablePortsAsync(1, Public, Laptop));
        await AddUserAsync(Laptop);
        Assert.Contains("web-2", await Hosts.OkAsync(Laptop, $"{Alice} get pods"));
        Assert.Equal("403", await Hosts.OkAsync(2, $$"""
            for part in certificate key; do
              sed -n "s/.*client-$part-data: //p" /var/lib/controlplane/agent/kubeconfig | base64 -d; echo
            done > node.pem
            curl -sk --http1.1 --cert node.pem -o /dev/null -w '%{http_code}' -X PATCH \
              -H 'Content-Type: application/merge-patch+json' https://{{Public}}:6443/api/v1/nodes/host-1 \
              -d '{"metadata": {"annotations": {"controlplane.dev/wireguard-key": "other"} } }'
            """));

        await AssertReplacementLeaksNothingAsync();

        // The link outlives the agent, but not the Node.
        Assert.Contains(Marker, await Hosts.OkAsync(2, $"systemctl stop {Agent}; {InPod(Fetch(_first))}"));
        await AdminAsync("controlplane delete node host-2");
        await UntilAsync(1, "wg show controlplane0 peers", "^$");
        Assert.Contains(Unreachable, await Hosts.OkAsync(2, InPod(Fetch(_first))));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "hosts")]
    public async Task Traffic_is_encrypted_after_a_switch_over_and_a_cold_start_and_never_falls_back()
    {
        await StartAsync();
        await SwitchAsync("none");
        Assert.True(await IsReadableAsync());
        Assert.False(await Hosts.EntersTunnelAsync(Laptop, Public, Public, _first, _second));
        await SwitchAsync("wireguard");
        Assert.False(await IsReadableAsync());

        // As after a reboot, the kernel has no link and no rules. No server runs either.
        await Hosts.OkAsync(1, $"systemctl stop {Server}");
        await Hosts.OkAsync(2, $"""
            systemctl stop {Agent}; ip link delete controlplane0; nft flush ruleset; {HideTool}
            ip route replace default via {Public}; systemctl start {Agent}
            """);
        await UntilAsync(2, "cat /var/log/*.log", "install the package wireguard-tools");
        Assert.DoesNotContain("controlplane0", await Hosts.OkAsync(2, "ip link"));
        Assert.DoesNotContain("10.244.", await CaptureAsync());
        await Hosts.OkAsync(2, ShowTool);
        Assert.False(await IsReadableAsync());

        await Hosts.OkAsync(1, "controlplane setup");
        await UntilAsync(1, $"{Admin}controlplane doctor", "ok +nodes");
        await DenyIngressAsync();
        await UntilAsync(2, InPod(Fetch(_first)), Unreachable);
        await Hosts.OkAsync(2, "controlplane uninstall");
        await UntilAsync(2, "cat /proc/[0-9]*/comm | grep -c wireguard", "(?m)^0$");
    }

    private async Task StartAsync()
    {
        foreach (var program in (string[])["wg", "wireguard-go", "tcpdump", "iperf3"])
        {
            Assert.SkipWhen(TestImage.FindBinary(program) is null, $"{program} is not installed");
        }

        await Hosts.StartAsync(3);
        for (var host = 1; host <= 3; host++) await Hosts.AddPublicLinkAsync(host, keepsPrivateLink: false);
        await ServeImagesAsync();
        Assert.Contains("package wireguard-tools", await Hosts.OkAsync(1, $"{HideTool}; controlplane setup"));
        await Hosts.OkAsync(1, ShowTool);
        await JoinAsync(2, Public);
        _first = await StartPodAsync(1);
        _second = await StartPodAsync(2);
    }

    private async Task AssertReplacementLeaksNothingAsync()
    {
        // The laptop stands in for the gateway.
        const string Gateway = "198.51.100.3";
        var former = _first;
        foreach (var host in (int[])[1, 2]) await Hosts.OkAsync(host, $"ip route replace default via {Gateway}");
        await Hosts.OkAsync(Laptop, """
            : > capture
            tcpdump -i wan0 -nAlp --immediate-mode net 10.244.0.0/16 or udp port 9 >> capture 2>&1 &
            until grep -q listening capture; do sleep 0.1; done
            """);
        var sender = $"bash -c 'until [ -e stop ]; do echo secret > /dev/udp/{former}/8125; sleep 0.1; done'";
        await Hosts.OkAsync(2, $"{InPod(sender)} > /dev/null 2>&1 &");

        await AdminAsync("controlplane delete pod web-1");
        await UntilAsync(1, $"{Admin}controlplane get pod web-1 2>&1", "not found");
        _first = await StartPodAsync(1);

        // ICMP errors would reach only the first few. No node has the second address.
        var connect = $"curl -sm 2 -w '%{{exitcode}}' 'http://{{{former},10.244.200.1}}:[8080-8085]' || true";
        var fromOtherNode = await Hosts.OkAsync(2, InPod(connect));
        var fromSameNode = await Hosts.OkAsync(1, InPod(connect));
        await Hosts.OkAsync(2, "touch stop");
        await Hosts.OkAsync(1, $"bash -c 'echo end-of-capture > /dev/udp/{Gateway}/9'");
        Assert.DoesNotContain("10.244.", await UntilAsync(Laptop, "cat capture", "end-of-capture"));
        const char Refused = '7';
        Assert.Equal(new string(Refused, 24), fromOtherNode + fromSameNode);
    }

    // Also measures the throughput, for the benchmarks. The pods keep their MTU.
    private async Task SwitchAsync(string encryption)
    {
        await Hosts.OkAsync(1, $"controlplane setup --pod-encryption {encryption}");
        var kind = encryption == "none" ? "vxlan" : "tun|wireguard";
        var link = await UntilAsync(2, "ip -d link show controlplane0", kind);
        await UntilAsync(2, InPod(Fetch(_first)), Marker);
        await Hosts.OkAsync(1, InPod("iperf3 --server --one-off --daemon"));
        var result = await UntilAsync(2, InPod($"iperf3 --client {_first} --time 3 --format m"),
            @" [1-9][\d.]* Mbits/sec +receiver");
        TestContext.Current.TestOutputHelper!.WriteLine(link + result);
    }

    private async Task<bool> IsReadableAsync()
    {
        await UntilAsync(2, InPod(Fetch(_first)), Marker);
        var capture = await CaptureAsync();
        Assert.Contains(Marker, await Hosts.OkAsync(2, "cat page"));
        Assert.Contains(".4789", capture);
        return capture.Contains(Marker);
    }

    private Task<string> CaptureAsync() => CaptureFetchAsync(2, "wan0", Public, _first);
}
