namespace ControlPlane.Conformance.Machines;

/// <summary>Three hosts with a volume on the third, which are copied, emptied and renumbered (ADR 247).</summary>
[Trait("Suite", "Long")]
[Trait("Part", "hosts")]
public sealed class HostIdentityTests(ITestOutputHelper output) : RentedHosts(output)
{
    private const int Clone = 4;
    private const string Root = "/var/lib/controlplane";

    // The pod appends a row to a file on the volume. Being a host process, it needs no image.
    private const string Notes = """
        apiVersion: v1
        kind: PersistentVolumeClaim
        metadata: {name: notes}
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
        ---
        apiVersion: v1
        kind: Pod
        metadata: {name: notes, annotations: {controlplane.dev/runtime: process}}
        spec:
          nodeSelector: {kubernetes.io/hostname: host-3}
          tolerations: [{operator: Exists}]
          terminationGracePeriodSeconds: 1
          volumes: [{name: data, persistentVolumeClaim: {claimName: notes}}]
          containers:
          - name: notes
            image: none.invalid/none
            command: [sh, -c, 'echo first-row >> /mnt/rows; echo started; exec sleep 7777']
            volumeMounts: [{name: data, mountPath: /mnt}]
        """;

    [SlowFact]
    public async Task Hosts_keep_their_data_and_their_cluster_when_they_are_renumbered_and_emptied()
    {
        await StartAsync();
        await RenumberAsync();
        await ReplaceServerAsync(1);
    }

    [SlowFact]
    public async Task A_copy_takes_nothing_from_its_original_which_also_keeps_its_volume_with_a_new_server()
    {
        await StartAsync();
        await CopyAsync();
        await ReplaceServerAsync(3);
    }

    [SlowFact]
    public async Task An_only_server_that_was_emptied_is_restored_and_keeps_its_volume()
    {
        await Hosts.StartAsync(1);
        await RunAsync(1, "controlplane setup");
        await ApplyAsync(Notes.Replace("host-3", "host-1"));
        await UntilAsync(1, $"{Admin}controlplane logs notes", "(?m)^started");
        var backups = Directory.CreateDirectory(Hosts.Scratch["backups"]).FullName;
        await AdminAsync($"controlplane backup setup {backups} --recipient $(controlplane backup keygen backup.key)");
        await EmptyStoreAsync(1, "is empty, but this host has been the member host-1");

        var restore = $"--restore {Directory.GetFiles(backups, "*.age")[0]} --identity backup.key";
        Assert.Contains("Ready: host-1", await RunAsync(1, $"controlplane setup --replace-server {restore}"));
        await UntilAsync(1, $"{Admin}controlplane logs notes", "(?m)^started");
        Assert.Equal("first-row\n", await Hosts.OkAsync(1, $"cat {Root}/agent/volumes/*/rows"));
    }

    private async Task StartAsync()
    {
        await Hosts.StartAsync(4);
        await Hosts.OkAsync(1, "controlplane setup");
        await JoinAsync(2, "10.0.0.1", isServer: true);
        await JoinAsync(3, "10.0.0.1", isServer: true);
        await ApplyAsync(Notes);
        await AssertWholeAsync();
    }

    private async Task EmptyStoreAsync(int host, string message)
    {
        await Hosts.OkAsync(host, $"systemctl stop {Server}; rm -r {Root}/server/store; systemctl start {Server}");
        await UntilAsync(host, $"cat /var/log/{Server}.log", message);
        Assert.Contains("setup --replace-server", await Hosts.FailsAsync(host, "controlplane setup"));
    }

