using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>Causes each fault of the page for a bad day, and runs the page's commands.</summary>
[Trait("Suite", "Long")]
[Trait("Part", "recovery")]
public sealed class RecoveryPageTests(ITestOutputHelper output) : ShopHosts(output, "docs/operations/recovery.md")
{
    [SlowFact]
    public async Task An_app_keeps_its_data_while_a_host_is_down_gone_or_full_and_without_a_majority()
    {
        await StartAsync(serverCount: 3);
        await WaitForArchiveAsync();

        var down = BlocksOf("A host is down", 2);
        await Hosts.OkAsync(3, "ip link set eth0 down");
        await UntilAsync(1, Admin + down[0], "host-3 .*unreachable");
        await UntilServingAsync("good");
        await Hosts.OkAsync(3, "ip link set eth0 up; ip route replace default dev eth0");
        Assert.Contains("Ready: host-3", await Hosts.OkAsync(3, down[1]));
        await AssertDataAsync();

        await ReplaceHostAsync();
        await FillDiskAsync();

        await Task.WhenAll(Hosts.DestroyAsync(2), Hosts.DestroyAsync(4));
        await RunAsync(BlocksOf("Most servers are gone", 1)[0]);
        await RunAsync("controlplane app config set -a shop PAGE=alone");
        await UntilServingAsync("alone");
        await AssertDataAsync();
    }

    [SlowFact]
    public async Task An_app_recovers_from_a_bad_release_deleted_data_leaks_and_the_loss_of_everything()
    {
        await StartAsync(serverCount: 1);
        await RunAsync("controlplane app config set -a shop PAGE=broken");
        await UntilServingAsync("broken");
        await RunAsync(BlocksOf("A release is broken", 1)[0]);
        await UntilServingAsync("good");

        var time = await RunAsync($"""
            sleep 1; date -u +%FT%TZ; sleep 1
            {Sql} 'delete from orders' > /dev/null; {InWorker} 'rm /uploads/photo'
            """);
        await WaitForArchiveAsync();
        var deleted = BlocksOf("Data was deleted", 2);
        await RunAsync(deleted[0].Replace("2030-01-31T14:05:00Z", time.Trim()));
        await RunAsync(deleted[1]);
        await AssertDataAsync();

        await ReplaceCredentialsAsync();
        await WaitForArchiveAsync();
        await RestoreEverythingAsync();
    }

    [SlowFact]
    public async Task A_rehearsal_reads_the_rows_of_a_later_version_changes_no_backup_and_can_take_over()
    {
        PatroniImage.AddTo(Hub);
        await StartAsync(serverCount: 1);
        await RunAsync($"""
            controlplane backup now
            controlplane app db upgrade -a shop postgres 17 --image patroni:17
            until controlplane backup histories | grep -q 'postgres-17.*any time'; do sleep 1; done
            {Sql} 'create table later as select 17'
            """);
        await WaitForArchiveAsync();
        await RunAsync($"find {Backups} -type f ! -name '*partial' ! -path '*/.controlplane-owners/*' "
            + "| xargs sha256sum > sums");
        Copy("sums", to: 2);
        Copy("backup.key", to: 2);

        AdminHost = 2;
        var everything = BlocksOf("Everything is gone", 2);
        var steps = everything[1].Split('\n');
        await RunAsync($"hostname host-1\n{everything[0].Replace("/mnt/backups", Backups)}");
        await RunAsync(steps[0]);
        Assert.Equal("42\n17\n", await RunAsync($"{Sql} 'table orders' -c 'table later'"));
        Assert.DoesNotContain("Running", await RunAsync("kubectl get pods -A | grep -v postgres"));
        Assert.Contains("timeout expired", await Hosts.FailsAsync(2, $"{Admin}kubectl exec shop-postgres-0 -- "
            + "/usr/lib/postgresql/17/bin/psql 'host=10.0.0.1 port=6443 connect_timeout=2'"));
        await UntilAsync(2, $"{Admin}controlplane doctor", "is held");
        await UntilAsync(2, $"{Admin}controlplane status", "is held");
        await Hosts.FailsAsync(2, $"{Admin}controlplane app db backup -a shop postgres");
        var owners = await RunAsync($"sha256sum -c --quiet sums; find {Backups} -type f | grep -oE 'Z-[0-9a-f]+'");
        Assert.Single(owners.Trim().Split('\n').Distinct());
        var heartbeats = Directory.GetFiles($"{Backups}/.controlplane-owners").Where(file => !file.EndsWith("partial"));
        Assert.Single(heartbeats.DistinctBy(file => Path.GetFileName(file).Split('-')[0]));

        // The original is idle.
        Assert.Contains("still runs", await FailsAsync(steps[1]));
        await Hosts.DestroyAsync(1);
        await RunAsync($"{steps[1]} --force; controlplane backup now");
        await AssertDataAsync();
        await UntilServingAsync("good");
    }

