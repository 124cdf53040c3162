namespace ControlPlane.Apps.Engines;

/// <summary>
/// What differs between the databases that an app can declare. Scripts run in <c>sh -e</c>, in the volume's root.
/// They call the server's own programs and no entry point, so that any image with those programs works (ADR 174).
/// </summary>
internal sealed record DatabaseEngine
{
    /// <summary>The directory of the volume that <see cref="Backup"/> fills with the content of a new volume.</summary>
    public const string SnapshotDirectory = "snapshot";

    public const string MountPath = "/data";

    // Debian keeps the server's programs out of the PATH.
    private const string Prelude = $$"""
        PATH=/usr/lib/postgresql/$MAJOR_VERSION/bin:$PATH
        cd {{MountPath}}
        wrong_image() { echo "the image has $found; set an image with version $MAJOR_VERSION"; exit 1; }

        """;

    public static DatabaseEngine Postgres { get; } = new()
    {
        Name = "postgres",
        Variable = "DATABASE_URL",
        PasswordVariable = "PGPASSWORD",
        Port = 5432,
        VersionMin = 14,
        VersionExample = 17,
        DefaultSize = "10Gi",
        UrlOf = (password, address) => $"postgresql://app:{password}@{address}/app?sslmode=disable",
        Environment = [("PGDATA", $"{MountPath}/pgdata"), ("PGHOST", "/tmp"), ("PGUSER", "app"), ("PGDATABASE", "app")],

        // The password is set at each start, because a restored volume may be from another environment.
        Start = """
            found=`postgres -V` || found='no postgres'
            case $found in *") $MAJOR_VERSION"[!0-9]*) ;; *) wrong_image; esac
            if [ ! -e pgdata ]; then
              rm -rf new
              initdb -D new -U app -E UTF8 --locale=C.UTF-8 -k --auth-local=trust --auth-host=scram-sha-256
              echo 'host all all all scram-sha-256' >>new/pg_hba.conf
              echo 'create database app' | postgres --single -D new -c exit_on_error=on postgres >/dev/null
              mv new pgdata
            fi
            chmod 700 pgdata
            rm -f pgdata/postmaster.pid /tmp/.s.PGSQL.*
            echo "alter role app password '$PGPASSWORD'" |
              postgres --single -c exit_on_error=on -c log_min_error_statement=panic postgres >/dev/null
            exec postgres -h '*' -k /tmp
            """,

        // On SIGTERM, the server would wait for its clients to disconnect.
        PreStop = "read pid <pgdata/postmaster.pid; kill -INT $pid",
        Probe = "exec pg_isready -q",
        Backup = $"rm -rf {SnapshotDirectory}; pg_basebackup -c fast -D {SnapshotDirectory}/pgdata",
        Shell = "exec psql \"$@\"",
        Export = "exec pg_dump -Fc",
        Load = """
            export PGDATABASE=postgres
            leftovers=`psql -XAtc "select datname from pg_database where datname ~ '^app_(import|replaced)_[0-9a-f]+$'"`
            for old in $leftovers; do psql -Xqc "drop database $old"; done
            psql -Xqc "create database app_import_$1 template template0"
            if [ "$2" = sql ]; then
              psql -Xq -v ON_ERROR_STOP=1 -o /dev/null -d app_import_$1
            else
              pg_restore --exit-on-error --no-owner --no-acl -d app_import_$1
            fi
            if [ `psql -XAtc 'select count(*) from pg_stat_user_tables' -d app_import_$1` = 0 ]; then
              echo 'the dump has no table' >&2; exit 1
            fi
            psql -Xqc analyze -d app_import_$1
            """,
        Commit = """
            export PGDATABASE=postgres
            trap "psql -Xqc 'alter database app allow_connections true'" EXIT
            psql -Xqc 'alter database app allow_connections false'
            psql -Xq -o /dev/null -c "select pg_terminate_backend(pid) from pg_stat_activity where datname = 'app';
              alter database app rename to app_replaced_$1; alter database app_import_$1 rename to app"
            psql -Xqc "drop database app_replaced_$1"
            """,
    };

    // Redis loads a file named appendonly.aof that has the format of a snapshot, but ignores dump.rdb.
    public static DatabaseEngine Redis { get; } = new()
    {
        Name = "redis",
        Variable = "REDIS_URL",
        PasswordVariable = "REDISCLI_AUTH",
        Port = 6379,
        VersionMin = 7,
        VersionExample = 8,
        DefaultSize = "1Gi",
        UrlOf = (password, address) => $"redis://default:{password}@{address}/0",
        Start = """
            found=`redis-server --version` || found='no redis-server'
            case $found in *" v=$MAJOR_VERSION."*) ;; *) wrong_image; esac
            if [ -e imported.rdb ]; then rm -rf redis; mkdir redis; mv imported.rdb redis/appendonly.aof; fi
            mkdir -p redis
            echo "requirepass $REDISCLI_AUTH" >/tmp/redis.conf
            exec redis-server /tmp/redis.conf --dir redis --appendonly yes --save '' --repl-diskless-sync-delay 0
            """,
        Probe = "[ \"`redis-cli ping`\" = PONG ]",
        Backup = $"""
            rm -rf {SnapshotDirectory}; mkdir -p {SnapshotDirectory}/redis
            redis-cli --rdb {SnapshotDirectory}/redis/appendonly.aof
            """,
        Shell = "exec redis-cli \"$@\"",
        Export = """
            trap "rm -f export-$1" EXIT
            log=`redis-cli --rdb export-$1 2>&1` || { echo "$log" >&2; exit 1; }
            cat export-$1
            """,
        Load = """
            rm -f import-*
            cat >import-$1
            log=`redis-check-rdb import-$1 2>&1` || { echo "$log" >&2; exit 1; }
            """,
        Commit = "sync; mv import-$1 imported.rdb",
        RestartsAfterImport = true,
    };

    public static IReadOnlyList<DatabaseEngine> All { get; } = [Postgres, Redis];

    /// <summary>The key in <c>Appfile.yaml</c>, and the name of the official image.</summary>
    public required string Name { get; init; }

    /// <summary>The app's variable that gets the URL, by default.</summary>
    public required string Variable { get; init; }

    public required string PasswordVariable { get; init; }

    public required int Port { get; init; }

    public required int VersionMin { get; init; }

    public required int VersionExample { get; init; }

    public required string DefaultSize { get; init; }

    /// <summary>Gets the password and <c>HOST:PORT</c>.</summary>
    public required Func<string, string, string> UrlOf { get; init; }

    public IReadOnlyList<(string Name, string Value)> Environment { get; init; } = [];

    public required string Start { get; init; }

    public string? PreStop { get; init; }

    public required string Probe { get; init; }

    public required string Backup { get; init; }

    public required string Shell { get; init; }

    /// <summary>Writes a dump to standard output. <c>$1</c> is a random ID.</summary>
    public required string Export { get; init; }

    /// <summary>Stores and checks the dump on standard input, next to the data. <c>$2</c> is its format.</summary>
    public required string Load { get; init; }

    /// <summary>Replaces the data with what <see cref="Load"/> has stored under the ID <c>$1</c>.</summary>
    public required string Commit { get; init; }

    public bool RestartsAfterImport { get; init; }

    public static string WithPrelude(string script) => (Prelude + script).ReplaceLineEndings("\n");

    public static string[] CommandOf(string script, params IEnumerable<string> arguments) =>
        ["/bin/sh", "-ec", WithPrelude(script), "sh", .. arguments];
}
