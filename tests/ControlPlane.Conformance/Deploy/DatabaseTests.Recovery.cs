using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

public sealed partial class DatabaseTests
{
    private const string Counts = "select (select count(*) from orders), (select count(*) from users)";
    private const string Archive = "../backups/volumes/staging.*/_wal";

    [SlowFact]
    public async Task Deleted_orders_come_back_and_other_tables_keep_their_newer_rows()
    {
        await StartShopAsync(machineCount: 1);
        await DeleteAndRecoverAsync();
        Assert.Equal("1|1", await SqlAsync(Counts));
        await DropDestroyAndRecoverAsync();
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task The_archive_outlasts_restores_an_outage_and_the_loss_of_the_host()
    {
        await StartShopAsync();
        await DeleteAndRecoverAsync();
        var second = await DeleteAndRecoverAsync();
        Assert.Equal("2|2", await SqlAsync(Counts));
        Assert.Contains("with a zone", await RunAsync("controlplane app db restore postgres --time 14:05", 2));
        await RunAsync($"controlplane app db restore postgres --time '{second}'");
        Assert.Equal("2|1", await SqlAsync(Counts));
        await PrintsAsync($"sleep 2; ls {Archive}/*.base | wc -l", "^2");
        await DeleteAndRecoverAsync();
        Assert.Equal("3|2", await SqlAsync(Counts));

        // The destination is down, and the outbox has reached its limit.
        const string Switch = $"{Admin} -c 'insert into users default values' -c 'select pg_switch_wal()'";
        const string Outbox = "$(echo ../machine-?/volumes/copy-*/outbox)";
        await RunAsync($"mv ../backups ../away; touch ../backups; {Switch}");
        await PrintsAsync("sleep 3; kubectl get events | grep WalArchiveProblem", "the leader's log has the cause");
        await PrintsAsync("controlplane doctor", "cannot be recovered to the present", isAdmin: true);
        await RunAsync($"fallocate -l 1G {Outbox}/filler; {Switch}");
        await PrintsAsync("kubectl logs shop-postgres-0 --tail 9", "dropped the WAL segment");
        await RunAsync($"rm {Outbox}/filler ../backups; mv ../away ../backups");
        var inGap = await SqlAsync("select now()");
        Assert.Matches("nothing was changed.*has a gap",
            await RunAsync($"controlplane app db restore postgres --time '{inGap}'", 1));
        await RunAsync("controlplane app db backup postgres");

        // Nothing flushes this row.
        var stored = await RunAsync($"sleep 1; date -u +%Y%m%dT%H%M%S; {Admin} -c 'insert into orders default values'");
        await Eventually.BecomesAsync(() => RunAsync($"sleep 5; ls {Archive} | grep age$ | tail -1"),
            newest => string.CompareOrdinal(newest, stored) > 0);
        var node = await NodeAsync();
        _pool.CutPower(node);

        // As in a cluster that was restored from an older backup: a new owner ID, and no record of the backups.
        await RunAsync($$$"""
            kubectl delete node {{{node}}}; kubectl delete -n staging {{{DatabasePod}}} --force --grace-period 0
            kubectl delete -n staging volumebackups --all
            owner='-n kube-system configmap controlplane-backup-owner'
            id=$(kubectl get $owner -o jsonpath={.data.id})
            kubectl patch $owner -p '{"data": {"id": "0123456789abcdef", "ancestors": "'$id'"}}'
            """, isAdmin: true);
        await RunAsync("controlplane app db restore postgres --time latest");
        Assert.Equal("4|4", await SqlAsync(Counts));
        await CheckIndexesAsync();
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task A_destroy_archives_the_last_row_of_a_client_that_keeps_writing_or_warns()
    {
        await StartShopAsync(machineCount: 1);
        Write("../writer.sh", """
            PATH=/usr/lib/postgresql/$MAJOR_VERSION/bin:$PATH
            while sleep 0.1; do
              while sleep 0.1; do echo 'insert into orders default values; select count(*), now() from orders;'; done |
                psql -h shop-postgres -qAt 2>/dev/null
            done
            """);
        Assert.DoesNotContain("warning", await RunAsync("""
            kubectl exec shop-postgres-0 -- sh -c "$(cat ../writer.sh)" >../acknowledged &
            until [ -s ../acknowledged ]; do sleep 0.1; done
            controlplane app db destroy postgres --confirm shop; wait
            """));
        var last = Acknowledged()[^1].Split('|');
        await RunAsync("controlplane deploy");

        await RunAsync($"controlplane app db restore postgres --time '{last[1]}'");
        Assert.Equal(last[0], await SqlAsync("select count(*) from orders"));
        await CheckIndexesAsync();

        await RunAsync("kubectl scale sts shop-postgres --replicas 0");
        await PrintsAsync("kubectl get pods -l controlplane.dev/database", "^No resources");
        Assert.Contains("may lack the newest commits", await RunAsync("controlplane app destroy --confirm shop"));
    }

    private async Task DropDestroyAndRecoverAsync()
    {
        Assert.Contains("archivedUntil", await RunAsync("controlplane app status -o json"));
        var time = await RunAsync($"{Admin} -c 'insert into orders default values' -c 'select now()' "
            + @"-c '\c postgres' -c 'drop database app' -c 'create database app owner app'");
        Assert.DoesNotContain("warning", await RunAsync("controlplane app destroy --confirm shop"));
        await PrintsAsync("kubectl get pvc", "^No resources");
        await RunAsync("controlplane deploy");
        await PrintsAsync($"sleep 1; ls {Archive}/*.base | wc -l", "^[2-9]");
        Assert.Matches("was recreated.*choose a time from",
            await RunAsync("controlplane app db restore postgres --time latest", 1));
        await RunAsync($"controlplane app db restore postgres --time '{time}'");
        Assert.Equal("2|1", await SqlAsync(Counts));
        await CheckIndexesAsync();
    }

    private async Task StartShopAsync(int machineCount = 2)
    {
        var (postgres, _) = await StartAsync(machineCount);
        await SetUpBackupsAsync();
        await DeployAsync($"postgres: {{version: {postgres}}}");
        await PrintsAsync("controlplane get volumebackups", "Succeeded");
        await SqlAsync("create table orders (n serial primary key); create table users (n serial)");
    }

    // Adds an order and a user, with the mistake between them. Returns the time before the mistake.
    private async Task<string> DeleteAndRecoverAsync()
    {
        var time = await RunAsync($"{Admin} -c 'insert into orders default values' -c 'select now()'");
        await SqlAsync("delete from orders; insert into users default values");
        var guide = Repository.Read("docs/guides/databases.md").Split("## Go back to a time")[1];
        await RunAsync(guide.Split("```")[1]["sh".Length..].Replace("2030-01-31T14:05+01:00", $"'{time}'"));
        return time;
    }
}