    private async Task ReplaceHostAsync()
    {
        var gone = BlocksOf("A host is gone", 4);
        await Hosts.DestroyAsync(3);
        await RunAsync(gone[0]);
        await UntilAsync(1, BlocksOf("Recover from a bad day", 1)[0], "uploads is on a node that was deleted");
        await RunAsync(gone[3]);
        await AssertDataAsync();

        // `recover` chooses the nodes. The next faults fill the volume's disk, and spare only the database's host.
        await RunAsync("""
            database=$(kubectl get pvc -l controlplane.dev/database -o jsonpath={.items[0].metadata.name})
            controlplane volume move $database --node host-1
            controlplane volume move shop.volume-uploads --node host-2
            """);
        await AssertDataAsync();

        await RunAsync(gone[1]);
        Copy("token", to: 4);
        Assert.Contains("Promoted host-3", await Hosts.OkAsync(4, $"hostname host-3; {gone[2]}"));
    }

    private async Task FillDiskAsync()
    {
        var full = BlocksOf("The disk is full", 2);
        await Hosts.OkAsync(2, "mount -o remount,size=$(($(df -m --output=used /var/lib | tail -1) + 20))m /var/lib");

        // The agent makes room if the host has an unused image, such as that of the database that has moved away.
        await Eventually.BecomesAsync(async () =>
        {
            await Hosts.OkAsync(2, "! cat /dev/zero >> /var/lib/ballast");
            return await Hosts.OkAsync(1, $"{Admin}kubectl describe node host-2");
        }, node => Regex.IsMatch(node, "DiskPressure +True"));
        Assert.Contains("agent/images", await Hosts.OkAsync(2, full[0]));
        await RunAsync(full[1]);
        await AssertDataAsync();
        await Hosts.OkAsync(2, "mount -o remount,size=10g /var/lib");
        await RunAsync("kubectl create namespace written-later");
        await UntilAsync(2, $"{Admin}kubectl get namespaces", "written-later");
    }

    private async Task ReplaceCredentialsAsync()
    {
        var leaked = BlocksOf("A credential leaked", 3);
        var list = await RunAsync("""
            controlplane user add alice --role edit --namespace default; cp alice.kubeconfig leaked-0
            controlplane app credential -a shop > leaked-1
            cp $KUBECONFIG leaked-2
            controlplane app credential -a shop --list
            """);
        var id = list.Trim().Split('\n')[^1].Split(' ')[0];
        string[] successors = ["alice.kubeconfig", "ci.kubeconfig", "$KUBECONFIG"];
        foreach (var (index, block) in leaked.Index())
        {
            var use = $"controlplane get pods --kubeconfig leaked-{index}";
            await RunAsync(use);
            await RunAsync(block.Replace(" ID", $" {id}").Replace("keys retire", "keys retire --grace 10s"));
            await Hosts.FailsAsync(1, use);
            Assert.Contains("shop-web", await RunAsync($"controlplane get pods --kubeconfig {successors[index]}"));
        }
    }

    private async Task RestoreEverythingAsync()
    {
        var everything = BlocksOf("Everything is gone", 2);
        Copy("new.key", to: 2);
        await Hosts.DestroyAsync(1);
        AdminHost = 2;
        await RunAsync($"hostname host-1; mv new.key backup.key\n{everything[0].Replace("/mnt/backups", Backups)}");
        await RunAsync($"{everything[1]} --force");
        await AssertDataAsync();
        await UntilServingAsync("good");
    }
}
