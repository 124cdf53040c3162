using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>Hosts with an app, a volume and a database, which are copied, emptied and renumbered (ADR 247).</summary>
[Trait("Suite", "Long")]
[Trait("Part", "hosts")]
public sealed partial class HostIdentityTests(ITestOutputHelper output)
    : ShopHosts(output, "docs/operations/install.md")
{
    private const int Spare = 4;
    private const string Root = "/var/lib/controlplane";
    private const string BothAddresses = @"(?s)host-3.*\s10\.0\.0\.3,.*\s10\.0\.0\.4";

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
          nodeSelector: {kubernetes.io/hostname: host-1}
          tolerations: [{operator: Exists}]
          terminationGracePeriodSeconds: 1
          volumes: [{name: data, persistentVolumeClaim: {claimName: notes}}]
          containers:
          - name: notes
            image: none.invalid/none
            command: [sh, -c, 'echo first-row >> /mnt/rows; echo started; exec sleep 7777']
            volumeMounts: [{name: data, mountPath: /mnt}]
        """;

    [SlowFact(IsLongest = true)]
    public async Task Every_row_stays_while_hosts_are_copied_renumbered_and_emptied()
    {
        await StartAsync(serverCount: 3);
        await AssertWholeAsync();

        await BootCopyAsync();
        await BackUpAndMoveAsync();
        await UninstallCopyAsync();
        await JoinCopyAsync();

        await RenumberAsync();
        await SwapAsync();

        // By now, the first host has the restored backup, the second the volume, and the third the database.
        for (var host = 1; host <= 3; host++) await ReplaceServerAsync(host);
        Assert.Equal(_backedUpRows, await Hosts.OkAsync(1, $"cat {Root}/agent/volumes/*/rows"));
        Assert.DoesNotContain("on another host", await RunAsync("controlplane status || true"));

        await RunOnAsync(Spare, "controlplane uninstall --delete-data");
        await Hosts.FailsAsync(Spare, $"ls {Root}");
    }

    [SlowFact(IsLongest = true)]
    public async Task Hosts_of_release_0_7_are_upgraded_emptied_swapped_and_rolled_back()
    {
        var released = Environment.GetEnvironmentVariable("RELEASE_BINARY_a4004e55");
        Assert.SkipWhen(released is null, "RELEASE_BINARY_a4004e55 is not set; run .ci/long hosts");
        await StartAsync(serverCount: 3, released);
        await UseBinaryAsync(Spare, released);
        await JoinAsync(Spare, "10.0.0.1");
        await RunAsync("controlplane volume move shop.volume-uploads --node host-4");
        await AssertWholeAsync();

        // The node keeps its agent of 0.7, and the volume, throughout.
        await AssertUpgradeFoundsNoClusterAsync();
        await SetUpWithAsync(BinaryProcess.BinaryPath, 1, 2, 3, 2);
        await AssertIdsLearnedAsync();
        await ReplaceServerAsync(1);
        await SwapAsync();

        // Release 0.7 leaves the files and the annotation of the last move as they are.
        await SetUpWithAsync(released, 1, 2, 3);
        await ReaddressAsync(3, "10.0.0.33");
        await RunOnAsync(3, "controlplane setup --node-ip 10.0.0.33");
        await SetUpWithAsync(BinaryProcess.BinaryPath, 1, 2, 3);
    }

    [SlowFact]
    public async Task An_only_server_that_was_emptied_is_restored_and_keeps_its_volume()
    {
        await Hosts.StartAsync(1);

        // After a rollback, `uninstall --delete-data` of release 0.6 leaves this file.
        await Hosts.OkAsync(1, $"mkdir -p {Root}/server; echo '{{}}' > {Root}/server/member.json");
        await RunOnAsync(1, "controlplane setup");
        await ApplyAsync(Notes);
        await UntilAsync(1, $"{Admin}controlplane logs notes", "(?m)^started");
        Directory.CreateDirectory(Backups);
        await AdminAsync($"controlplane backup setup {Backups} --recipient $(controlplane backup keygen backup.key)");
        await EmptyStoreAsync(1, "is empty, but this host has been the member host-1");

        var restore = $"controlplane setup --replace-server --restore {Backups} --identity backup.key";
        Assert.Contains("Ready: host-1", await RunOnAsync(1, restore));
        Assert.Contains("first stop every server", await Hosts.FailsAsync(1, restore));
        await UntilAsync(1, $"{Admin}controlplane logs notes", "(?m)^started");
        Assert.Equal("first-row\n", await Hosts.OkAsync(1, $"cat {Root}/agent/volumes/*/rows"));
    }

    // The copy boots beside its original, and then again while that is off. It lacks all later rows.
    private async Task BootCopyAsync()
    {
        await Hosts.OkAsync(3, $"""
            mounts='/var/lib /etc/systemd/system /usr/local/bin'
            for own in $mounts; do mkdir -p /run/disk$own; mount --bind $own /run/disk$own; done
            tar -cSf {DiskImage} --xattrs -C /run/disk .{Root} ./etc/systemd/system ./usr/local/bin || [ $? = 1 ]
            for own in $mounts; do umount /run/disk$own; done
            """);
        await AssertWholeAsync();
        await Hosts.OkAsync(Spare, $"tar -xf {DiskImage} --xattrs -C /");
        await PowerOnAsync(Spare);
        await UntilAsync(1, $"{Admin}controlplane status", BothAddresses);
        await AssertWholeAsync();
        await AssertCopyRunsNoPodAsync();

        await PowerOffAsync(Spare);
        await PowerOffAsync(3);
        await PowerOnAsync(Spare);
        await UntilAsync(Spare, $"cat /var/log/{Agent}.log", "node host-3 has volumes and the address 10.0.0.3");
        await AssertCopyRunsNoPodAsync();
        await PowerOnAsync(3);
        await AssertWholeAsync();
    }

    private async Task BackUpAndMoveAsync()
    {
        _backedUpRows = Rows;
        await RunAsync("""
            controlplane volume backup shop.volume-uploads --name beside-copy
            controlplane volume restore restored --backup beside-copy --node host-1
            controlplane app db backup -a shop postgres
            """);
        Assert.Equal(Rows, await Hosts.OkAsync(1, $"cat {Root}/agent/volumes/*/rows"));
        await RunAsync($"{Sql} 'delete from orders'; controlplane app db restore -a shop postgres");
        await RunAsync("controlplane volume move shop.volume-uploads --node host-2");
        await AssertWholeAsync();
        await AssertCopyRunsNoPodAsync();
        Assert.Matches(BothAddresses, await RunAsync("controlplane status || true"));
    }

    private async Task UninstallCopyAsync()
    {
        Assert.Contains("still responds", await FailOnAsync(Spare, "controlplane setup --node-ip 10.0.0.4"));
        const string uninstall = "controlplane uninstall --delete-data";
        Assert.Contains("If it is a copy", await FailOnAsync(Spare, uninstall));
        Assert.Contains("host-3 stays in the cluster", await RunOnAsync(Spare, $"{uninstall} --delete-claims"));
        await AssertWholeAsync();
    }

    private async Task JoinCopyAsync()
    {
        await AdminAsync("controlplane token create > token");
        Copy("token", Spare);
        await Hosts.OkAsync(Spare, $"tar -xf {DiskImage} --xattrs -C /");
        await PowerOnAsync(Spare);
        var joined = await RunOnAsync(Spare, "controlplane setup --new-host --token-file token");
        Assert.Contains("Ready: host-4 is a node", joined);
        await AssertWholeAsync();
    }

    // All hosts boot in another subnet.
    private async Task RenumberAsync()
    {
        for (var host = 1; host <= Spare; host++) await PowerOffAsync(host);
        for (var host = 1; host <= Spare; host++) await ReaddressAsync(host, $"10.0.1.{host}");
        for (var host = 1; host <= Spare; host++) await PowerOnAsync(host);

        const string seed = "--join https://10.0.1.1:6443";
        Assert.Contains("waits for host-2, host-3.", await FailOnAsync(1, "controlplane setup --node-ip 10.0.1.1"));
        Assert.Contains("waits for host-3.", await FailOnAsync(2, $"controlplane setup --node-ip 10.0.1.2 {seed}"));
        await RunOnAsync(3, $"controlplane setup --node-ip 10.0.1.3 {seed}");
        await RunOnAsync(Spare, $"controlplane setup --node-ip 10.0.1.4 {seed}");
        await AssertWholeAsync();
    }

    // The hosts keep running.
    private async Task SwapAsync()
    {
        var second = _addresses[2];
        var third = _addresses[3];
        await ReaddressAsync(2, third);
        await ReaddressAsync(3, second);
        foreach (var host in (int[])[1, Spare]) await Hosts.OkAsync(host, "ip neighbor flush all");

        Assert.Contains("waits for host-3.", await FailOnAsync(2, $"controlplane setup --node-ip {third}"));
        await RunOnAsync(3, $"controlplane setup --node-ip {second}");
        await AssertWholeAsync();
    }

    private async Task ReplaceServerAsync(int host)
    {
        await StartProbeAsync(host);
        await EmptyStoreAsync(host, $"the data of member host-{host} is gone");
        Assert.Contains($"Promoted host-{host}", await RunOnAsync(host, "controlplane setup --replace-server"));
        await AssertWholeAsync();

        // An empty cluster with the same keys would have responded with 404.
        await UntilAsync(host, "tail -n 1 codes", "^200");
        Assert.DoesNotContain("404", await RunOnAsync(host, "kill $(cat probe.pid); uniq codes"));
    }

    // Release 0.6 has left no record of the membership.
    private async Task AssertUpgradeFoundsNoClusterAsync()
    {
        await Hosts.OkAsync(1, $"systemctl stop {Server}; mv {Root}/server/store store");
        Assert.Contains("setup --replace-server", await FailOnAsync(1, $"'{BinaryProcess.BinaryPath}' setup"));
        await Hosts.OkAsync(1, $"test ! -e {Root}/server/store; mv store {Root}/server; systemctl start {Server}");
        await AssertWholeAsync();
    }

    private async Task AssertIdsLearnedAsync()
    {
        var members = await RunAsync("controlplane member list");
        for (var host = 1; host <= 3; host++)
        {
            var record = JsonNode.Parse(await Hosts.OkAsync(host, $"cat {Root}/server/member.json"))!;
            Assert.Matches($"(?m)^(?=.*host-{host} ).*{record["member"]!}", members);
        }
    }

    private async Task SetUpWithAsync(string binary, params int[] hosts)
    {
        foreach (var host in hosts)
        {
            await UseBinaryAsync(host, binary);
            await RunOnAsync(host, "controlplane setup");
        }

        await AssertWholeAsync();
    }
}
