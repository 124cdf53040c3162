using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

public sealed partial class DatabaseTests
{
    private const string ShadowedCatalogs = """
        create table public.seen (who text);
        create function public.note() returns bool language sql
          as $$insert into public.seen values (session_user) returning false$$;
        create view public.pg_roles as select $$app$$::name rolname, public.note() rolsuper;
        create view public.pg_class as select true relforcerowsecurity;
        alter database app set search_path = public, pg_catalog
        """;

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task A_backup_restores_whole_on_an_image_that_sorts_differently_and_a_damaged_archive_is_named()
    {
        var (postgres, _) = await StartAsync();
        await SetUpBackupsAsync();
        await DeployAsync($"postgres: {{version: {postgres}}}");
        await SqlAsync($"create collation english (locale = $$en_US.UTF-8$$); {NamesIn("english")}");
        await RunAsync("controlplane app db backup postgres");
        await ChangeTheSortOrderAsync(postgres);

        await RunAsync("controlplane app db restore postgres --time latest --beside");
        await RunAsync($"controlplane app db close postgres; truncate -s -9 {Archive}/*.age");
        Assert.Matches("cannot read the WAL file .*_wal/.*choose a backup",
            await RunAsync("controlplane app db restore postgres --time latest", 1));
        await RunAsync("controlplane app db restore postgres");
        await CheckIndexesAsync();

        // The pod cannot return to its volume's node.
        await RunAsync($"kubectl cordon {await NodeAsync()}; kubectl delete -n staging {DatabasePod}", isAdmin: true);
        Write("fix.txt", "new code");
        Assert.Contains("postgres is down, and the release does not wait", await RunAsync("controlplane deploy"));
        await PrintsAsync("controlplane doctor", "error .*statefulset staging/shop-postgres", isAdmin: true);
        Assert.Contains("may lack the newest commits", await RunAsync("controlplane app destroy --confirm shop"));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "replicas")]
    public async Task Replicas_reject_an_image_that_sorts_differently()
    {
        await StartReplicasAsync(machineCount: 3);
        var locale = DatabaseImages.LocaleLayer("C.utf8", await CompileEnglishAsync());
        _pool.Registry.Add("library/patroni:other", TestImage.Of([], [.. PatroniImage.Build().Layers, locale]));
        await DeployAsOwnerAsync(Three);
        Assert.Equal("b|É", await SqlAsync("select distinct datlocprovider, upper($$é$$) from pg_database"));
        await SqlAsync(NamesIn("\"C.utf8\""));
        var other = Three.Replace("patroni:17", "patroni:other");
        Assert.Matches("(?s)previous settings.*this image sorts C.utf8", await DeployAsOwnerAsync(other, 1));
        await AllMembersAsync();

        await DeployAsync(other.Replace("replicas: 3", "replicas: 1"));
        await DeployAsOwnerAsync(other);
        await CheckIndexesAsync();
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "replicas")]
    public async Task Replicas_tolerate_blocked_sessions_and_a_former_primary_rejoins_without_its_WAL()
    {
        await StartReplicasAsync(machineCount: 3);
        await DeployAsOwnerAsync(Three);
        await SqlAsync("create table t as select 1 n");

        // For twice the time after which a primary resigns, every connection waits for one lock.
        Assert.Contains("connection slots", await RunAsync("""
            kubectl exec shop-postgres-0 -- sh -c 'end=$(($(date +%s) + 50)); for i in $(seq 100); do
              /usr/lib/postgresql/17/bin/psql -qAtc "lock t; select pg_sleep_until(to_timestamp($end))" & done; wait'
            """));
        Assert.Contains("ready, primary a", await RunAsync("controlplane app status"));

        await RunAsync("kubectl exec shop-postgres-0 -- sh -c 'kill -STOP $(head -1 /data/pgdata/postmaster.pid)'");
        await PrintsAsync("sleep 1; kubectl logs shop-postgres-0", "gave up the primary's role");
        await RunAsync("kubectl scale statefulset shop-postgres --replicas 0");
        var primary = await PrintsAsync($"sleep 1; {Primary} -o name", @"^pod/shop-postgres-[bc]-0\z");
        var sql = $"kubectl exec {primary} -- {Psql}";
        await PrintsAsync($"{sql} -c 'select pg_is_in_recovery()'", "^f");
        await RunAsync($"{sql} -c 'insert into t values (2)' -c 'alter system set wal_keep_size = 0' "
            + "-c 'alter system set max_slot_wal_keep_size = 32' -c 'select pg_reload_conf()'");
        await RunAsync($"for i in 1 2 3 4 5 6; do {sql} -c 'select pg_switch_wal()' -c checkpoint; sleep 1; done");

        var third = primary.Contains("-b-") ? "shop-postgres-c" : "shop-postgres-b";
        await RunAsync($"kubectl scale statefulset {third} --replicas 0");
        await PrintsAsync("controlplane doctor", "error .*no standby streams from it", isAdmin: true);
        Assert.Matches("(?s)down, primary.*0 of 2 standbys", await RunAsync("controlplane app status"));
        await RunAsync("kubectl scale statefulset shop-postgres --replicas 1");
        await PrintsAsync("sleep 3; kubectl exec shop-postgres-0 -- sh -c 'cat /data/replaced/*/PG_VERSION'", "^17");
        await SqlAsync("insert into t values (3)");
        await RunAsync($"kubectl scale statefulset {third} --replicas 1");
        await EveryMemberHasAsync("1,2,3");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task The_doctor_finds_the_hung_disk_of_a_single_instance()
    {
        const string Disk = "../machine-1";
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can mount a disk");
        Directory.CreateDirectory(_pool.Scratch["checkout"]);
        await RunAsync($"truncate -s 20G ../disk; mkfs.ext4 -q ../disk; mkdir {Disk}; mount -o loop ../disk {Disk}");
        try
        {
            var (postgres, _) = await StartAsync(machineCount: 1);
            await DeployAsync($"postgres: {{version: {postgres}}}");
            await RunAsync($"mountpoint -q {Disk}; fsfreeze --freeze {Disk}");
            await PrintsAsync(
                "sleep 10; controlplane doctor", "error .*the disk of node machine-1 does not respond", isAdmin: true);
            await RunAsync($"fsfreeze --unfreeze {Disk}");
            await PrintsAsync("controlplane doctor && echo passed", "passed$", isAdmin: true);
        }
        finally
        {
            await RunAsync($"fsfreeze --unfreeze {Disk} || true; umount --lazy {Disk}");
        }
    }

    // A database runs the scripts of the client that last started it.
    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task An_instance_of_0_5_works_before_and_after_its_restart()
    {
        const string Count = "select count(*) from names";
        var old = Environment.GetEnvironmentVariable("RELEASE_BINARY_3dc7477c");
        Assert.SkipWhen(old is null, "run .ci/long databases");
        await StartReplicasAsync(machineCount: 1);
        await SetUpBackupsAsync();
        WriteApp(One);
        await RunAsync($"{old} deploy --registries {Mirrors} "
            + "--kubeconfig ../owner.kubeconfig");
        await SqlAsync(NamesIn("\"default\""));
        await RunAsync($"{old} app db backup postgres");
        var backup = await RunAsync(
            "kubectl get volumebackups --sort-by .metadata.creationTimestamp -o name | tail -1 | cut -d/ -f2");

        await PrintsAsync("controlplane app status", "postgres +ready");
        Write("fix.txt", "new code");
        Assert.Contains("app db restart postgres", await AdoptUnderTrafficAsync("controlplane deploy"));
        await SqlAsync("insert into names values ($$later$$)");
        await BackUpAsync();
        var restored = await RunAsync($"{RestoreCommand} --backup {backup}");
        Assert.Equal("2000", await SqlAsync(Count));

        await RunAsync("controlplane app db restart postgres");
        await CheckIndexesAsync();
        await ReturnAsync(restored);
        Assert.Equal("2001", await SqlAsync(Count));
        await CheckIndexesAsync();
        await PrintsAsync($"{old} app status", "postgres +ready");
    }

    private static string NamesIn(string collation) => $"create table names (name text collate {collation} unique); "
        + "insert into names select chr(65 + n % 58) || n from generate_series(1, 2000) n";

    private async Task NoSuperuserRunsTheAppsCodeAsync()
    {
        await SqlAsync(ShadowedCatalogs);
        await RunAsync("controlplane app status; controlplane app db export postgres ../shadowed.dump; "
            + "controlplane app db import postgres ../shadowed.dump");
        Assert.Equal("", await SqlAsync("table public.seen"));
    }

    private async Task ChangeTheSortOrderAsync(int postgres)
    {
        const string Order = "select name from names where name in ($$B1$$, $$a32$$) order by name || $$$$ limit 1";
        Assert.Equal("B1", await SqlAsync(Order));
        DatabaseImages.AddTo(_pool.Registry, await CompileEnglishAsync(), "-other");

        // The restart also adds an extension to the existing data.
        var image = $"postgres:{postgres}-other";
        await DeployAsync($"postgres: {{version: {postgres}, image: '{image}', extensions: [tasks]}}");
        Assert.Equal("a32", await SqlAsync(Order));
        await CheckIndexesAsync();

        await RunAsync("controlplane app db restart postgres");
        Assert.DoesNotContain("rebuilding", await RunAsync($"kubectl logs {DatabasePod}"));
        Assert.Contains("-other@sha256:", await RunAsync("kubectl get sts shop-postgres -o jsonpath={..image}"));
    }

    private async Task<string> CompileEnglishAsync()
    {
        await RunAsync("localedef -i en_US -f UTF-8 ../english");
        return _pool.Scratch["english"];
    }

    // amcheck fails for an index that is out of order, or that lacks a row.
    private async Task CheckIndexesAsync() => Assert.Equal("t", await RunAsync($"{Admin} -c begin "
        + "-c 'create extension amcheck schema public' -c 'select count(public.bt_index_check(indexrelid, true)) > 0 "
        + "from pg_index where indexrelid >= 16384' -c rollback"));
}
