using System.Diagnostics;
using System.Formats.Tar;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>Stand-ins for Docker Hub's <c>postgres</c> and <c>redis</c>, from Debian's packages.</summary>
internal static class DatabaseImages
{
    private const string PostgresRoot = "/usr/lib/postgresql", CodePointLocale = "/usr/lib/locale/C.utf8";

    /// <returns>The major versions, which are also the tags.</returns>
    /// <param name="english">The directory of the locale that the image calls <c>en_US.UTF-8</c>.</param>
    /// <param name="suffix">Ends the tag of PostgreSQL.</param>
    public static (int Postgres, int Redis) AddTo(
        FakeRegistry registry, string english = CodePointLocale, string suffix = "")
    {
        var (postgres, image) = BuildPostgres(english);
        registry.Add($"library/postgres:{postgres}{suffix}", image);

        Assert.SkipWhen(TestImage.FindBinary("redis-server") is null, "redis-server is not installed");
        var redis = RedisVersion();
        var server = TestImage.Binaries("redis-server", "redis-cli", "redis-check-rdb", "redis-check-aof");
        registry.Add($"library/redis:{redis}", TestImage.Of([], [.. ShellLayers(), server]));
        return (postgres, redis);
    }

    /// <summary>The programs are in <c>/usr/lib/postgresql/VERSION/bin</c>.</summary>
    public static (int Version, TestImage Image) BuildPostgres(string english = CodePointLocale)
    {
        var home = !Directory.Exists(PostgresRoot) ? null
            : Directory.GetDirectories(PostgresRoot).Where(path => File.Exists($"{path}/bin/initdb")).Max();
        Assert.SkipWhen(home is null, "postgresql is not installed");
        var shell = ShellLayers();

        string[] programs =
        [
            "postgres", "initdb", "psql", "pg_isready", "pg_basebackup", "pg_dump", "pg_dumpall", "pg_restore",
            "pg_waldump",
        ];
        var files = Tree($"{home}/lib/plpgsql.so", $"{home}/lib/dict_snowball.so", home.Replace("/lib/", "/share/"),
            $"{home}/lib/citext.so", $"{home}/lib/pg_stat_statements.so", "/usr/share/zoneinfo/Europe/Paris",
            "/usr/share/zoneinfo/UTC", CodePointLocale, $"{home}/lib/amcheck.so");
        var binaries = TestImage.Binaries([.. programs.Select(name => $"{home}/bin/{name}")]);
        var locale = LocaleLayer("en_US.utf8", english);
        var version = int.Parse(Path.GetFileName(home));
        return (version, TestImage.Of([], [.. shell, binaries, files, locale, TasksLayer(version)]));
    }

    /// <summary>Returns the extension <c>tasks</c>. Like pg_cron, it has user data in its own schema.</summary>
    public static byte[] TasksLayer(int version)
    {
        const string Script = """
            create schema tasks;
            create table tasks.task (name text);
            select pg_extension_config_dump('tasks.task', '');
            select lower('Unqualified'::varchar);
            """;
        var stem = $"usr/share/postgresql/{version}/extension/tasks";
        return TestImage.Layer(
            TestImage.Text($"{stem}.control", "default_version = '1'\n"), TestImage.Text($"{stem}--1.sql", Script));
    }

    /// <summary>Returns a layer that has the compiled locale of a directory under a name.</summary>
    public static byte[] LocaleLayer(string name, string directory) =>
        Tree(file => file.Replace(directory, $"/usr/lib/locale/{name}"), directory);

    // The official images have dash, or busybox's shell. Debian's essential packages and Alpine both have these tools.
    private static byte[][] ShellLayers()
    {
        const string Tools = "sh cat chmod date dd df du expr find grep mkdir mv rm sed sleep sync tail touch truncate";
        var links = Tools.Split(' ').Select(name =>
            TestImage.Link(
                TarEntryType.SymbolicLink, $"bin/{name}", TestImage.FindBinary(name == "sh" ? "dash" : "busybox")!));
        var users = TestImage.Text("etc/passwd", "nobody:x:65534:65534::/nonexistent:/usr/sbin/nologin\n");
        return [TestImage.Binaries("busybox", "dash", "flock", "gzip"), TestImage.Layer([users, .. links])];
    }

    private static int RedisVersion()
    {
        var start = new ProcessStartInfo("redis-server", "--version") { RedirectStandardOutput = true };
        using var server = Process.Start(start)!;
        return int.Parse(server.StandardOutput.ReadToEnd().Split("v=")[1].Split('.')[0]);
    }

    private static byte[] Tree(params string[] paths) => Tree(file => file, paths);

    private static byte[] Tree(Func<string, string> nameOf, params string[] paths) => TestImage.Layer(
    [
        .. paths.SelectMany(
                path => File.Exists(path) ? [path] : Directory.GetFiles(path, "*", SearchOption.AllDirectories))
            .Where(file => !file.Contains("/man/"))
            .Select(file => new PaxTarEntry(TarEntryType.RegularFile, nameOf(file))
            {
                DataStream = new MemoryStream(File.ReadAllBytes(file)),
                Mode = (UnixFileMode)0b111_101_101,
            }),
    ]);
}
