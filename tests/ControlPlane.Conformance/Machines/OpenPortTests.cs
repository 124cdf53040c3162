using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>Tries every port of host 1 and of its pods, after a setup, a deploy and an import.</summary>
public sealed class OpenPortTests(ITestOutputHelper output) : RentedHosts(output)
{
    private const string Outside = "198.51.100.1", Inside = "10.0.0.1";

    // Prints the TCP ports that accept a connection, or the UDP ports that do not reject a datagram. A list of the
    // host's listeners would lack the ports that nftables forwards.
    private const string Scanner = """
        import resource, select, socket, sys
        protocol, address = sys.argv[1:]
        resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
        family = socket.AF_INET6 if ':' in address else socket.AF_INET
        is_tcp, found = protocol == 'tcp', []
        for first in range(1, 65536, 4000):
            poll, pending = select.epoll(), {}
            for port in range(first, min(first + 4000, 65536)):
                probe = socket.socket(family, socket.SOCK_STREAM if is_tcp else socket.SOCK_DGRAM)
                probe.setblocking(False)
                probe.connect_ex((address, port))
                if not is_tcp: probe.send(b'?')
                poll.register(probe, select.EPOLLOUT if is_tcp else select.EPOLLIN)
                pending[probe.fileno()] = port, probe
            while pending and (events := poll.poll(0.5)):
                for descriptor, flags in events:
                    port, probe = pending.pop(descriptor)
                    if not flags & select.EPOLLERR: found.append(port)
                    probe.close()
            for port, probe in pending.values():
                if not is_tcp: found.append(port)
                probe.close()
        print(*sorted(found), end='')
        """;

    private const string Project = """
        x-server: &server
          image: busybox
          command: sh -c 'echo up >index.html; busybox httpd -p 9090; exec busybox httpd -f -p 8080'
          restart: always
        services:
          db: {<<: *server}
          admin: {<<: *server, ports: ["127.0.0.1:8081:8080"]}
          cache: {<<: *server, ports: ["6379:8080"]}
        """;

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "hosts")]
    public async Task Only_the_manuals_ports_are_public_and_only_published_ones_are_open_to_another_namespace()
    {
        await Hosts.StartAsync(3);
        await Hosts.AddPublicLinkAsync(1);
        await Hosts.AddPublicLinkAsync(2);
        await ServeImagesAsync(hostCount: 1);
        await Hosts.OkAsync(1, $"controlplane setup --node-ip {Inside}");
        await DeployAndImportAsync();

        // A second node opens the tunnel's port. Host 2 stays a stranger.
        await JoinAsync(3, Inside);
        await UntilAsync(1, "ss -Hlun", ":4789 ");
        await UntilAsync(2, $"curl -sm 5 -H 'Host: shop.test' {Outside}; curl -sm 5 {Inside}:6379", "^shop\nup\n$");
        await UntilAsync(1, "curl -sm 5 127.0.0.1:8081", "^up\n$");

        // The kernel would reject only a few datagrams a second.
        await Hosts.OkAsync(1, "echo 0 > /proc/sys/net/ipv4/icmp_ratemask");
        var manual = Repository.Read("docs/operations/install.md");
        var listed = Regex.Match(manual, @"\| A public and a private link \|.*\| TCP (\d+) and (\d+)\.").Groups;
        var tunnel = Regex.Match(manual, @"\| UDP (\d+) \|").Groups[1].Value;
        var stranger = await PodFieldAsync("stranger -n other", "uid");
        var inStranger = $"nsenter --net=/var/lib/controlplane/agent/pods/{stranger}/network/net";
        string[] expected =
        [
            $"outside: {listed[1]} {listed[2]}", $"IPv6: {listed[1]} {listed[2]}", $"UDP: {tunnel}",
            "inside: 80 443 6379 6443 7000", "db: ", "admin: ", "cache: 8080",
        ];
        List<string> found =
        [
            $"outside: {await ScanAsync(2, "tcp", Outside)}", $"IPv6: {await ScanAsync(2, "tcp", "2001:db8::1")}",
            $"UDP: {await ScanAsync(2, "udp", Outside)}", $"inside: {await ScanAsync(2, "tcp", Inside)}",
        ];
        foreach (var service in (string[])["db", "admin", "cache"])
        {
            var address = await PodFieldAsync($"-l app.kubernetes.io/name={service}", "podIP");
            await UntilAsync(1, $"curl -sm 5 {address}:8080 {address}:9090", "^up\nup\n$");
            found.Add($"{service}: {await ScanAsync(1, "tcp", address, inStranger)}");
        }

        TestContext.Current.TestOutputHelper!.WriteLine(string.Join('\n', found));
        Assert.Equal(expected, found);
    }

    private async Task DeployAndImportAsync()
    {
        await AdminAsync($"""
            mkdir shop tools
            echo 'web: echo shop > index.html; exec busybox httpd -f -p $PORT' > shop/Procfile
            env $(cat /etc/default/controlplane-agent) controlplane deploy shop --from busybox --host shop.test
            cat > tools/compose.yaml <<'END'
            {Project}
            END
            controlplane import tools/compose.yaml > tools.yaml
            controlplane apply -f tools.yaml
            """);
        await ApplyAsync("""
            {apiVersion: v1, kind: Namespace, metadata: {name: other}}
            ---
            apiVersion: v1
            kind: Pod
            metadata: {name: stranger, namespace: other}
            spec: {containers: [{name: idle, image: busybox, command: [sleep, '9999']}]}
            """);
        await UntilAsync(1, $"{Admin}controlplane get pods -n other", "stranger.*Running");
        await UntilAsync(1, $"{Admin}controlplane get pods | grep -c Running", "^4\n$");
    }

    private async Task<string> PodFieldAsync(string selection, string field)
    {
        var pods = await AdminAsync($"controlplane get pods {selection} -o json");
        return Regex.Match(pods, $"\"{field}\": *\"([^\"]+)\"").Groups[1].Value;
    }

    private Task<string> ScanAsync(int from, string protocol, string address, string prefix = "") =>
        Hosts.OkAsync(from, $"{prefix} /usr/bin/python3 - {protocol} {address} <<'END'\n{Scanner}\nEND");
}
