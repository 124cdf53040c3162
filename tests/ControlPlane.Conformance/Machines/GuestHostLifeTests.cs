using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>The upgrade's unit and a prepared reboot, under a real systemd.</summary>
public sealed class GuestHostLifeTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Admin = "export KUBECONFIG=/var/lib/controlplane/server/kubeconfig\n";
    private const string UpgradeLog = "journalctl -b -o cat -u controlplane-upgrade";
    private const string AgentId = "systemctl show --value -p MainPID controlplane-agent";
    private const string Waiting = "host-2 has not finished upgrading its agent";

    private readonly DebianGuest _guest = new();

    public async ValueTask DisposeAsync()
    {
        if (TestContext.Current.TestState?.Result == TestResult.Failed)
        {
            const string state = "journalctl -n 120 -u 'controlplane*'; controlplane get nodes,pods,events -A";
            output.WriteLine($"{await _guest.TryAsync(Admin + state)}");
        }

        await _guest.DisposeAsync();
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "guest")]
    public async Task A_host_returns_from_a_prepared_reboot_and_its_unit_then_finishes_the_upgrade()
    {
        await _guest.StartAsync();
        await SetUpAsync();
        await BeginUpgradeAsync();
        await RebootAsync();
        await FinishUpgradeAsync();
    }

    // A byte at its end makes it another binary. A managed release would need .NET in the guest.
    private async Task SetUpAsync()
    {
        BusyBoxImage.Build().Save(_guest.Scratch["base.tar"], "tools:1");
        await _guest.CopyAsync(_guest.Scratch["base.tar"], "base.tar");
        await _guest.CopyAsync(BinaryProcess.BinaryPath, "controlplane");
        await RunAsync($"cp controlplane earlier; echo >> earlier; ./earlier setup {TestTimeout.Flag}");
        await RunAsync($$$"""
            mkdir shop
            echo Hello > shop/index.html
            echo 'web: busybox httpd -f -p $PORT' > shop/Procfile
            echo 'processes: {web: {drain: 3s}}' > shop/Appfile.yaml
            controlplane deploy shop --from ./base.tar --host shop.test {{{TestTimeout.Flag}}}
            """);
        await UntilServingAsync();
    }

    // The Lease of a host whose upgrade has failed makes `setup` leave the agent to the unit.
    private async Task BeginUpgradeAsync()
    {
        await RunAsync("""
            controlplane apply -n kube-system -f - <<END
            {apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: controlplane-upgrade},
             spec: {holderIdentity: host-2} }
            END
            """);
        var agent = await RunAsync(AgentId);
        Assert.Contains("upgrades it by itself", await RunAsync("./controlplane setup"));
        await RunAsync("cmp earlier /usr/local/bin/controlplane-previous");
        await UntilAsync(UpgradeLog, Waiting);
        Assert.Equal(agent, await RunAsync(AgentId));
    }

    private async Task RebootAsync()
    {
        Assert.Contains("The reboot stops the API", await RunAsync("controlplane host prepare-reboot guest"));
        Assert.Contains("SchedulingDisabled", await RunAsync("controlplane get nodes"));
        await _guest.RebootAsync();
        await UntilAsync("controlplane get nodes", "guest +Ready ");
        await UntilServingAsync();
        await UntilAsync(UpgradeLog, Waiting);
    }

    private async Task FinishUpgradeAsync()
    {
        var agent = await RunAsync(AgentId);
        await RunAsync("controlplane delete lease -n kube-system controlplane-upgrade");
        await UntilAsync(UpgradeLog, "(?s)Restarting the agent.*guest is upgraded");
        Assert.NotEqual(agent, await RunAsync(AgentId));
        await UntilAsync("systemctl show -p ActiveState controlplane-upgrade", "^ActiveState=inactive");
        Assert.Equal("", await RunAsync("find /etc/systemd -name 'controlplane-upgrade*'"));
        Assert.Contains("restartedAt", await RunAsync("controlplane get daemonsets -n kube-system -o yaml"));
        await UntilServingAsync();
    }

    private Task<string> UntilServingAsync() =>
        UntilAsync($"curl -sm 10 -H 'Host: shop.test' {DebianGuest.Address}", "^Hello\n$");

    // The pause leaves the emulated CPUs to the cluster.
    private async Task<string> UntilAsync(string script, string pattern)
    {
        var result = await Eventually.BecomesAsync(
            () => _guest.TryAsync($"{Admin}sleep 3; {script}"), one => Regex.IsMatch(one.Output, pattern));
        output.WriteLine($"$ {script}\n{result.Output}");
        return result.Output;
    }

    private async Task<string> RunAsync(string script)
    {
        var printed = await _guest.OkAsync(Admin + script);
        output.WriteLine($"$ {script}\n{printed}");
        return printed;
    }
}
