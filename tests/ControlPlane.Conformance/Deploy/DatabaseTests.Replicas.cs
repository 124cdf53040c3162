using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

public sealed partial class DatabaseTests
{
    private const string One = "postgres: {version: 17, replicas: 1, image: 'patroni:17'}";
    private const string Three = "postgres: {version: 17, replicas: 3, image: 'patroni:17'}";
    private const string Primary = "kubectl get pods -l controlplane.dev/database-role=primary";
    private const string Members = "kubectl get pods -l controlplane.dev/database-member --no-headers";
    private const string Numbers = "select string_agg(n::text, $$,$$ order by n) from t";
    private const string Psql = "/usr/lib/postgresql/17/bin/psql -U controlplane -qAt";
    private const string VolumeOfB = "kubectl get pod shop-postgres-b-0 -o jsonpath={..claimName} | "
        + "xargs kubectl get pvc -o jsonpath={.spec.volumeName}";

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "replicas")]
    public async Task Replicas_are_added_and_removed_without_losing_a_row()
    {
        await StartReplicasAsync(machineCount: 3);
        await DeployAsync("postgres: {version: 17}");
        await SqlAsync("create table t as select 1 n");
        const string State = "kubectl get pods,pvc,sa,secrets -o jsonpath={..metadata.uid}; "
            + "controlplane app config get DATABASE_URL";
        var before = await RunAsync(State);
        const string Built = "postgres: {version: 17, replicas: 3}";
        Assert.Contains("superuser: false", await DeployAsOwnerAsync(Built.Replace("}", ", superuser: true}"), 1));
        var spare = await NodeAsync() == "machine-3" ? "machine-2" : "machine-3";
        await RunAsync($"kubectl cordon {spare}", isAdmin: true);
        Assert.Contains("needs three nodes", await DeployAsOwnerAsync(Built, 1));
        await RunAsync($"kubectl uncordon {spare}", isAdmin: true);
        Assert.Equal(before, await RunAsync(State));

        Assert.Contains("adding Patroni to postgres:17", await DeployAsOwnerAsync(Built));
        Assert.EndsWith(before[before.IndexOf("postgresql:")..], await RunAsync(State));
        await SqlAsync("insert into t values (2)");
        Assert.DoesNotMatch("Patroni|restarting", await DeployAsync(Built));
        await RunAsync("kubectl auth can-i create configmaps -n staging "
            + "--as system:serviceaccount:staging:shop-postgres-members", exitCode: 1, isAdmin: true);

        var node = await NodeAsync();
        await RunAsync($"kubectl drain {node} --pod-selector controlplane.dev/database --delete-emptydir-data",
            isAdmin: true);
        await SqlAsync("insert into t values (3)");
        Assert.Matches("degraded, primary [bc]", await RunAsync("controlplane app status || true"));
        Assert.Contains("needs member a", await DeployAsync("postgres: {version: 17}", 1));
        await RunAsync($"kubectl uncordon {node}", isAdmin: true);
        await AllMembersAsync();

        await DeployAsync("postgres: {version: 17}");
        await SqlAsync("insert into t values (4)");
        Assert.Equal("1,2,3,4", await SqlAsync(Numbers));
        Assert.Equal("0", await SqlAsync("select count(*) from pg_replication_slots"));
        await RunAsync("controlplane app run 'busybox nc -w 3 shop-postgres 5432 -e busybox true'");
        await NoMembersAsync("staging");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "replicas")]
    public async Task Replicas_go_back_to_a_time_before_two_failovers()
    {
        await StartReplicasAsync(machineCount: 4);
        await SetUpBackupsAsync();
        await DeployAsOwnerAsync(Three);
        await PrintsAsync($"ls {Archive}/*.base && ls -d ../machine-?/volumes/*/outbox | wc -l; sleep 1", "\n3$");
        var time = await RunAsync($"{Admin} -c 'create table t as select 1 n' -c 'grant all on t to app' "
            + "-c 'create index on t (n)' -c 'select now()'");
        await SqlAsync("insert into t values (2)");

        // Both rows are still in the open segment, so the archive can get them only from a standby.
        var node = await NodeAsync();
        _pool.CutPower(node);
        await PrintsAsync($"sleep 1; {Primary} -o name", @"^pod/shop-postgres-[bc]-0\z");
        await SqlAsync("insert into t values (3)");
        await RunAsync($"kubectl delete node {node}", isAdmin: true);
        await RunAsync("controlplane app db rebuild postgres a");

        var second = await RunAsync($"{Primary} -o jsonpath={{..nodeName}}");
        await _pool.SetLinkAsync(second, isUp: false);
        await PrintsAsync($"sleep 1; {Primary} -o jsonpath={{..nodeName}}", $@"^(?!{second})machine-\d\z");
        await SqlAsync("insert into t values (4)");
        await _pool.SetLinkAsync(second, isUp: true);
        await EveryMemberHasAsync("1,2,3,4");
        await AllMembersAsync();

        var restored = await RunAsync($"controlplane app db restore postgres --time '{time}'");
        await EveryMemberHasAsync("1");
        await CheckIndexesAsync();
        await ReturnAsync(restored);
        await SqlAsync("insert into t values (5)");
        await EveryMemberHasAsync("1,2,3,4,5");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "replicas")]
    public async Task Replicas_serve_every_command_from_any_primary()
    {
        await StartReplicasAsync(machineCount: 3);
        await SetUpBackupsAsync();
        await DeployAsOwnerAsync(Three);
        await SqlAsync("create table t as select 1 n; create index on t (n)");
        Assert.Contains("401", await RunAsync("kubectl exec shop-postgres-0 -- python3 -c 'import urllib.request as r; "
            + "r.urlopen(\"http://127.0.0.1:8008/reload\", b\"\")'", 1));
        Assert.Contains("is the primary", await RunAsync("controlplane app db rebuild postgres a", 1));
        await ReportMemoryAsync();

        // The primary restarts last, and so hands over its role.
        await DeployAsync(Three.Replace("}", ", extensions: [citext], extra: [cache]}"));
        Assert.Matches("ready, primary [bc]", await RunAsync("controlplane app status || true"));
        Assert.Equal("t", await RunAsync($"{Admin} -d app_cache -c 'select $$a$$::citext = $$A$$'"));
        await RunAsync("controlplane app db export postgres ../p.dump");
        await SqlAsync("insert into t values (2)");
        var imported = await RunAsync("controlplane app db import postgres ../p.dump");
        await EveryMemberHasAsync("1");
        await CheckIndexesAsync();
        await ReturnAsync(imported);
        await RunAsync("controlplane app db backup postgres");
        await SqlAsync("insert into t values (3)");
        await RunAsync("controlplane app db restore postgres --time latest --beside");
        Assert.Equal("1,2,3", await SqlAsync(Numbers, "--beside"));
        await RunAsync("controlplane app db close postgres");
        Assert.Contains("nothing was changed",
            await RunAsync("controlplane app db restore postgres --time 2020-01-01T00:00Z", 1));
        Assert.DoesNotContain("suspended", await RunAsync("controlplane app status || true"));
        await RunAsync("controlplane app db restart postgres");
        await EveryMemberHasAsync("1,2,3");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "replicas")]
    public async Task Replicas_of_a_deploy_a_promotion_and_a_manifest_leave_nothing_when_destroyed()
    {
        await StartReplicasAsync(machineCount: 3);
        await DeployAsOwnerAsync(Three);
        await RunAsync("controlplane app db destroy postgres --confirm shop");
        await NoMembersAsync("staging");
        await RunAsync("controlplane app promote -n staging --to production", isAdmin: true);
        Assert.Contains("ready, primary a",
            await RunAsync("controlplane app status -n production || true", isAdmin: true));
        await RunAsync("controlplane app destroy --confirm shop --kubeconfig ../production.kubeconfig");
        await NoMembersAsync("production");

        await ApplyReplicasWithTheImageThatTheStatusNamesAsync();
        await RunAsync("controlplane app db destroy postgres -a orders --confirm orders");
        await NoMembersAsync("staging");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "replicas")]
    public async Task Replicas_that_are_behind_never_replace_newer_data()
    {
        await StartReplicasAsync(machineCount: 3);
        await SetUpBackupsAsync();
        await DeployAsOwnerAsync(Three);
        await SqlAsync("create table t as select 1 n");

        // The first member misses a row, and then the primary recycles the WAL that it would need.
        await RunAsync("kubectl scale statefulset shop-postgres --replicas 0");
        var primary = await PrintsAsync($"sleep 1; {Primary} -o name", @"^pod/shop-postgres-[bc]-0\z");
        var sql = $"kubectl exec {primary} -- {Psql}";
        await PrintsAsync($"{sql} -c 'select pg_is_in_recovery()'", "^f");
        await RunAsync($"{sql} -c 'insert into t values (2)' -c 'alter system set wal_keep_size = 0' "
            + "-c 'alter system set max_slot_wal_keep_size = 32' -c 'select pg_reload_conf()'");
        await RunAsync($"for i in 1 2 3 4 5 6; do {sql} -c 'select pg_switch_wal()' -c checkpoint; sleep 1; done");
        await RunAsync("kubectl delete statefulset shop-postgres");
        await EveryMemberHasAsync("1,2");
        await AllMembersAsync();

        // Only b and c have the third row.
        await RunAsync("controlplane app db backup postgres");
        await RunAsync("kubectl scale statefulset shop-postgres --replicas 0");
        await PrintsAsync($"sleep 1; {Members} | wc -l", "^2");
        await SqlAsync("insert into t values (3)");
        await RunAsync("kubectl scale statefulset shop-postgres-b shop-postgres-c --replicas 0");
        await PrintsAsync($"sleep 1; {Members} | wc -l", "^0");
        await RunAsync("kubectl scale statefulset shop-postgres --replicas 1");
        await PrintsAsync($"kubectl exec shop-postgres-0 -- {Psql} -c 'select pg_is_in_recovery()'", @"^t\z");
        Assert.Contains("nothing was deleted", await RunAsync("controlplane app db rebuild postgres b", 1));
        Assert.Contains("rebuild postgres MEMBER", await RunAsync("controlplane app db restore postgres"));
        await EveryMemberHasAsync("1,2");
        await KeepTheThirdRowUntilItIsDiscardedAsync();
    }

    private async Task KeepTheThirdRowUntilItIsDiscardedAsync()
    {
        await AllMembersAsync();
        Assert.Contains("add --discard", await RunAsync("controlplane app db rebuild postgres b", 1));
        Assert.Contains("the only copy of some rows", await DeployAsync(One, 1));
        await RunAsync("controlplane app db undo postgres restore");
        await RunAsync("controlplane app db rebuild postgres c --discard");
        await AllMembersAsync();
        Assert.Contains("\"1,2,3\"", await RunAsync($"""
            echo '{Numbers}' | kubectl exec -i shop-postgres-b-0 -- sh -ec 'set -- /data/replaced/*
              cp -a $1 /data/copy; rm -f /data/copy/standby.signal /data/copy/postmaster.pid; chmod 700 /data/copy
              /usr/lib/postgresql/17/bin/postgres --single -D /data/copy app'
            """));

        await RunAsync("controlplane app db undo postgres restore --discard");
        await RunAsync("kubectl exec shop-postgres-b-0 -- test ! -e /data/replaced");
        await DeployAsync(One);
        Assert.Equal("1,2", await SqlAsync(Numbers));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "replicas")]
    public async Task Replicas_finish_an_interrupted_conversion_and_restore()
    {
        await StartReplicasAsync(machineCount: 3);
        await SetUpBackupsAsync();
        await DeployAsync(One);
        await SqlAsync("create table t as select 1 n");
        WriteApp(Three);
        await InterruptAsync("controlplane deploy", "KILL", "grep -q 'copying the data' ../printed");
        await RunAsync("controlplane app db backup postgres");
        await SqlAsync("insert into t values (2)");
        await InterruptAsync(RestoreCommand, "INT", "kubectl get volumerestores -o name | grep -q .");
        await SqlAsync("insert into t values (9)");
        await EveryMemberHasAsync("1,9");
        await RunAsync("controlplane app db undo postgres restore");
        await EveryMemberHasAsync("1,2");

        // A restore that finds the primary dead must not keep a standby from taking over.
        await PrintsAsync("sleep 1; kubectl get cm shop-postgres-sync -o jsonpath={..sync_standby}", "b-0,.*c-0");
        _pool.CutPower(await NodeAsync());
        await RunAsync("controlplane app db undo postgres restore --timeout 5s", 1);
        await PrintsAsync($"sleep 1; {Primary} -o name", @"^pod/shop-postgres-[bc]-0\z");
        await SqlAsync("insert into t values (3)");
    }

    private async Task StartReplicasAsync(int machineCount)
    {
        PatroniImage.AddTo(_pool.Registry);
        await StartClusterAsync(machineCount);
        PatroniImage.AddWithMirror(_pool.Registry, _pool.RegistryAddress);
        await RunAsync("controlplane user add olga --role admin -n staging -o ../owner.kubeconfig", isAdmin: true);
    }

    private Task<string> DeployAsOwnerAsync(string databases, int exitCode = 0)
    {
        WriteApp(databases);
        return RunAsync($"controlplane deploy --registries {Mirrors} --kubeconfig ../owner.kubeconfig", exitCode);
    }

    private Task<string> AllMembersAsync() => PrintsAsync($"sleep 1; {Members} | grep -c '1/1 *Running'", "^3");

    private async Task EveryMemberHasAsync(string numbers)
    {
        foreach (var pod in (string[])["shop-postgres-0", "shop-postgres-b-0", "shop-postgres-c-0"])
        {
            await PrintsAsync($"sleep 1; kubectl exec {pod} -- {Psql} -c '{Numbers}'", $@"^{numbers}\z");
        }
    }

    private Task<string> NoMembersAsync(string team) => Eventually.BecomesAsync(
        () => RunAsync($"sleep 1; kubectl get -n {team} -o name pods,pvc,cm,sa,roles,rolebindings,pdb", isAdmin: true),
        left => !Regex.IsMatch(left, @"postgres-[a-z]|17\."));

    // For the guide: the proportional set size in KiB, by program.
    private Task<string> ReportMemoryAsync() => RunAsync("""
        for pod in shop-postgres-0 shop-postgres-b-0; do
          kubectl exec $pod -- sh -c 'for p in /proc/[0-9]*; do echo $(cat $p/comm; grep ^Pss: $p/smaps_rollup); done' |
            awk '{kib[$1] += $3} END {for (name in kib) print name, kib[name]}'
        done
        """);
}
