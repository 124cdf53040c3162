namespace ControlPlane.Tests.Agent.Transfers;

/// <summary>
/// Scripts that count in two files of <c>volume</c>, the first before the second, and add a byte to <c>acked</c> for
/// each step. Each check prints "ok" and the two counts in <c>copy</c>.
/// </summary>
internal static class BusyPrograms
{
    private const string Loop = """
        acked = open('acked', 'ab', buffering=0); n = 0; random.seed(1)
        print('writing', flush=True)
        while not os.path.exists('stop'):
            n += 1; step(n); acked.write(b'.'); time.sleep(0.002)
        print('no write failed')
        """;

    private const string Postgres = """
        PATH=$(ls -d /usr/lib/postgresql/*/bin | tail -1):$PATH
        export PGHOST=$PWD PGUSER=postgres
        run() { setpriv --reuid 65534 --regid 65534 --clear-groups "$@"; }
        """;

    public static (string Write, string Check) Of(string program, int sizeMiB, int busyTimeoutSeconds) => program switch
    {
        "mmap" => Mapped(sizeMiB),
        "log" => Log(sizeMiB),
        "postgres" => PostgreSql(sizeMiB),
        _ => Sqlite(program, sizeMiB, busyTimeoutSeconds),
    };

    private static string Python(string script) =>
        $"/usr/bin/python3 - <<'END'\nimport mmap, os, random, sqlite3, time\n{script}\nEND";

    private static (string, string) Mapped(int sizeMiB) => (Python($"""
        files = [open('volume/' + name, 'w+b') for name in 'az']
        for file in files: file.write(bytes({sizeMiB} << 20)); file.flush()
        counters = [memoryview(mmap.mmap(file.fileno(), 0)).cast('Q') for file in files]
        def step(n):
            for counter in counters: counter[0] = n
        {Loop}
        """), "echo ok; od -An -tu8 -N8 copy/a; od -An -tu8 -N8 copy/z");

    private static (string, string) Log(int sizeMiB) => (Python($"""
        files = [open('volume/a', 'wb', buffering=0), open('volume/z', 'wb', buffering=0)]
        for _ in range({sizeMiB}): files[0].write(b'.' * (1 << 20))
        def step(n):
            for file in files: file.write(b'.')
        {Loop}
        """), $"echo ok $(($(stat -c %s copy/a) - ({sizeMiB} << 20))) $(stat -c %s copy/z)");

    // With the modes "memory" and "off", a commit that is cut corrupts the database, as in a power loss, unless the
    // pause waits for it.
    private static (string, string) Sqlite(string mode, int sizeMiB, int busyTimeoutSeconds) => (Python($"""
        rows = {sizeMiB} * 256
        first, second = (sqlite3.connect(path, timeout={busyTimeoutSeconds}) for path in ('volume/a.db', 'volume/z.db'))
        for db in first, second:
            db.executescript('pragma synchronous=off; create table commits(n); '
                'create table blobs(id integer primary key, n, data)')
        with first: first.executemany('insert into blobs values(?, 0, zeroblob(3900))', ((i,) for i in range(rows)))
        for db in first, second: db.executescript('pragma journal_mode={mode}; pragma wal_autocheckpoint=100')
        def step(n):
            with first:
                first.execute('insert into commits values(1)')
                for _ in range(3):
                    first.execute('update blobs set n = n + 1, data = randomblob(3900) where id = ?',
                        (random.randrange(rows),))
            with second: second.execute('insert into commits values(1)')
        {Loop}
        """), Python("""
        first, second = (sqlite3.connect(path) for path in ('copy/a.db', 'copy/z.db'))
        one = lambda db, query: db.execute(query).fetchone()[0]
        counts = [one(db, 'select count(*) from commits') for db in (first, second)]
        assert one(first, 'select sum(n) from blobs') == 3 * counts[0]
        assert one(second, 'pragma integrity_check') == 'ok'
        print(one(first, 'pragma integrity_check'), *counts)
        """));

    // A large table lies between the two, and checkpoints are frequent.
    private static (string, string) PostgreSql(int sizeMiB) => ($$"""
        {{Postgres}}
        run initdb -NU postgres volume/pgdata >/dev/null
        run postgres -D volume/pgdata -h '' -k $PWD -c fsync=off 2>/dev/null &
        until pg_isready -q; do sleep 0.1; done
        psql -qc "create table orders(n int); create table filler as select repeat('x', 999)
            from generate_series(1, {{sizeMiB}}000); create table lines(n int)"
        echo writing
        until [ -e stop ]; do
          echo 'begin; insert into orders values(1); insert into lines values(1); commit; checkpoint;'
          printf '%s\n' '\! printf . >>acked'
          sleep 0.02
        done | psql -qv ON_ERROR_STOP=1
        run pg_ctl stop -sD volume/pgdata -m immediate
        echo no write failed
        """, $$"""
        {{Postgres}}
        rm copy/pgdata/postmaster.pid
        run pg_ctl start -sD copy/pgdata -l copy/log -o "-h '' -k $PWD -p 5433 -c fsync=off"
        psql -p 5433 -qAtF ' ' -c "select case when a = b then 'ok' else 'torn' end, a, b
            from (select count(*) a from orders) a, (select count(*) b from lines) b"
        run pg_ctl stop -sD copy/pgdata -m immediate
        """);
}
