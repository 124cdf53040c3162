using System.Text.RegularExpressions;
using ControlPlane.Harness;
using ControlPlane.Server.Security;

namespace ControlPlane.Conformance.Machines;

/// <summary>Runs the commands of the install page on three blank hosts.</summary>
public sealed class SetupTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Admin = "export KUBECONFIG=/var/lib/controlplane/server/kubeconfig\n";
    private const string NodeToken = "controlplane token create > token";
    private const string FindKeys = "find /var/lib -name ca.key -o -name '*.keys' -o -name keyring.json";

    private const string Ingress = """
        apiVersion: networking.k8s.io/v1
        kind: Ingress
        metadata: {name: web}
        spec:
          rules:
          - host: web.test
            http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
        """;

    private const string Agent = "controlplane-agent.service";

    // A host process that ignores SIGTERM, and prefers the third host.
    private const string Deployment = """
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: web}
        spec:
          selector: {matchLabels: {app: web}}
          template:
            metadata: {labels: {app: web}, annotations: {controlplane.dev/runtime: process}}
            spec:
              terminationGracePeriodSeconds: 1
              affinity:
                nodeAffinity:
                  preferredDuringSchedulingIgnoredDuringExecution:
                  - weight: 100
                    preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [host-3]}]}
              containers: [{name: web, image: none.invalid/none, command: [sh, -c, 'trap "" TERM; exec sleep 7777']}]
        """;

    private readonly BlankHosts _hosts = new();

    private static string Join => Manual("Add a host", 1);

    public async ValueTask DisposeAsync()
    {
        if (TestContext.Current.TestState?.Result == TestResult.Failed) output.WriteLine(await _hosts.LogsAsync());
        await _hosts.DisposeAsync();
    }

    [SlowFact]
    public async Task Three_hosts_become_three_servers_with_one_command_each_also_if_one_is_interrupted()
    {
        await _hosts.StartAsync(3);
        var first = await _hosts.OkAsync(1, Manual("Set up the first host"));
        Assert.Contains(Join, first);
        Assert.Matches(@"host-1 +Ready", first);

        // The second host is killed when it has the keys and is a member, but before its server starts.
        await CreateTokenForAsync(2);
        Assert.Contains("Added the server host-2", await _hosts.FailsAsync(2, $"touch /run/interrupt\n{Join}"));
        await RejectOtherCredentialsAsync();
        await CreateTokenForAsync(3);
        await NameBlockedPortsAsync();
        Assert.Contains("host-3 stays a learner", await _hosts.OkAsync(3, Join));
        Assert.Contains("Promoted host-3 to a voter\nPromoted host-2 to a voter", await _hosts.OkAsync(2, Join));

        var members = await _hosts.OkAsync(3, $"{Admin}controlplane member list");
        Assert.Equal(3, Regex.Count(members, @"host-\d +\w+ +(leader|follower) +reachable"));
        Assert.Equal(3, Regex.Count(await IngressNodesAsync(), @"host-\d +Ready"));
        await RepeatAndUpgradeAsync(int.Parse(Regex.Match(members, @"host-(\d) +\w+ +leader").Groups[1].Value));
        await RemoveAndRejoinAsNodeAsync();

        await _hosts.OkAsync(1, $"{Admin}controlplane apply -f - <<END\n{Ingress}\nEND");
        await Eventually.BecomesAsync(
            () => _hosts.OkAsync(3, "curl -sm 5 -o /dev/null -w '%{http_code}' -H 'Host: web.test' 10.0.0.2 || true"),
            code => code == "503");
        await ShutDownAndBootAsync();
        await PrepareRebootAndRemoveAsync();
    }

    /// <summary>Returns the commands of one block under a heading, without their comments.</summary>
    private static string Manual(string heading, int index = 0)
    {
        var section = Repository.Read("docs/operations/install.md").Split($"\n## {heading}\n")[1].Split("\n## ")[0];
        return Regex.Replace(Regex.Matches(section, "(?s)```sh\n(.*?)\n```")[index].Groups[1].Value, " +#.*", "");
    }

    private async Task CreateTokenForAsync(int host, string? command = null)
    {
        await _hosts.OkAsync(1, Admin + (command ?? Manual("Add a host")));
        Assert.Equal("600\n", await _hosts.OkAsync(1, "stat -c %a token"));
        File.Copy(_hosts.PathOn(1, "/run/home/token"), _hosts.PathOn(host, "/run/home/token"), overwrite: true);
    }

    private async Task RejectOtherCredentialsAsync()
    {
        var tokenFile = _hosts.PathOn(3, "/run/home/token");
        File.Copy(_hosts.PathOn(2, "/run/home/token"), tokenFile);
        Assert.Contains("already used by the host host-2, from 10.0.0.2", await _hosts.FailsAsync(3, Join));

        // The shortest lifetime is a minute, so sign an expired one with a copy of the cluster's keys.
        await _hosts.OkAsync(1, $"cp -r /var/lib/controlplane/server/pki '{_hosts.Scratch.DirectoryPath}'");
        var identity = PkiDirectory.OpenOrCreate(_hosts.Scratch.DirectoryPath, [], TimeProvider.System);
        var expired = new ServerAuthority(identity, TimeProvider.System).IssueToken(TimeSpan.FromSeconds(-1)).Token;
        await File.WriteAllTextAsync(tokenFile, expired);
        Assert.Contains("it has expired", await _hosts.FailsAsync(3, Join));

        // Over HTTP/2, curl 7.88 fails if the response arrives before it has sent the body.
        await CreateTokenForAsync(3, NodeToken);
        Assert.Contains("holders of a server token", await _hosts.OkAsync(3, $$"""
            curl -sk --http1.1 -H "Authorization: Bearer $(cut -d. -f2- token)" \
              https://10.0.0.1:6443/controlplane/v1/join-server \
              -d '{"name": "host-3", "hostSecret": "{{new string('a', 64)}}"}'
            """));
        Assert.Equal("", await _hosts.OkAsync(3, FindKeys));

        // A host that has tried to join does not create a cluster of its own.
        Assert.Contains("needs --token-file", await _hosts.FailsAsync(3, "controlplane setup"));
    }

    private async Task NameBlockedPortsAsync()
    {
        var blocked = await _hosts.FailsAsync(3, $$"""
            nft 'add table inet own; add chain inet own in { type filter hook input priority 0; }'
            nft add rule inet own in udp dport 4789 drop
            {{Join}}
            """);
        Assert.Contains("UDP port 4789, for pod traffic, is blocked by the rule `udp dport 4789 drop`", blocked);
        blocked = await _hosts.FailsAsync(3, $"nft flush ruleset; iptables-nft -A FORWARD -j REJECT\n{Join}");
        Assert.Contains("traffic between pods is blocked by the rule `-A FORWARD -j REJECT", blocked);
        await _hosts.OkAsync(3, "nft flush ruleset");

        await _hosts.OkAsync(1, "iptables-nft -A INPUT -p tcp --dport 7000 -j REJECT");
        Assert.Contains("TCP port 7000 of 10.0.0.1, for replication, is not", await _hosts.FailsAsync(3, Join));
        await _hosts.OkAsync(1, "iptables-nft -F INPUT");
    }

    private async Task RepeatAndUpgradeAsync(int leader)
    {
        const string processes = "cat /run/controlplane-*.pid";
        var before = await _hosts.OkAsync(3, processes);
        Assert.Contains("Ready: host-3", await _hosts.OkAsync(3, $"rm token\n{Join}"));
        Assert.Equal(before, await _hosts.OkAsync(3, processes));

        // A byte at its end makes it another binary. A managed one needs the assemblies beside it.
        var binary = BinaryProcess.BinaryPath;
        var upgrade = await _hosts.OkAsync(leader, $"""
            [ ! -e '{binary}.dll' ] || ln -s '{Path.GetDirectoryName(binary)}'/*.* .
            echo earlier > /var/lib/controlplane/pre-upgrade.snapshot
            cp '{binary}' controlplane-linux-x64; echo >> controlplane-linux-x64
            {Manual("Upgrade or repair a host")}
            """);
        Assert.Matches("(?s)Saved a snapshot.*Moved the leader.*Restarting the server.*Restarting the agent", upgrade);
        Assert.Equal("earlier\n", await _hosts.OkAsync(leader, "cat /var/lib/controlplane/*.snapshot.previous"));
        const string compare = "for id in $(cat /run/*.pid); do cmp /proc/$id/exe *-x64 && echo same; done; true";
        await Eventually.BecomesAsync(() => _hosts.OkAsync(leader, compare), found => found == "same\nsame\n");
    }

    private async Task RemoveAndRejoinAsNodeAsync()
    {
        const string loseKeys = "controlplane uninstall; rm -r /var/lib/controlplane/server/pki; controlplane setup";
        Assert.Contains("has lost its keys", await _hosts.FailsAsync(3, loseKeys));
        var removal = await _hosts.OkAsync(3, Manual("Uninstall"));
        Assert.Contains("Kept /var/lib/controlplane/server", removal);
        Assert.Matches("(?s)Removed the server host-3 from the cluster.*Deleted the node host-3", removal);
        Assert.Equal("", await _hosts.OkAsync(3, "find /var/lib/controlplane /etc/systemd/system/* 2>&- || true"));

        await CreateTokenForAsync(3, NodeToken);
        const string withStore = "mkdir -p /var/lib/controlplane/server/store; controlplane setup";
        Assert.Contains("a store that are not from `setup`", await _hosts.FailsAsync(3, withStore));
        await _hosts.OkAsync(2, "iptables-nft -A INPUT -s 10.0.0.3 -p udp -j DROP");
        var blocked = await _hosts.FailsAsync(3, $"rm -r /var/lib/controlplane\n{Join}");
        Assert.Contains("this node does not reach host-2 on the pod network", blocked);
        await _hosts.OkAsync(2, "iptables-nft -F INPUT");
        Assert.Contains("Ready: host-3 is a node", await _hosts.OkAsync(3, Join));
        Assert.Equal("", await _hosts.OkAsync(3, FindKeys));
        Assert.DoesNotContain("host-3", await IngressNodesAsync());

        // The Node is still ready, but its agent exits at once, because the directory is locked.
        Assert.Contains("the node host-3 is not ready", await _hosts.FailsAsync(3,
            $"systemctl stop {Agent}; flock -o /var/lib/controlplane/agent/lock controlplane setup --timeout 1s"));

        // The kept data brings the host back.
        const string restore = "controlplane uninstall; rm token /var/log/*agent*.log; controlplane setup";
        Assert.Contains("Ready: host-3 is a node", await _hosts.OkAsync(3, restore));
        await Eventually.BecomesAsync(
            () => _hosts.OkAsync(3, "cat /var/log/*agent*.log"), log => log.Contains("Ready: node host-3"));
    }

    private async Task ShutDownAndBootAsync()
    {
        const string findProcess = "grep -lx '7777' -z /proc/[0-9]*/cmdline 2>&- || true";
        const string listPods = $"{Admin}controlplane get pods -o wide";

        // The node was tainted while its agent was uninstalled.
        await Eventually.BecomesAsync(() => _hosts.OkAsync(1, $"{Admin}controlplane get node host-3 -o json"),
            node => !node.Contains("\"effect\""));
        await _hosts.OkAsync(1, $"{Admin}controlplane apply -f - <<'END'\n{Deployment}\nEND");
        await Eventually.BecomesAsync(
            () => _hosts.OkAsync(1, listPods), pods => Regex.IsMatch(pods, "1/1 +Running.*host-3"));
        await Eventually.BecomesAsync(() => _hosts.OkAsync(3, findProcess), found => found != "");
        var process = await _hosts.OkAsync(3, findProcess);
        Assert.Equal(process, await _hosts.OkAsync(3, $"rm /var/log/*.log; systemctl restart {Agent}; {findProcess}"));
        await Eventually.BecomesAsync(
            () => _hosts.OkAsync(3, "cat /var/log/*.log 2>&- || true"), log => log.Contains("Ready: node"));

        Assert.Equal("", await _hosts.OkAsync(3, $"touch /run/shutdown; systemctl stop {Agent}; {findProcess}"));
        Assert.DoesNotContain("host-3", await _hosts.OkAsync(1, listPods));
        Assert.Matches("host-3 +NotReady", await _hosts.OkAsync(1, $"{Admin}controlplane get nodes"));
        await _hosts.OkAsync(3, $"rm /run/shutdown; systemctl start {Agent}");
        await Eventually.BecomesAsync(() => _hosts.OkAsync(1, $"{listPods}; controlplane get nodes"),
            found => Regex.IsMatch(found, "(?s)1/1 +Running.*host-3 +Ready"));
    }

    private async Task PrepareRebootAndRemoveAsync()
    {
        const string shutDown = $"touch /run/shutdown; systemctl stop {Agent}; rm /run/shutdown /var/log/*.log";
        const string remove = $"{Admin}controlplane host remove host-3 --powered-off";
        var prepare = Manual("Reboot or shut down a host").Replace("host-2", "host-3");
        Assert.Contains("Ready: reboot host-3", await _hosts.OkAsync(1, Admin + prepare));
        Assert.Contains("SchedulingDisabled", await _hosts.OkAsync(1, $"{Admin}controlplane get node host-3"));
        await _hosts.OkAsync(3, $"""
            {shutDown}
            cat /proc/sys/kernel/random/uuid > /run/boot; mount --bind /run/boot /proc/sys/kernel/random/boot_id
            systemctl start {Agent}
            """);
        await Eventually.BecomesAsync(() => _hosts.OkAsync(1, $"{Admin}controlplane get node host-3"),
            node => Regex.IsMatch(node, "host-3 +Ready "));

        await _hosts.OkAsync(3, shutDown);
        Assert.Contains("Removed the host host-3", await _hosts.OkAsync(1, remove));
        await _hosts.OkAsync(3, $"systemctl start {Agent}");
        await Eventually.BecomesAsync(
            () => _hosts.OkAsync(3, "cat /var/log/*.log 2>&- || true"), log => log.Contains("so no pod starts"));
        Assert.DoesNotContain("host-3", await _hosts.OkAsync(1, $"{Admin}controlplane get nodes"));
    }

    private Task<string> IngressNodesAsync() =>
        _hosts.OkAsync(1, $"{Admin}controlplane get nodes -l controlplane.dev/ingress=true");
}
