using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Machines;

/// <summary>The floating address from <c>setup</c> to <c>uninstall</c>. The visitors' drill measures it.</summary>
public sealed class FloatingAddressTests(ITestOutputHelper output) : RentedHosts(output)
{
    private const int Laptop = 4;
    private const string Address = "10.0.0.100", Setup = "controlplane setup --floating-address";
    private const string Page = $"curl -sm 1 -H 'Host: web.test' {Address}";
    private const string Api = $"curl -sm 1 --cacert ca.crt https://{Address}:6443/livez";
    private const string Pids = "cat /run/controlplane-*-keepalived/*pid";
    private const string Reconnect = "nft delete table ip cut";

    private static readonly int[] Servers = [1, 2, 3];

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "hosts")]
    public async Task One_address_serves_the_API_load_balancers_and_the_ingress_from_a_healthy_host()
    {
        Assert.SkipWhen(TestImage.FindBinary("keepalived") is null, "keepalived is not installed");
        await Hosts.StartAsync(Laptop);
        await ServeImagesAsync();
        await Hosts.OkAsync(1, "controlplane setup");
        await JoinAsync(2, "10.0.0.1", isServer: true);
        await JoinAsync(3, "10.0.0.1", isServer: true);
        Assert.Contains("a host already responds", await Hosts.FailsAsync(1, $"{Setup} 10.0.0.{Laptop}"));
        Assert.Contains($"Floating address: {Address}, held by host-", await Hosts.OkAsync(1, $"{Setup} {Address}"));

        await ServesWithoutAnIngressAsync();
        await PodsCannotSendVrrpAsync();
        await AssertIngressAtAsync(Address);
        await UntilAsync(Laptop, Page, Marker);
        await LeavesAHostWithoutThePodNetworkAsync();
        await DuplicatesAreReportedAsync();
        await OutlivesTheDaemonsAsync();

        await Hosts.OkAsync(3, "controlplane uninstall; ! pgrep keepalived");
        await Hosts.OkAsync(1, $"{Setup} none");
        await UntilHoldersAsync(holders => holders.Count == 0);
        await AssertIngressAtAsync("10.0.0.1");
    }

    private static string Drop(string match) => $$"""
        nft add table ip cut; nft add chain ip cut in '{ type filter hook input priority 0; }'
        nft add rule ip cut in {{match}} drop
        """;

    private static string HealthOf(int host) => $"curl -sm 3 10.0.0.{host}/.controlplane/healthz";

    private async Task ServesWithoutAnIngressAsync()
    {
        Assert.Equal($"https://{Address}:6443", await AddUserAsync(Laptop));
        await Hosts.OkAsync(Laptop, "awk '/authority-data/ { print $2; exit }' alice.kubeconfig | base64 -d > ca.crt");
        await UntilAsync(Laptop, Api, "^ok");
        await StartPodAsync(1);
        await StartPodAsync(2);
        await ApplyAsync("""
            apiVersion: v1
            kind: Service
            metadata: {name: direct}
            spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 8080}]}
            """);
        await UntilAsync(1, $"{Admin}controlplane get service direct", $" {Address} ");
        await UntilAsync(Laptop, Fetch(Address), Marker);
    }

    // The packet of the next protocol shows that the path works, and that the first has had time to arrive.
    private async Task PodsCannotSendVrrpAsync()
    {
        await Hosts.OkAsync(Laptop, Drop("ip protocol 112 counter") + "\n" + Drop("ip protocol 113 counter"));
        await Hosts.OkAsync(1, InPod($"""
            /usr/bin/python3 -c "from socket import *
            for number in 112, 113: socket(AF_INET, SOCK_RAW, number).sendto(bytes(12), ('10.0.0.{Laptop}', 0))"
            """));
        Assert.Contains("112 counter packets 0", await UntilAsync(Laptop, "nft -n list ruleset", "113 .* packets 1"));
    }

    private async Task LeavesAHostWithoutThePodNetworkAsync()
    {
        foreach (var host in Servers) await UntilAsync(Laptop, HealthOf(host), "^200");
        var holder = (await UntilHoldersAsync(holders => holders.Count == 1))[0];
        await Hosts.OkAsync(holder, Drop("udp dport 4789"));
        await UntilAsync(Laptop, HealthOf(holder), "^503");
        await UntilHoldersAsync(holders => holders is [var other] && other != holder);
        await UntilAsync(Laptop, Page, Marker);
        await Hosts.OkAsync(holder, Reconnect);
    }

    private async Task DuplicatesAreReportedAsync()
    {
        var standby = Servers.Except(await UntilHoldersAsync(holders => holders.Count == 1)).First();
        foreach (var host in Servers) await Hosts.OkAsync(host, Drop("ip protocol 112"));
        await UntilAsync(1, $"{Admin}controlplane doctor", $"host-{standby} is not the only holder");
        foreach (var host in Servers) await Hosts.OkAsync(host, Reconnect);
    }

    private async Task OutlivesTheDaemonsAsync()
    {
        var holder = (await UntilHoldersAsync(holders => holders.Count == 1))[0];
        var before = await Hosts.OkAsync(holder, Pids);
        await Hosts.OkAsync(holder, $"systemctl restart {Agent}; systemctl stop {Server}");
        await UntilAsync(Laptop, Api, "^ok");
        Assert.Equal(before, await Hosts.OkAsync(holder, Pids));

        // As after a power cut, the agents have only their caches.
        foreach (var host in Servers) await Hosts.OkAsync(host, $"systemctl stop {Server}; systemctl stop {Agent}");
        foreach (var host in Servers)
        {
            await Hosts.OkAsync(host, $"kill -STOP $({Pids}); kill -KILL $({Pids})");
            if (host != holder) await Hosts.OkAsync(host, $"systemctl start {Agent}");
        }

        // The killed keepalived has left the address behind, until its agent returns.
        await UntilHoldersAsync(holders => holders.Count == 2);
        await Hosts.OkAsync(holder, $"systemctl start {Agent}");
        await UntilHoldersAsync(holders => holders.Count == 1);
        await UntilAsync(Laptop, $"{HealthOf(100)}; {Page}; {Fetch(Address)}", $"^200: ok\n{Marker}\n{Marker}");
        foreach (var host in Servers) await Hosts.OkAsync(host, $"systemctl start {Server}");
    }

    private Task<List<int>> UntilHoldersAsync(Func<List<int>, bool> isWanted) => Eventually.BecomesAsync(async () =>
    {
        var addresses = await Task.WhenAll(Servers.Select(host => Hosts.OkAsync(host, "ip address")));
        return Servers.Where(host => addresses[host - 1].Contains($"{Address}/32")).ToList();
    }, isWanted);
}