    private async Task RenumberAsync()
    {
        for (var host = 1; host <= 3; host++) await ReaddressAsync(host, $"10.0.1.{host}");
        const string seed = "--join https://10.0.1.1:6443";
        Assert.Contains("waits for host-2, host-3", await RunAsync(1, "controlplane setup --node-ip 10.0.1.1"));
        Assert.Contains("waits for host-3.", await RunAsync(2, $"controlplane setup --node-ip 10.0.1.2 {seed}"));
        await RunAsync(3, $"controlplane setup --node-ip 10.0.1.3 {seed}");
        await AssertWholeAsync();

        await ReaddressAsync(2, "10.0.1.3");
        await ReaddressAsync(3, "10.0.1.2");
        await Hosts.OkAsync(1, "ip neighbor flush all");
        Assert.Contains("waits for host-3.", await RunAsync(2, "controlplane setup --node-ip 10.0.1.3"));
        await RunAsync(3, "controlplane setup --node-ip 10.0.1.2");
        await UntilAsync(1, $"{Admin}controlplane member list", @"host-3 .*10\.0\.1\.2:7000");
        await AssertWholeAsync();
    }

    private async Task ReplaceServerAsync(int host)
    {
        await EmptyStoreAsync(host, $"the data of member host-{host} is gone");
        Assert.Contains($"Promoted host-{host}", await RunAsync(host, "controlplane setup --replace-server"));
        await AssertWholeAsync();
    }

    private async Task CopyAsync()
    {
        var image = Hosts.Scratch["host-3.tar"];
        await Hosts.OkAsync(3, $"tar -cf {image} --one-file-system {Root} /etc/systemd/system/* || true");
        const string report = @"host-3.*\s10\.0\.0\.3,.*\s10\.0\.0\.4";

        // The copy boots while the original's agent is down, and then runs beside it.
        await Hosts.OkAsync(3, $"systemctl stop {Agent}");
        await Hosts.OkAsync(Clone, $"tar -xf {image} -C /; systemctl start {Server}; systemctl start {Agent}");
        await UntilAsync(Clone, $"cat /var/log/{Agent}.log", $"node {report}");
        await Hosts.OkAsync(3, $"systemctl start {Agent}");
        await UntilAsync(1, $"{Admin}controlplane status", $"(?s){report}");
        await AssertWholeAsync();

        Assert.Contains("still responds", await Hosts.FailsAsync(Clone, "controlplane setup --node-ip 10.0.0.4"));
        Assert.Equal("", await Hosts.OkAsync(Clone, "grep -lxz 7777 /proc/[0-9]*/cmdline 2>&- || true"));
        const string uninstall = "controlplane uninstall --delete-data";
        Assert.Contains("If it is a copy", await Hosts.FailsAsync(Clone, uninstall));
        Assert.Contains("host-3 stays in the cluster", await RunAsync(Clone, $"{uninstall} --delete-claims"));
        await AssertWholeAsync();

        await AdminAsync("controlplane token create > token");
        Copy("token", Clone);
        var joined = await RunAsync(Clone, $"tar -xf {image} -C /; controlplane setup --new-host --token-file token");
        Assert.Contains("Ready: host-4 is a node", joined);
        await AssertWholeAsync();
    }

    private Task<string> ReaddressAsync(int host, string address) => Hosts.OkAsync(
        host, $"ip address flush dev eth0; ip address add {address}/24 dev eth0; ip route replace default dev eth0");

    private async Task AssertWholeAsync()
    {
        await UntilAsync(1, $"{Admin}controlplane member list", "(?s)((leader|follower) +reachable.*){3}");
        await UntilAsync(1, $"{Admin}controlplane get nodes", @"(?s)(host-\d +Ready.*){3}");
        await UntilAsync(1, $"{Admin}controlplane logs notes", "(?m)^started");
        Assert.Equal("first-row\n", await Hosts.OkAsync(3, $"cat {Root}/agent/volumes/*/rows"));
    }

    private async Task<string> RunAsync(int host, string script)
    {
        var printed = await Hosts.OkAsync(host, script);
        TestContext.Current.TestOutputHelper!.WriteLine($"host-{host} $ {script}\n{printed}");
        return printed;
    }
}
