using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

public sealed partial class DatabaseTests
{
    private const string RecordEverything = "log_statement: all, log_min_duration_statement: '0', "
        + "shared_preload_libraries: pg_stat_statements, pg_stat_statements.track: all";

    // Each would run in the script of the extension tasks, or in a superuser's count of the table's rows.
    private const string Traps = """
        create function trap() returns int immutable language plpgsql as $f$ begin
          if current_user <> $$app$$ then raise $$runs as %$$, current_user; end if;
          return 1;
        end $f$;
        create function lower(varchar) returns text language sql as $$select public.trap()::text$$;
        create table indexed as select 1 n;
        create index on indexed ((n + trap()))
        """;

    // What release 0.6 left by creating an extension in single-user mode.
    private const string LowOid = "update pg_depend set refobjid = 16000 from pg_extension e "
        + "where refclassid = e.tableoid and refobjid = e.oid and extname = $$tasks$$; "
        + "update pg_extension set oid = 16000 where extname = $$tasks$$";

    [Theory(Explicit = true)]
    [InlineData("RELEASE_BINARY_c775efbc")]
    [InlineData(null)]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task PostGIS_pgvector_and_pg_cron_keep_their_rows_through_an_export_and_an_upgrade(string? release)
    {
        var creator = release is null ? "controlplane" : Environment.GetEnvironmentVariable(release);
        var images = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_EXTENSIONS");
        Assert.SkipWhen(creator is null || images is null, "run .ci/long databases");
        foreach (var version in (int[])[17, 18])
        {
            var layer = File.ReadAllBytes($"{images}/{version}.tar");
            _pool.Registry.Add($"library/gis:{version}", TestImage.Of([], [layer]));
        }

        await StartClusterAsync(machineCount: 1);
        await AddRitaAsync();
        WriteApp("postgres: {version: 17, image: 'gis:17', extensions: [postgis, vector, pg_cron], "
            + "parameters: {shared_preload_libraries: pg_cron, cron.database_name: app}}");
        if (release is not null) await RunAsync($"{creator} deploy --kubeconfig ../rita.kubeconfig");
        await RunAsync("controlplane deploy");
        await SqlAsync("create table places as select n, st_point(n, 1) at, array[n, 2]::vector(2) embedding "
            + "from generate_series(1, 1000) n; create index on places using gist (at); "
            + "create index on places using hnsw (embedding vector_l2_ops)");

        // In a database of 0.6, only the superuser can write the tables of extensions.
        const string OwnRows = "select cron.schedule($$0 3 29 2 *$$, $$vacuum$$); "
            + "insert into spatial_ref_sys (srid, auth_name) values (990001, $$ours$$)";
        await (release is null ? SqlAsync(OwnRows) : RunAsync($"{Admin} -c '{OwnRows}'"));

        const string Rows = "select count(*), sum(st_x(at)), sum(embedding), (select command from cron.job), "
            + "(select auth_name from spatial_ref_sys where srid = 990001) from places";
        const string Expected = "1000|500500|[500500,2000]|vacuum|ours";
        Assert.Equal(Expected, await RunAsync($"{Admin} -c '{Rows}'"));
        await RunAsync("controlplane app db export postgres ../gis.dump");
        Assert.Equal(Expected, await QueryInPlainServerAsync("../gis.dump", Rows));

        await RunAsync("controlplane app db upgrade postgres 18 --image gis:18");
        Assert.StartsWith("18", await SqlAsync("show server_version"));
        Assert.Equal(Expected, await RunAsync($"{Admin} -c '{Rows}'"));
    }

    // The server runs beside the database's own, without any of its settings.
    private async Task<string> QueryInPlainServerAsync(string dump, string query)
    {
        const string Shell = $"kubectl exec -i {DatabasePod} -- env -i PATH=/usr/lib/postgresql/17/bin:/usr/bin "
            + "PGHOST=/tmp PGPORT=5555 PGDATA=/tmp/plain";
        await RunAsync($"""
            {Shell} initdb --no-sync -E UTF8
            {Shell} pg_ctl start -l /tmp/plain.log \
              -o '-k /tmp -h "" -c shared_preload_libraries=pg_cron -c cron.database_name=app'
            {Shell} createdb app
            {Shell} pg_restore --exit-on-error --no-owner --no-privileges -d app <{dump}
            """);
        var result = await RunAsync($"{Shell} psql -Atc '{query}' app");
        await RunAsync($"{Shell} pg_ctl stop");
        return result;
    }

    // The server must have RecordEverything, and the extension pg_stat_statements.
    private async Task NothingHasRecordedThePasswordAsync(string flags = "", string pod = DatabasePod)
    {
        var password = await RunAsync($"kubectl exec {pod} -- sh -c 'echo $PGPASSWORD'");
        var statements = await RunAsync(
            $"controlplane app db shell postgres {flags} -- -U controlplane -Atc 'table pg_stat_statements'");
        var log = await RunAsync($"kubectl logs {pod}");
        Assert.Contains("statement: table pg_stat_statements", log);
        Assert.DoesNotContain(password, log + statements);
        Assert.DoesNotContain("SCRAM-SHA-256$", log + statements);
    }

    private async Task AnExportHasTheRowsOfAnExtensionOf06Async()
    {
        await RunAsync($"{Admin} -c '{LowOid}'; controlplane app db export postgres ../tasks.dump");
        var script = await RunAsync("pg_restore -f - ../tasks.dump");
        Assert.Contains("CREATE EXTENSION IF NOT EXISTS tasks", script);
        Assert.Contains("COPY tasks.task (name) FROM stdin;\nnightly\n", script);
    }
}
