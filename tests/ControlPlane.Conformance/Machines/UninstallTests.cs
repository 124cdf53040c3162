using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>Uninstalls a host that has its own namespaces and cgroup tree, and a script for systemctl.</summary>
public sealed class UninstallTests : IAsyncDisposable
{
    private const string Pods = "/api/v1/namespaces/default/pods";

    private const string Inventory = "ip -o link; nft list tables; iptables-nft -S; ls /etc/systemd/system; "
        + "cat /proc/mounts /proc/[0-9]*/comm; find /sys/fs/cgroup -type d -printf 'cgroup %f\\n'";

    private static readonly string[] Traces =
    [
        ": cp", "controlplane0", "table ip controlplane-", "-policy", "controlplane-from-pods",
        "controlplane-agent.service", "/pods/", "nginx\n", "sleep\n", "cgroup controlplane",
    ];

    private readonly MachinePool _pool = new() { NodeGracePeriod = "60s" };

    public ValueTask DisposeAsync() => _pool.DisposeAsync();

    [SlowFact]
    public async Task Uninstall_leaves_only_the_data_and_deletes_that_on_request()
    {
        await _pool.StartAsync("installed", "usual");
        await StartPodsAsync();
        Assert.Contains("is using", await RunAsync("uninstall --data . --delete-data"));
        Assert.Contains("is using", await RunAsync("uninstall --data ../server --delete-data"));
        Assert.Contains("not a data directory", await RunAsync("uninstall --data pods --delete-data"));

        // The unit reaches the directory by another path than the agent, in a file whose name needs quoting.
        await OnHostAsync("ln -s . alias; echo 'data: alias' > 'my $% config'");
        Assert.Contains("Wrote", await RunAsync("install agent -- --config 'my $% config'"));
        await Eventually.BecomesAsync(() => OnHostAsync(Inventory), found => Traces.All(found.Contains));

        Assert.Contains("Removed /etc/systemd/system/controlplane-agent.service", await RunAsync("uninstall"));
        var left = await OnHostAsync(Inventory);
        Assert.All(Traces, trace => Assert.DoesNotContain(trace, left));
        Assert.Contains("--dport 4789", left);
        Assert.Equal("disable --now controlplane-agent.service\ndaemon-reload\n", await OnHostAsync("cat /run/calls"));
        Assert.Equal("kept\n", await OnHostAsync("cat pods/*/*/file"));
        Assert.Contains("nginx\n", await _pool.OnAsync("machine-2", "cat /proc/[0-9]*/comm"));
        Assert.Contains("has no controlplane-server or controlplane-agent unit", await RunAsync("uninstall"));

        await OnHostAsync("mkdir -p volumes/disk; mount -t tmpfs disk volumes/disk");
        Assert.Contains("volumes/disk is mounted", await RunAsync("uninstall --data . --delete-data"));
        await OnHostAsync("umount volumes/disk");
        Assert.EndsWith("; kept .gitignore, alias, my $% config\n", await RunAsync("uninstall --data . --delete-data"));
    }

    private async Task StartPodsAsync()
    {
        using var cluster = new JsonCluster(_pool.KubeConfig);
        await cluster.CreateAsync(
            "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies", "metadata: {name: deny}");
        foreach (var node in (string[])["machine-1", "machine-2"])
        {
            await cluster.CreateAsync(Pods, $$"""
                metadata: {name: {{node}} }
                spec:
                  nodeName: {{node}}
                  shareProcessNamespace: true
                  volumes: [{name: cache, emptyDir: {medium: Memory} }]
                  containers: [{name: web, image: nginx, volumeMounts: [{name: cache, mountPath: /cache}]}]
                """);
        }

        await cluster.CreateAsync(Pods, """
            metadata: {name: stubborn, annotations: {controlplane.dev/runtime: process}}
            spec:
              nodeName: machine-1
              containers: [{name: main, image: none, command: [sh, -c, 'trap "" TERM; echo kept > file; sleep 999']}]
            """);
        await cluster.UntilAsync(Pods, all => all.Items("items").All(pod => pod.Text("status", "phase") == "Running"));
    }

    private Task<string> RunAsync(string arguments) =>
        OnHostAsync($"PATH=/run/bin:$PATH '{BinaryProcess.BinaryPath}' {arguments} 2>&1");

    private Task<string> OnHostAsync(string script) => _pool.OnAsync("machine-1", script);
}
