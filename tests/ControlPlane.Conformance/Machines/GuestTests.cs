using System.Globalization;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>The life of a host with a real systemd, from <c>setup</c> to <c>uninstall</c>.</summary>
public sealed class GuestTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Admin = "export KUBECONFIG=/var/lib/controlplane/server/kubeconfig\n";

    private const string Borrower = """
        apiVersion: v1
        kind: Pod
        metadata: {name: borrower, namespace: batch}
        spec:
          restartPolicy: Never
          containers:
          - name: main
            image: controlplane.internal/batch/tools:1
            command: [sleep, "100000"]
            resources: {requests: {cpu: 600m}}
        """;

    private readonly DebianGuest _guest = new();
    private Kubectl? _kubectl;

    public async ValueTask DisposeAsync()
    {
        if (TestContext.Current.TestState?.Result == TestResult.Failed)
        {
            const string state = "journalctl -n 120 -u 'controlplane*'; controlplane get pods,events -A";
            output.WriteLine($"{await _guest.TryAsync(Admin + state)}");
            output.WriteLine(string.Join('\n', _guest.Console.Split('\n').TakeLast(40)));
        }

        await _guest.DisposeAsync();
    }

    [SlowFact(IsLongest = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "guest")]
    public async Task A_debian_host_is_set_up_serves_an_app_through_a_firewall_and_a_reboot_and_is_left_clean()
    {
        await _guest.StartAsync();
        await SetUpAsync();
        await DeployAsync();
        await CheckLimitsAndMetricsAsync();
        await CheckNetworkAsync();
        await EvictBorrowerAsync();
        await RestartAgentAsync();

        await RunAsync("for port in 22 80 6443; do ufw allow $port/tcp; done; ufw --force enable");
        await CheckNetworkAsync();
        await RebootAsync();
        Assert.Contains("Status: active", await RunAsync("ufw status"));
        await CheckNetworkAsync();
        await UninstallAsync();
    }

    private async Task SetUpAsync()
    {
        Assert.Equal("cgroup2fs\n", await RunAsync("stat -fc %T /sys/fs/cgroup"));
        Assert.Contains("\nsearch .\n", await RunAsync("cat /etc/resolv.conf"));
        await _guest.CopyAsync(BinaryProcess.BinaryPath, "controlplane");

        // A pod lends after 30 samples.
        await RunAsync("echo CONTROLPLANE_USAGE_INTERVAL=2s > /etc/default/controlplane-agent");
        Assert.Contains("Ready: guest", await RunAsync("./controlplane setup"));
        var kubeconfig = await _guest.OkAsync($"{Admin}cat $KUBECONFIG");
        var forwarded = kubeconfig.Replace($"{DebianGuest.Address}:6443", $"127.0.0.1:{_guest.ApiPort}");
        await File.WriteAllTextAsync(_guest.Scratch["kubeconfig"], forwarded);
        _kubectl = await Kubectl.FindAsync(Kubectl.Newest, _guest.Scratch["kubeconfig"], _guest.Scratch);
        await UntilAsync("get nodes -o wide", $"guest +Ready .* {DebianGuest.Address} ");

        const string scores = """
            for role in server agent; do
              cat /proc/$(systemctl show --value -p MainPID controlplane-$role)/oom_score_adj
            done
            """;
        Assert.Equal("-999\n-999\n", await RunAsync(scores));
    }

    private async Task DeployAsync()
    {
        BusyBoxImage.Build().Save(_guest.Scratch["base.tar"], "tools:1");
        await _guest.CopyAsync(_guest.Scratch["base.tar"], "base.tar");
        await _guest.CopyAsync($"{AppContext.BaseDirectory}/Machines/guest.yaml", "pods.yaml");
        Assert.Contains("Released v1", await RunAsync($$$"""
            mkdir shop
            echo Hello > shop/index.html
            echo 'web: busybox httpd -f -p $PORT' > shop/Procfile
            echo 'processes: {web: {drain: 3s}}' > shop/Appfile.yaml
            controlplane deploy shop --from ./base.tar --host shop.test {{{TestTimeout.Flag}}}
            """));
        await UntilServingAsync();
        await RunAsync("""
            controlplane image push base.tar --name tools:1
            controlplane apply -f pods.yaml
            controlplane image push base.tar --name tools:1 -n batch
            """);
    }

    private async Task CheckLimitsAndMetricsAsync()
    {
        await UntilAsync("get pod limited", "OOMKilled");
        await UntilAsync("logs limited", "^memory.max:20971520\ncpu.max:50000 100000\n$");

        // Over half of its limit of 200m.
        await UntilAsync("top pods", @"daemon +[12]\d\dm");
        await _kubectl!.OkAsync("delete", "pod", "daemon");
    }

    private async Task CheckNetworkAsync()
    {
        await UntilServingAsync();
        await UntilInPodAsync(@"printf 'GET / HTTP/1.0\r\n\r\n' | busybox nc -w 10 shop 80", "\nHello\n$");
        await UntilInPodAsync("busybox nslookup -type=a api.shop.example", @"Address: 192\.0\.2\.7");

        // With a dot in this list, older versions of musl resolve no external name.
        var settings = await UntilInPodAsync("cat /etc/resolv.conf", "nameserver");
        Assert.Contains("search default.svc.cluster.local svc.cluster.local cluster.local\n", settings);
    }

    private async Task EvictBorrowerAsync()
    {
        await _kubectl!.OkWithInputAsync(Borrower, "apply", "-f", "-");
        await UntilAsync("get pod borrower -n batch", "Running");
        Assert.Equal("1\n", await RunAsync("cat /sys/fs/cgroup/controlplane-revocable/cpu.idle"));

        // 200 MiB is below the borrowers' threshold, and above that of regular pods. MemAvailable is an estimate.
        await RunAsync("""
            mount -m -t tmpfs -o size=100% ballast /run/ballast
            while excess=$(awk '/MemAvailable/ { print int($2 / 1024) - 200 }' /proc/meminfo); [ $excess -gt 10 ]; do
              fallocate -l ${excess}M "$(mktemp -p /run/ballast)"
            done
            """);
        await UntilAsync("get pod borrower -n batch -o yaml", "revoked: the node was low on memory");
        await RunAsync("umount /run/ballast");
        Assert.Matches("owner +1/1 +Running +0 ", await _kubectl.OkAsync("get", "pod", "owner"));
    }

    private async Task RestartAgentAsync()
    {
        const string processes = "cat /sys/fs/cgroup/controlplane/*/cgroup.procs";
        var before = await RunAsync(processes);
        await RunAsync("systemctl restart controlplane-agent");
        await CheckNetworkAsync();
        Assert.Subset((await RunAsync(processes)).Split('\n').ToHashSet(), before.Split('\n').ToHashSet());
    }

    private async Task RebootAsync()
    {
        await _guest.RebootAsync();
        Assert.Matches(@"Name:\s+shop.default.svc.cluster.local", await RunAsync("cat /srv/stopped"));

        // systemd waits 90 seconds for a process that is left to it.
        var shutdown = Regex.Match(_guest.Console, @"\[ *([\d.]+)\] reboot: Restarting system").Groups[1].Value;
        var requested = await RunAsync("journalctl -b -1 -o short-monotonic -u systemd-logind -g 'is rebooting'");
        var start = Regex.Match(requested, @"\[ *([\d.]+)\]").Groups[1].Value;
        Assert.InRange(Seconds(shutdown) - Seconds(start), 3, 60);

        static double Seconds(string text) => double.Parse(text, CultureInfo.InvariantCulture);
    }

    private async Task UninstallAsync()
    {
        await RunAsync("controlplane uninstall --delete-data");
        Assert.Equal("", await RunAsync("""
            {
              systemctl list-units --all --no-legend
              systemctl list-unit-files
              find /etc/systemd /var/lib /var/log/pods /var/log/containers -maxdepth 3 -ls 2>/dev/null || true
              ls /sys/fs/cgroup
              cat /proc/mounts
              nft list ruleset 2>/dev/null
              ps -eo comm
            } | grep 'controlplane\|busybox' || true
            """));
        Assert.Equal("eth0\neth1\nlo\n", await RunAsync("ls /sys/class/net"));
    }

    private async Task UntilServingAsync()
    {
        string[] request = ["-sm", "10", "--noproxy", "*", "-H", "Host: shop.test", $"127.0.0.1:{_guest.HttpPort}"];
        await Eventually.BecomesAsync(
            () => BinaryProcess.RunAsync("curl", _guest.Scratch.DirectoryPath, null, request),
            response => response.Output == "Hello\n");
    }

    private Task<string> UntilInPodAsync(string script, string pattern) =>
        UntilAsync(["exec", "owner", "--", "sh", "-c", script], pattern);

    private Task<string> UntilAsync(string command, string pattern) => UntilAsync(command.Split(' '), pattern);

    /// <summary>Repeats a command of kubectl until its output matches, and returns that.</summary>
    private async Task<string> UntilAsync(string[] arguments, string pattern)
    {
        var result = await Eventually.BecomesAsync(() => _kubectl!.RunAsync(arguments, null),
            one => Regex.IsMatch(one.Output, pattern));
        output.WriteLine($"$ kubectl {string.Join(' ', arguments)}\n{result.Output}");
        return result.Output;
    }

    private async Task<string> RunAsync(string script)
    {
        var printed = await _guest.OkAsync(Admin + script);
        output.WriteLine($"$ {script}\n{printed}");
        return printed;
    }
}
