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
