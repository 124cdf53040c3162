using System.Formats.Tar;
using System.Text.RegularExpressions;
using ControlPlane.Agent;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Harness.Images;

namespace ControlPlane.Tests.Agent.Runtimes;

[Collection(ImageSupport.OneAtATime)]
public sealed class BuiltInDebianProgramTests() : DebianProgramTests(AgentRuntime.Images);

[Collection(ImageSupport.OneAtATime)]
public sealed class ContainerdDebianProgramTests() : DebianProgramTests(AgentRuntime.Oci);

/// <summary>Runs this host's Debian packages as containers, as a non-root user with a read-only root.</summary>
[Trait("Speed", "Slow")]
[Trait("Suite", "Long")]
[Trait("Part", "runtimes")]
public abstract class DebianProgramTests(AgentRuntime runtime) : RuntimeTests(runtime)
{
    private const string Hardened = "securityContext: {runAsUser: 101, runAsNonRoot: true, "
        + "readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}";

    [Fact(Explicit = true)]
    public async Task Nginx_listens_on_port_80_and_serves_a_changed_ConfigMap_without_a_restart()
    {
        Assert.SkipWhen(TestImage.FindBinary("nginx") is null, "nginx is not installed");
        Node.AddImage("nginx", RuntimeNode.Busybox([], TestImage.Binaries("nginx")));
        Node.Create(ConfigMap.Resource, "site", """
            data:
              index.html: first page
              nginx.conf: |
                daemon off; pid /var/lib/nginx/pid; error_log stderr; events {}
                http { access_log /dev/stdout; server { listen 80; root /site; } }
            """);
        Node.Start("p", $$$"""
            containers:
            - name: nginx
              image: nginx
              command: [nginx, -e, stderr, -c, /site/nginx.conf]
              {{{Hardened}}}
              volumeMounts: [{name: site, mountPath: /site}, {name: state, mountPath: /var/lib/nginx}]
            - script: while :; do wget -qO- 127.0.0.1; echo; sleep 0.2; done
            volumes: [{name: site, configMap: {name: site}}, {name: state, emptyDir: {}}]
            """);
        await Node.UntilLogAsync("p", "first page");

        // The pod's restartPolicy is Never, so this is the same nginx process.
        Node.Patch(ConfigMap.Resource, "site", "data: {index.html: second page}");
        await Node.UntilLogAsync("p", "second page");
    }

    [Fact(Explicit = true)]
    public async Task Redis_saves_into_the_volume_of_its_image()
    {
        Assert.SkipWhen(TestImage.FindBinary("redis-server") is null, "redis-server is not installed");
        Node.AddImage("redis", RuntimeNode.Busybox(RuntimeNode.Parse("{WorkingDir: /data, Volumes: {/data: {}}}"),
            TestImage.Binaries("redis-server", "redis-cli"), TestImage.Layer(DataDirectory())));
        Assert.Equal("OK OK v dump.rdb\n", await Node.RunAsync("p", $$$"""
            containers:
            - image: redis
              script: |
                redis-server > /dev/null &
                until redis-cli ping > /dev/null 2>&1; do sleep 0.1; done
                echo $(redis-cli save) $(redis-cli set k v) $(redis-cli get k) $(ls /data)
              {{{Hardened}}}
            """));
    }

    [Fact(Explicit = true)]
    public async Task PostgreSQL_initializes_a_database_and_serves_another_container()
    {
        var home = Newest("/usr/lib/postgresql", "*");
        Assert.SkipUnless(File.Exists($"{home}/bin/initdb"), "postgresql is not installed");
        Node.AddImage("postgres", RuntimeNode.Busybox(RuntimeNode.Parse("Volumes: {/data: {}}"),
            TestImage.Binaries($"{home}/bin/postgres", $"{home}/bin/initdb", $"{home}/bin/psql"),
            Tree($"{home}/lib/plpgsql.so", $"{home}/lib/dict_snowball.so", home.Replace("/lib/", "/share/"),
                "/usr/share/zoneinfo/UTC"),
            TestImage.Layer(DataDirectory(), TestImage.Link(TarEntryType.SymbolicLink, "bin/sh", "/sbin/sh"))));
        Node.Start("p", $$$"""
            containers:
            - name: server
              image: postgres
              script: {{{home}}}/bin/initdb -N /data/db && exec {{{home}}}/bin/postgres -D /data/db -k /data
              {{{Hardened}}}
            - image: postgres
              script: until {{{home}}}/bin/psql -h 127.0.0.1 -Atc "select 'sum', 40 + 2" postgres; do sleep 0.2; done
              {{{Hardened}}}
            """);
        await Node.UntilLogAsync("p", "ready to accept connections", container: "server");
        await Node.UntilLogAsync("p", "sum|42");
    }

    [Fact(Explicit = true)]
    public async Task Java_sizes_its_heap_and_its_threads_by_the_limits_of_the_container()
    {
        var home = Newest("/usr/lib/jvm", "java-??-openjdk-*");
        Assert.SkipUnless(File.Exists($"{home}/bin/java"), "default-jre-headless is not installed");
        Node.AddImage("java", RuntimeNode.Busybox([],
            TestImage.Binaries($"{home}/bin/java", $"{home}/lib/server/libjvm.so"),
            Tree([$"{home}/lib/modules", $"{home}/lib/jvm.cfg", .. Directory.GetFiles($"{home}/lib", "*.so")])));
        var log = await Node.RunAsync("p", $$$"""
            containers:
            - image: java
              command: [{{{home}}}/bin/java, -XX:+PrintFlagsFinal, -XshowSettings:system, -version]
              resources: {limits: {memory: 512Mi, cpu: 1}}
              {{{Hardened}}}
            """);
        Assert.Equal($"{128 << 20}", Regex.Match(log, @" MaxHeapSize += (\d+)").Groups[1].Value);
        Assert.Contains("Effective CPU Count: 1\n", log);
    }

    private static string Newest(string directory, string pattern) =>
        (Directory.Exists(directory) ? Directory.GetDirectories(directory, pattern).Max() : null) ?? directory;

    private static TarEntry DataDirectory()
    {
        var data = TestImage.DirectoryEntry("data");
        data.Uid = 101;
        data.Gid = 102;
        return data;
    }

    /// <summary>Builds a layer from files and directories on this host.</summary>
    private static byte[] Tree(params string[] paths) => TestImage.Layer(
    [
        .. paths.SelectMany(
                path => File.Exists(path) ? [path] : Directory.GetFiles(path, "*", SearchOption.AllDirectories))
            .Select(file => new PaxTarEntry(TarEntryType.RegularFile, file)
            {
                DataStream = new MemoryStream(File.ReadAllBytes(file)),
                Mode = (UnixFileMode)0x1ed,
            }),
    ]);
}
