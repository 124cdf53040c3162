using System.Diagnostics;
using System.Formats.Tar;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>Stand-ins for Docker Hub's <c>postgres</c> and <c>redis</c>, from Debian's packages.</summary>
internal static class DatabaseImages
{
    private const string PostgresRoot = "/usr/lib/postgresql";

    /// <returns>The major versions, which are also the tags.</returns>
    public static (int Postgres, int Redis) AddTo(FakeRegistry registry)
    {
        var home = !Directory.Exists(PostgresRoot) ? null
            : Directory.GetDirectories(PostgresRoot).Where(path => File.Exists($"{path}/bin/initdb")).Max();
        Assert.SkipWhen(home is null, "postgresql is not installed");
        Assert.SkipWhen(TestImage.FindBinary("redis-server") is null, "redis-server is not installed");
        var shell = ShellLayers();

        string[] programs = ["postgres", "initdb", "psql", "pg_isready", "pg_basebackup", "pg_dump", "pg_restore"];
        var files = Tree($"{home}/lib/plpgsql.so", $"{home}/lib/dict_snowball.so", home.Replace("/lib/", "/share/"),
            $"{home}/lib/citext.so", $"{home}/lib/pg_stat_statements.so", "/usr/share/zoneinfo/Europe/Paris",
            "/usr/share/zoneinfo/UTC", "/usr/lib/locale/C.utf8");
        var binaries = TestImage.Binaries([.. programs.Select(name => $"{home}/bin/{name}")]);
        var postgres = int.Parse(Path.GetFileName(home));
        registry.Add($"library/postgres:{postgres}", TestImage.Of([], [.. shell, binaries, files]));

        var redis = RedisVersion();
        var server = TestImage.Binaries("redis-server", "redis-cli", "redis-check-rdb", "redis-check-aof");
        registry.Add($"library/redis:{redis}", TestImage.Of([], [.. shell, server]));
        return (postgres, redis);
    }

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

    private static byte[] Tree(params string[] paths) => TestImage.Layer(
    [
        .. paths.SelectMany(
                path => File.Exists(path) ? [path] : Directory.GetFiles(path, "*", SearchOption.AllDirectories))
            .Where(file => !file.Contains("/man/"))
            .Select(file => new PaxTarEntry(TarEntryType.RegularFile, file)
            {
                DataStream = new MemoryStream(File.ReadAllBytes(file)),
                Mode = (UnixFileMode)0b111_101_101,
            }),
    ]);
}
