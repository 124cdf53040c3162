using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

public sealed partial class DatabaseTests
{
    private const string Admin = "controlplane app db shell postgres -- -U controlplane -v ON_ERROR_STOP=1 -qAt";

    private const string HostedDatabase = """
        create role u7; create role "Report ers";
        create database src owner u7 template template0 locale 'en_US.UTF-8';
        \c src
        create schema ext; grant usage on schema ext to public;
        create extension citext schema ext; create extension pg_stat_statements schema ext;
        create schema _heroku;
        create function _heroku.validate() returns event_trigger language plpgsql as 'begin end';
        create event trigger validate on ddl_command_end execute function _heroku.validate();
        alter database src set search_path = public, ext; alter database src set timezone = 'Europe/Paris';
        alter role u7 in database src set statement_timeout = '77s';
        create publication changes for all tables;
        create function audit() returns event_trigger language plpgsql as 'begin end';
        create event trigger audit on ddl_command_end execute function audit();
        set role u7;
        create table names (name text primary key);
        insert into names select chr(65 + n % 58) || n from generate_series(1, 2000) n;
        create materialized view loader as select session_user::text;
        create table users (email ext.citext); insert into users values ('Ann@Example.test'), ('GRANT a TO b;');
        create table notes (tenant int); insert into notes values (1), (2);
        alter table notes enable row level security, force row level security;
        create policy own on notes to u7 using (tenant = 1);
        create policy report on notes for select to "Report ers" using (true);
        create materialized view own_notes as table notes;
        grant select on notes to "Report ers";
        alter default privileges grant select on tables to "Report ers";
        """;

