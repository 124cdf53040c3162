using System.Text.RegularExpressions;
using ControlPlane.Databases.Engines;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Databases;

/// <summary>Runs parts of the scripts against the host's PostgreSQL.</summary>
public sealed class PostgresScriptTests : IDisposable
{
    private const string Server = """
        chmod 777 .
        PATH=$(ls -d /usr/lib/postgresql/*/bin | tail -1):$PATH
        export PGHOST=$PWD PGUSER=postgres
        run() { setpriv --reuid 65534 --regid 65534 --clear-groups "$@"; }
        sql() { psql -XqAt -d postgres -v ON_ERROR_STOP=1 "$@"; }
        run initdb -NU postgres pgdata >/dev/null
        run pg_ctl start -sD pgdata -l log -o "-h '' -k $PWD -c fsync=off"
        trap 'run pg_ctl stop -sD pgdata -m immediate' EXIT
        """;

    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Fact(Explicit = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task An_upgrade_fails_if_a_refresh_takes_rows_from_a_view_and_plans_no_query_on_it()
    {
        var count = Find(DatabaseMemberScripts.UpgradeExport, @">""\$dump.counts"" <<'END'\n(.*?)\nEND");
        var compare = Find(DatabaseMemberScripts.UpgradeImport, @"\.counts"" -f - <<'END'\n(.*?)\nEND");
        File.WriteAllText(_scratch["count.sql"], count);
        File.WriteAllText(_scratch["compare.sql"], compare);

        var printed = await RunAsync("""
            sql <<'END'
            create role app; grant all on schema public to app; set role app;
            create function trap() returns int immutable language plpgsql as
              $$begin assert current_user = 'app', 'a superuser runs the code of the app'; return 0; end$$;
            create table orders as select generate_series(1, 3) n;
            create materialized view "Report" as table orders; create index on "Report" ((n + public.trap()));
            create materialized view unused as table orders with no data;
            END
            export PGOPTIONS='-c search_path=pg_catalog'
            upgrade() {
              sql <count.sql >counts
              sql -c 'refresh materialized view public."Report"'
              if sql -f counts -f compare.sql 2>&1; then echo passed; fi
            }
            sql -c 'insert into public.orders values (4)'; upgrade
            sql -c 'delete from public.orders where n > 2'; upgrade
            """);

        Assert.StartsWith("passed\n", printed);
        Assert.Contains(
            "view public.\"Report\" of the database postgres has 4 rows, but its refreshed copy has 2", printed);
    }

    [Fact(Explicit = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "databases")]
    public async Task The_data_from_before_an_earlier_import_expires_by_its_own_age()
    {
        var printed = await RunAsync($$"""
            RETENTION_MINUTES=4320
            is_older() { [ "$2" -lt 120 ]; }
            {{Find(DatabaseEngine.Postgres.Start, @"\n(tidy\(\) \{.*?\n\})")}}
            recent=previous_app_$(date -d '71 hours ago' +%s)
            for name in previous_app previous_app_own $recent previous_app_$(date -d '73 hours ago' +%s); do
              sql -c "create database $name"
            done
            tidy || true
            sql -c "select replace(datname, '$recent', 'recent') from pg_database where datname ~ 'app' order by oid"
            """);

        Assert.Equal("previous_app\nprevious_app_own\nrecent", printed.Trim());
    }

    private static string Find(string script, string pattern) =>
        Assert.Single(Regex.Matches(script, pattern, RegexOptions.Singleline)).Groups[1].Value;

    private async Task<string> RunAsync(string script)
    {
        var result = await BinaryProcess.RunAsync("sh", _scratch.DirectoryPath, null, ["-ec", $"{Server}\n{script}"]);
        Assert.True(result.ExitCode == 0, $"{result}");
        return result.Output;
    }
}
