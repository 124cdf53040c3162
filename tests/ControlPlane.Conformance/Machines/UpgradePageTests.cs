using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>Runs the upgrade page on three hosts of release 0.5, while a fourth requests the app from each.</summary>
public sealed class UpgradePageTests(ITestOutputHelper output) : ShopHosts(output, "docs/operations/upgrade.md")
{
    private const int Visitor = 4;

    [SlowFact(budgetSeconds: 1500)]
    [Trait("Suite", "Long")]
    [Trait("Part", "hosts")]
    public async Task An_app_serves_every_request_through_an_upgrade_a_rollback_and_the_switch()
    {
        var released = Environment.GetEnvironmentVariable("RELEASE_BINARY_3dc7477c");
        Assert.SkipWhen(released is null, "RELEASE_BINARY_3dc7477c is not set; run .ci/long hosts");
        await StartAsync(serverCount: 3, released);
        await UntilProxiesRunAsync(released);
        await Hosts.OkAsync(Visitor, """
            while sleep 0.2; do
              curl -sSm 20 -H 'Host: shop.test' '10.0.0.[1-3]' || true
            done < /dev/null > responses 2>&1 &
            """);

        var steps = BlocksOf("Upgrade", 4);
        await UpgradeAsync(steps);
        for (var host = 1; host <= 3; host++)
        {
            await Hosts.OkAsync(host, BlocksOf("Roll back", 1)[0]);
            await UseBinaryAsync(host, released);
        }

        await UntilProxiesRunAsync(released);
        await AssertDataAsync();
        await RunAsync("controlplane app db backup -a shop postgres");

        await UpgradeAsync(steps);
        await RunAsync($"{steps[2]}\n{steps[3]}");
        await UntilAsync(1, $"{Admin}controlplane member list", "version floor 7");
        await RunAsync($"""
            env $(cat /etc/default/controlplane-agent) controlplane deploy shop
            controlplane app db restart -a shop postgres
            {Sql} 'delete from orders'
            controlplane app db restore -a shop postgres
            """);
        await AssertDataAsync();

        var responses = await Hosts.OkAsync(Visitor, "sort responses | uniq -c");
        TestContext.Current.TestOutputHelper!.WriteLine(responses);
        Assert.Matches(@"^ *\d{3,} good\n$", responses);
    }

    private async Task UpgradeAsync(string[] steps)
    {
        var download = $"ln -sf '{BinaryProcess.BinaryPath}' controlplane-linux-x64";
        await RunAsync($"{download}\n{steps[0]}");
        foreach (var host in (int[])[1, 2, 3, 1, 2])
        {
            await Hosts.OkAsync(host, $"{download}\n{steps[1]}");
            await UseBinaryAsync(host, BinaryProcess.BinaryPath);
        }

        await UntilProxiesRunAsync(BinaryProcess.BinaryPath);
        await AssertDataAsync();
    }

    private async Task UntilProxiesRunAsync(string binary)
    {
        await RunAsync("kubectl rollout status -n kube-system daemonset/controlplane-ingress");

        // A managed proxy is the argument of `dotnet`.
        var files = File.Exists($"{binary}.dll")
            ? $"/proc/$id/root$(cut -d '' -f 2 /proc/$id/cmdline) '{binary}.dll'" : $"/proc/$id/exe '{binary}'";
        var compare = $@"for id in $(ss -Hltnp sport 80 | grep -Po 'pid=\K\d+'); do cmp {files} && echo same; done";
        for (var host = 1; host <= 3; host++) await UntilAsync(host, compare, "^same\n$");
    }
}
