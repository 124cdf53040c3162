using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>Unmounts the backup directory of a running server.</summary>
[Trait("Suite", "Long")]
[Trait("Part", "recovery")]
public sealed class BackupMountTests(ITestOutputHelper output) : ShopHosts(output, "docs/operations/backup.md")
{
    private const string MountPoint = "/var/lib/backups";

    [SlowFact]
    public async Task A_missing_mount_is_an_error_and_a_database_that_is_destroyed_meanwhile_keeps_its_rows()
    {
        await BootAsync(hostCount: 1);
        await RunAsync($"controlplane setup; mkdir {MountPoint}");
        Assert.Contains("would be lost with that disk", await SetUpBackupsAsync(MountPoint));
        var mount = $"mount --bind {Backups} {MountPoint}";
        await RunAsync($"{mount}; controlplane backup setup --retention 1 --volume-retention 1");
        await DeployShopAsync("host-1");

        await RunAsync($"umount --lazy {MountPoint}");
        await UntilAsync(1, $"{Admin}controlplane status", "lacks its mount");
        var stored = FilesOnMount();
        Assert.Contains("lacks its mount", await FailsAsync("controlplane doctor"));
        Assert.Contains("not safe", await FailsAsync("controlplane backup now"));
        await RunAsync($"{Sql} 'create table later as select 7'");
        Assert.Contains("keep the data", await RunAsync("controlplane app db destroy -a shop postgres --confirm shop"));
        Assert.Equal(stored, FilesOnMount());

        await RunAsync(mount);
        await UntilAsync(1, $"{Admin}controlplane doctor", @"\A(?![\s\S]*lacks its mount)");
        foreach (var kind in (string[])["/controlplane-", "/shop.volume-uploads/"])
        {
            await Eventually.UntilAsync(
                () => FilesOnMount().Except(stored).Any(file => file.Contains(kind)), () => $"no new file in {kind}");
        }

        var histories = await UntilAsync(1, $"{Admin}controlplane backup histories", "kept-.*postgres");
        await RunAsync($"""
            env $(cat /etc/default/controlplane-agent) controlplane deploy shop --from busybox
            controlplane app db restore -a shop postgres --history {Regex.Match(histories, @"kept-\w+").Value}
            """);
        Assert.Equal("42\n7\n", await RunAsync($"{Sql} 'table orders' -c 'table later'"));
    }

    private string[] FilesOnMount() => [.. Directory.GetFiles(Backups, "*.age", SearchOption.AllDirectories).Order()];
}
