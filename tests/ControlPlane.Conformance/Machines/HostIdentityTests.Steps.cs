using System.Text.RegularExpressions;

namespace ControlPlane.Conformance.Machines;

// What happens to a host, and the check that follows each fault.
public sealed partial class HostIdentityTests
{
    private readonly Dictionary<int, string> _addresses =
        Enumerable.Range(1, Spare).ToDictionary(host => host, host => $"10.0.0.{host}");

    private int _rowCount;
    private string? _backedUpRows;

    private string DiskImage => Hosts.Scratch["host-3.tar"];

    /// <summary>What both the volume and the database must have.</summary>
    private string Rows => string.Concat(Enumerable.Range(1, _rowCount).Select(row => $"{row}\n"));

    private static void Log(string line) =>
        TestContext.Current.TestOutputHelper!.WriteLine($"{TimeProvider.System.GetUtcNow():HH:mm:ss} {line}");

    /// <summary>Waits for the quorum, the nodes, the app and every row, and then writes another row.</summary>
    private async Task AssertWholeAsync()
    {
        for (var host = 1; host <= 3; host++)
        {
            var address = Regex.Escape(_addresses[host]);
            await UntilAsync(1, $"{Admin}controlplane member list",
                $"host-{host} .*(leader|follower) +reachable +{address}:7000");
            await UntilAsync(1, $"{Admin}controlplane get nodes -o wide", $"host-{host} +Ready .* {address} ");
            await UntilAsync(1, $"curl -sm 3 -H 'Host: shop.test' {_addresses[host]}", "^good\n$");
        }

        await UntilAsync(1, $"{Admin}{Sql} 'select id from orders order by id'", $"^{Rows}42\n$");
        await UntilAsync(1, $"{Admin}{InWorker} 'cd /uploads; touch rows; cat rows photo'", $"(?m)^{Rows}sunset$");
        _rowCount++;
        await AdminAsync($"""
            {Sql} 'insert into orders values ({_rowCount})'
            {InWorker} 'echo {_rowCount} >> /uploads/rows'
            """);
        Log($"whole, with {_rowCount} rows");
    }

    private async Task AssertCopyRunsNoPodAsync()
    {
        const string pods = "grep -laE 'postgre[s]|http[d]|10000[0]' /proc/[0-9]*/cmdline 2>&-; ss -Hltn sport 80";
        Assert.Equal("", await Hosts.OkAsync(Spare, $"set +e; {pods}"));
    }

    // Kills all of the host's PID namespace but its init and the relay to the registry.
    private Task<string> PowerOffAsync(int host) => Hosts.OkAsync(host, """
        cd /proc
        for id in [0-9]*; do
          case "$id $(tr '\0' ' ' 2>&- < $id/cmdline)" in
          "1 "* | "$$ "* | "$id socat "* | "$id sleep infinity ") ;;
          *) victims="$victims $id" ;;
          esac
        done 2>&-
        kill -KILL $victims 2>&- || true
        for lock in /run/*.service.lock; do flock $lock true; done
        for log in /var/log/*.log; do mv $log $log.1; done
        """);

    private Task<string> PowerOnAsync(int host) =>
        Hosts.OkAsync(host, "for unit in $(ls -r /etc/systemd/system); do systemctl start $unit; done");

    private async Task ReaddressAsync(int host, string address)
    {
        _addresses[host] = address;
        await Hosts.OkAsync(host,
            $"ip address flush dev eth0; ip address add {address}/24 dev eth0; ip route replace default dev eth0");
    }

    private async Task EmptyStoreAsync(int host, string message)
    {
        await Hosts.OkAsync(host, $"systemctl stop {Server}; rm -r {Root}/server/store; systemctl start {Server}");
        await UntilAsync(host, $"cat /var/log/{Server}.log", message);
        Assert.Contains("setup --replace-server", await FailOnAsync(host, "controlplane setup"));
    }

    /// <summary>Keeps requesting the app from a host's server, and appends the status codes to <c>codes</c>.</summary>
    private Task<string> StartProbeAsync(int host) => Hosts.OkAsync(host, $$"""
        sed -En 's/ *client-(certificate|key)-data: "?([^"]*)"?/\2/p' {{Root}}/server/kubeconfig |
          while read -r part; do echo $part | base64 -d; echo; done > admin.pem
        while sleep 0.2; do
          curl -skm 2 --cert admin.pem -o /dev/null -w '%{http_code}\n' \
            https://{{_addresses[host]}}:6443/apis/apps/v1/namespaces/default/deployments/shop-web || true
        done < /dev/null > codes 2>&1 &
        echo $! > probe.pid
        """);

    private async Task<string> RunOnAsync(int host, string script)
    {
        var printed = await Hosts.OkAsync(host, script);
        Log($"host-{host} $ {script}\n{printed}");
        return printed;
    }

    private async Task<string> FailOnAsync(int host, string script)
    {
        var printed = await Hosts.FailsAsync(host, script);
        Log($"host-{host} $ {script} (fails)\n{printed}");
        return printed;
    }
}