    [SlowFact]
    public async Task An_import_is_faithful_and_can_be_undone()
    {
        var (postgres, _) = await StartAsync(machineCount: 1);
        await DeployAsync($"postgres: {{version: {postgres}, extensions: [citext], extra: [cache], scheme: postgres}}");
        const string InPod = "kubectl exec shop-postgres-0 --";
        var programs = $"{InPod} /usr/lib/postgresql/{postgres}/bin";
        var url = await RunAsync("controlplane app config get CACHE_DATABASE_URL");
        Assert.StartsWith("postgres://", url);
        var local = url.Replace("disable", "require&hostaddr=127.0.0.1");
        Assert.Equal("app_cache|off", await RunAsync(
            $"{programs}/psql '{local}' -Atc 'select current_database(), current_setting($$is_superuser$$)'"));

        Assert.Equal("C|É|t", await SqlAsync("select datcollate, upper($$é$$), $$É$$ ilike $$é$$ from pg_database "
            + "where datname = $$app$$"));
        await SqlAsync("create table mine as select $$kept$$::citext");
        Write("../src.sql", HostedDatabase);
        var dump = $"{programs}/pg_dump -U controlplane src";
        await RunAsync($"{Admin} <../src.sql; {dump} -Fc --quote-all-identifiers >../src.dump; "
            + $"{dump} | sed 's/^SET lock_timeout/SET transaction_timeout/' >../src.sql; "
            + $"{Admin} -c 'drop database src' -c 'drop role u7, \"Report ers\"'");
        const string Access = "create table later (); select (select count(*) from users), (select count(*) from "
            + "notes), has_table_privilege($$Report ers$$, $$notes$$, $$select$$), "
            + "has_table_privilege($$Report ers$$, $$later$$, $$select$$), (table loader), (table own_notes), "
            + "(select evtname from pg_event_trigger), (select pubname from pg_publication)";
        const string Faithful = "2|1|t|t|app|1|audit|changes";

        var printed = await RunAsync("controlplane app db import postgres ../src.dump");
        Assert.Matches("(?s)dropped the schema _heroku.*cannot log in: \"Report ers\"", printed);
        Assert.DoesNotContain("dropped:", printed);
        Assert.Equal(Faithful, await SqlAsync(Access));
        Assert.Equal("1|Europe/Paris|77s", await SqlAsync("select count(*), current_setting($$timezone$$), "
            + "current_setting($$statement_timeout$$) from users where email = $$ann@example.test$$"));
        await RunAsync("controlplane app db export postgres ../own.dump; test -s ../own.dump.app_cache");
        await ReturnAsync(printed);
        Assert.Equal("kept", await SqlAsync("table mine"));

        Assert.Contains("an SQL dump lacks", await RunAsync("controlplane app db import postgres ../src.sql"));
        Assert.Equal(Faithful, await SqlAsync(Access));
        await RunAsync("controlplane app db import postgres ../own.dump");
        Assert.Equal(Faithful, await SqlAsync($"drop table later; {Access}"));
        var earlier = await SqlAsync("select max(datname::text) from pg_database where datname ~ $$previous_app_$$");
        Assert.Equal("kept", await RunAsync($"controlplane app db shell postgres -- -d {earlier} -Atc 'table mine'"));
        Assert.Matches(@"postgres +ready +[\d.]+ ?Mi?B? +10Gi +0 +<none> .* \d+\.\d+\b",
            await RunAsync("controlplane app status"));
        Assert.Contains("ready to accept connections", await RunAsync("controlplane app logs postgres"));
        await CheckIndexesAsync();
        await NoSuperuserRunsTheAppsCodeAsync();
        await SqlAsync($"alter database app reset search_path; {Traps}");
        await ChangeTheSortOrderAsync(postgres);
        await SqlAsync("insert into tasks.task values ($$nightly$$)");
        await AnExportHasTheRowsOfAnExtensionOf06Async();
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task Redis_survives_a_second_pod_a_torn_log_its_memory_limit_and_a_file_that_it_cannot_load()
    {
        var (_, redis) = await StartAsync();
        await DeployAsync($"redis: {{version: {redis}, memory: 64Mi}}");
        await RedisAsync("set k one");
        await RunAsync("controlplane app db export redis ../one.rdb; kubectl scale sts shop-redis --replicas 2");
        await PrintsAsync("kubectl logs shop-redis-1", "another pod has this volume");
        await RunAsync("kubectl scale sts shop-redis --replicas 1; "
            + $"kubectl wait --for delete pod/shop-redis-1 {TestTimeout.Flag}");

        foreach (var line in (string[])["set k two", "config set timeout 77", "config rewrite"]) await RedisAsync(line);
        await RunAsync("head -c 512 /dev/zero >>$(echo ../machine-?/volumes/*/redis/*/*.incr.aof)");
        await RunAsync("controlplane app db restart redis");
        Assert.Equal("two", await RedisAsync("get k"));
        Assert.EndsWith("77", await RedisAsync("config get timeout"));
        Assert.Equal("512", await RunAsync("cat ../machine-?/volumes/*/damaged-* | wc -c"));
        Assert.Contains("damaged end of its log", await RunAsync("controlplane app status"));

        // Well formed, with a key in database 63 of 16, and without a checksum.
        byte[] foreign = [.. "REDIS0009"u8, 0xfe, 63, 0, 1, 97, 1, 98, 0xff, .. new byte[8]];
        File.WriteAllBytes(_pool.Scratch["foreign.rdb"], foreign);
        Assert.Matches("(?s)16 databases.*is unchanged",
            await RunAsync("controlplane app db import redis ../foreign.rdb", 1));
        var printed = await RunAsync("controlplane app db import redis ../one.rdb");
        Assert.Equal("one", await RedisAsync("get k"));
        await ReturnAsync(printed);
        Assert.Equal("two", await RedisAsync("get k"));

        // What a client leaves that is killed right after its commit.
        await RunAsync("kubectl exec -i shop-redis-0 -- sh -c 'cd /data; cat >x; mv x imported.rdb' <../one.rdb");
        await PrintsAsync("sleep 2; kubectl exec shop-redis-0 -- redis-cli get k", "^one");

        Assert.Contains("OOM command not allowed",
            await RedisAsync("-r 1000 rpush queue $(head -c 75000 /dev/urandom | base64 -w0) | tail"));
        Assert.Equal("1", await RedisAsync("del queue"));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task A_database_of_0_4_takes_the_upgrade()
    {
        var old = Environment.GetEnvironmentVariable("RELEASE_BINARY_7fefa6d0");
        Assert.SkipWhen(old is null, "run .ci/long databases");
        var (postgres, redis) = await StartAsync();
        await SetUpBackupsAsync();
        WriteApp($"postgres: {{version: {postgres}}}, redis: {{version: {redis}}}");
        await RunAsync($"{old} deploy");
        await SqlAsync("create table t as select 1 n; alter table t force row level security");
        await RedisAsync("set k one");
        await RunAsync($"{old} app db backup postgres; {old} app db backup redis");
        await SqlAsync("insert into t values (2)");
        await RedisAsync("set k two");

        var deployed = await RunAsync("controlplane deploy");
        Assert.DoesNotContain("restarting", deployed);
        Assert.Contains("app db restart postgres", deployed);
        await PrintsAsync("controlplane doctor", "app db restart redis -a shop -n staging", isAdmin: true);
        await RunAsync("controlplane app db restart postgres");
        Assert.Contains("with this release's",
            await DeployAsync($"postgres: {{version: {postgres}}}, redis: {{version: {redis}, memory: 99Mi}}"));
        Assert.Equal("2|on", await SqlAsync("select count(*), current_setting($$is_superuser$$) from t"));
        Assert.Equal("two", await RedisAsync("get k"));
        Assert.Contains("row security does not apply", await RunAsync("controlplane app status"));

        await RunAsync("controlplane app db restore postgres; controlplane app db restore redis");
        Assert.Equal("1", await SqlAsync("select count(*) from t"));
        Assert.Equal("one", await RedisAsync("get k"));
    }
}
