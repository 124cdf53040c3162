using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Machines;

/// <summary>
/// Hosts named <c>host-N</c> at 10.0.0.N, with a script for systemctl (<c>blank-host.sh</c>). Their switch has its own
/// network namespace, so they can reach only each other.
/// </summary>
internal sealed class BlankHosts : IAsyncDisposable
{
    private const string Shell = "unset CONTROLPLANE_RUNTIME CONTROLPLANE_KUBELET_DIR KUBECONFIG http_proxy "
        + "https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY; export PATH=/run/bin:$PATH; cd /run/home; exec 2>&1";

    private readonly List<BinaryProcess> _hosts = [];
    private BinaryProcess? _switch;

    public Scratch Scratch { get; } = new();

    /// <summary>Skips the test if a prerequisite is missing.</summary>
    public async Task StartAsync(int count)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can make networks and run images");

        // Longer than the timeout of a deploy, so that the command reports its own error.
        TestTimeout.RaiseTo(TimeSpan.FromMinutes(6));
        foreach (var program in (string[])["ip", "iptables-nft", "nft", "curl"])
        {
            Assert.SkipWhen(TestImage.FindBinary(program) is null, $"{program} is not installed");
        }

        _switch = Start("--net", "sh", "-ec", "ip link add name switch up type bridge; echo booted; sleep infinity");
        await _switch.WaitForLineAsync("booted");
        for (var number = 1; number <= count; number++)
        {
            var host = Start("--net", "--uts", "--pid", "--fork", "--mount-proc", "--kill-child",
                "sh", "-e", $"{AppContext.BaseDirectory}/Machines/blank-host.sh", $"host-{number}",
                BinaryProcess.BinaryPath);
            _hosts.Add(host);
            await host.WaitForLineAsync("booted");
            var plugged = await RunAsync("nsenter", $"--net=/proc/{_switch.Id}/ns/net", "sh", "-ec",
                $"ip link add port{number} up master switch type veth peer name eth0 netns {host.Id}");
            Assert.True(plugged.ExitCode == 0, $"{plugged}");
            await OkAsync(number,
                $"ip link set eth0 up; ip address add 10.0.0.{number}/24 dev eth0; ip route add default dev eth0");
        }
    }

    /// <summary>Gives a host the link <c>wan0</c> at 198.51.100.N, on another switch, as its default route.</summary>
    public async Task AddPublicLinkAsync(int number, bool keepsPrivateLink = true)
    {
        var plugged = await RunAsync("nsenter", $"--net=/proc/{_switch!.Id}/ns/net", "sh", "-ec", $"""
            ip link show dev internet || ip link add name internet up type bridge
            ip link add wan{number} up master internet type veth peer name wan0 netns {_hosts[number - 1].Id}
            """);
        Assert.True(plugged.ExitCode == 0, $"{plugged}");
        await OkAsync(number, $"""
            ip link set wan0 up; ip address add 198.51.100.{number}/24 dev wan0; ip route replace default dev wan0
            ip address add 2001:db8::{number}/64 dev wan0 nodad
            echo 1 > /proc/sys/net/ipv4/conf/all/arp_ignore
            ip link delete local0
            """);
        if (!keepsPrivateLink) await OkAsync(number, "ip link delete eth0");
    }

    /// <summary>Moves a link of this process to the hosts' private switch.</summary>
    public async Task PlugInAsync(string link)
    {
        var plugged = await RunAsync("sh", "-ec", $"""
            ip link set {link} netns {_switch!.Id}
            nsenter --net=/proc/{_switch.Id}/ns/net ip link set {link} up master switch
            """);
        Assert.True(plugged.ExitCode == 0, $"{plugged}");
    }

    /// <summary>Returns the TCP ports on which a host listens and that another reaches at an address.</summary>
    public async Task<string> ReachablePortsAsync(int number, string address, int from)
    {
        var ports = await OkAsync(number, "ss -Hltn | awk '{ print $4 }' | sed 's/.*://' | sort -nu | xargs");
        return await OkAsync(from, $"""
            for port in {ports.Trim()}; do
              if timeout 2 bash -c ": < /dev/tcp/{address}/$port" 2>&-; then printf '%s ' $port; fi
            done
            """);
    }

    /// <summary>Returns whether a ping that is wrapped like the tunnel's packets arrives in a pod of host 1.</summary>
    /// <param name="target">The address of host 1 to which it is sent.</param>
    /// <param name="node">The node address of host 1.</param>
    /// <param name="source">The source address of the ping.</param>
    /// <param name="prefix">What the sending command is appended to.</param>
    public async Task<bool> EntersTunnelAsync(
        int host, string target, string node, string pod, string source, string prefix = "")
    {
        const string counter = """
            for network in /var/lib/controlplane/agent/pods/*/network/net; do
              nsenter --net=$network awk '/^Icmp: [1-9]/ { print $2 }' /proc/net/snmp 2>&- || true
            done
            """;
        var before = await OkAsync(1, counter);
        await OkAsync(host, $"""
            {prefix} /usr/bin/python3 - <<END
            from socket import *
            addresses = inet_aton('{source}') + inet_aton('{pod}')
            start = bytes.fromhex('4500001c000000004001')
            checksum = (-int.from_bytes(start + addresses, 'big') % 0xffff).to_bytes(2, 'big')
            frame = bytes.fromhex('080000000000f4000a59') + inet_aton('{node}') + bytes.fromhex('0a59010101010800')
            packet = frame + start + checksum + addresses + bytes.fromhex('0800f7ff00000000')
            socket(AF_INET, SOCK_DGRAM).sendto(packet, ('{target}', 4789))
            END
            """);
        return before != await OkAsync(1, counter);
    }

    /// <summary>Runs a script as root on a host, and returns all its output.</summary>
    public async Task<string> OkAsync(int number, string script)
    {
        var result = await OnAsync(number, script);
        Assert.True(result.ExitCode == 0, $"host-{number}: {script}: {result}");
        return result.Output;
    }

    /// <summary>Like <see cref="OkAsync"/>, for a script that must fail.</summary>
    public async Task<string> FailsAsync(int number, string script)
    {
        var result = await OnAsync(number, script);
        Assert.True(result.ExitCode != 0, $"host-{number}: {script}: {result}");
        return result.Output;
    }

    /// <summary>Returns the path at which this process reaches an absolute path of a host.</summary>
    public string PathOn(int number, string path) => $"/proc/{_hosts[number - 1].Id}/root{path}";

    /// <summary>Ends a host for good, with its processes and its files.</summary>
    public async Task DestroyAsync(int number)
    {
        _hosts[number - 1].KillTree();
        await _hosts[number - 1].WaitForExitAsync();
    }

    public async Task<string> LogsAsync() => string.Concat(await Task.WhenAll(_hosts.Select(
        async (_, index) => $"host-{index + 1}:\n{(await OnAsync(index + 1, "tail -n 25 /var/log/*.log")).Output}")));

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _hosts.Append(_switch).OfType<BinaryProcess>())
        {
            process.KillTree();
            await process.WaitForExitAsync();
            await process.DisposeAsync();
        }

        // A cgroup is busy until the kernel has ended all processes of its PID namespace.
        const string removal =
            "for own in $(cat *.cgroups); do [ ! -d $own ] || find $own -type d -delete || exit; done";
        await Eventually.BecomesAsync(() => RunAsync("sh", "-c", removal), result => result.ExitCode == 0);
        Scratch.Dispose();
    }

    private Task<Finished> OnAsync(int number, string script)
    {
        var spaces = $"/proc/{_hosts[number - 1].Id}/ns";
        return RunAsync("nsenter", $"--mount={spaces}/mnt", $"--net={spaces}/net", $"--uts={spaces}/uts",
            $"--pid={spaces}/pid_for_children", "sh", "-ec", $"{Shell}\n{script}");
    }

    private BinaryProcess Start(params string[] arguments) =>
        BinaryProcess.Start("unshare", Scratch.DirectoryPath, null, arguments);

    private Task<Finished> RunAsync(string program, params string[] arguments) =>
        BinaryProcess.RunAsync(program, Scratch.DirectoryPath, null, arguments);
}
