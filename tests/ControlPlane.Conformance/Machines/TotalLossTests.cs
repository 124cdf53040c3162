using ControlPlane.Conformance.Deploy;

namespace ControlPlane.Conformance.Machines;

/// <summary>Follows "Everything is gone" with nothing but the backups and their key.</summary>
[Trait("Suite", "Long")]
[Trait("Part", "recovery")]
public sealed class TotalLossTests(ITestOutputHelper output) : ShopHosts(output, "docs/operations/recovery.md")
{
    private const string Orders = "controlplane app db shell -a orders postgres -- -qAtc";

    [SlowFact]
    public async Task Ten_commands_bring_back_the_uploads_an_upgraded_and_a_replicated_database_of_three_lost_hosts()
    {
        PatroniImage.AddTo(Hub);
        await BootAsync(hostCount: 6);
        await FillClusterAsync();
        Copy("backup.key", to: 4);
        await Task.WhenAll(Hosts.DestroyAsync(1), Hosts.DestroyAsync(2), Hosts.DestroyAsync(3));

        // Each new host has the name of a lost one, and another address.
        for (var host = 4; host <= 6; host++) await Hosts.OkAsync(host, $"hostname host-{host - 3}");
        AdminHost = 4;
        var page = BlocksOf("Everything is gone", 2);
        var commandCount = 0;
        await TypeAsync(4, page[0].Replace("/mnt/backups", Backups));
        await TypeAsync(4, "controlplane delete node host-3");
        await AddHostAsync(5, "--role server");
        await AddHostAsync(6, "");

        // The original's heartbeat is still fresh.
        await TypeAsync(4, $"{page[1]} --force");
        Assert.InRange(commandCount, 1, 10);

        await AssertDataAsync();
        await UntilServingAsync("good");
        Assert.StartsWith("135\n17.", await RunAsync($"{Sql} 'select count(*) from later' -c 'show server_version'"));
        Assert.Equal("401\n", await RunAsync($"{Orders} 'insert into t values (0)' -c 'select count(*) from t'"));
        await UntilAsync(4, $"{Admin}kubectl get databaseserver orders-postgres", "Ready .*3/3");

        // The new cluster protects the data again.
        await WaitForArchiveAsync();
        await WaitForArchiveAsync("orders");
        Assert.Contains("no claim is on a deleted", await RunAsync("controlplane backup recover"));
        await UntilAsync(4, $"{Admin}controlplane status; echo exit $?", "exit 0");

        async Task AddHostAsync(int host, string role)
        {
            await TypeAsync(4, $"controlplane token create {role} > token");
            File.Copy(Hosts.PathOn(4, "/run/home/token"), Hosts.PathOn(host, "/run/home/token"));
            await TypeAsync(host, "controlplane setup --join https://10.0.0.4:6443 --token-file token");
        }

        Task<string> TypeAsync(int host, string commands)
        {
            commandCount += commands.Split('\n').Length;
            return host == AdminHost ? RunAsync(commands) : Hosts.OkAsync(host, commands);
        }
    }

    // Two servers and a worker. The cluster's last backup precedes the upgrade and all rows but one.
    private async Task FillClusterAsync()
    {
        await RunAsync("controlplane setup");
        await JoinAsync(2, "10.0.0.1", isServer: true);
        await JoinAsync(3, "10.0.0.1");
        await SetUpBackupsAsync(Backups);
        await DeployShopAsync("host-3");
        await ApplyOrdersAsync("default", "version: 17, replicas: 3, image: 'patroni:17'");
        await RunAsync("controlplane backup now; controlplane app db upgrade -a shop postgres 17 --image patroni:17");
        await UntilArchivingAsync("default", "shop.postgres-17");
        await UntilArchivingAsync("default", "orders.postgres-17");
        await RunAsync($"""
            {Sql} 'create table later as select generate_series(1, 135)'
            {Orders} 'create table t as select generate_series(1, 400) n'
            """);
        await Task.WhenAll(WaitForArchiveAsync(), WaitForArchiveAsync("orders"));
    }
}
