using System.Formats.Tar;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>Deploys the project in <c>jvm</c>, with Debian's build tools and its Maven repository.</summary>
public sealed class JvmTests(ITestOutputHelper output) : IAsyncDisposable
{
    private static readonly string[] MavenPackages =
    [
        "maven", "libsurefire-java", "libmaven-clean-plugin-java", "libmaven-compiler-plugin-java",
        "libmaven-dependency-plugin-java", "libmaven-install-plugin-java", "libmaven-jar-plugin-java",
        "libmaven-resources-plugin-java",
    ];

    private readonly AppCluster _app = new(output);

    // A deploy runs the framework's whole build.
    static JvmTests() => TestTimeout.RaiseTo(TimeSpan.FromMinutes(10));

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    [SlowFact]
    public async Task A_Maven_project_is_served_and_stores_a_row_through_JDBC()
    {
        await StartAsync("maven:3-eclipse-temurin-17", MavenPackages);
        Assert.Contains("jvm-web starts ./target/shop-1.0.jar", await _app.DeployAsync());
        await AddAsync("zoë", expected: "zoë", heapMiB: 300);
        Assert.Contains("jdbc:postgresql://shop-postgres",
            await _app.RunAsync(0, "app", "run", "-a", "shop", "--", "printenv", "SPRING_DATASOURCE_URL"));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "apps")]
    public async Task Maven_downloads_once_and_a_Procfile_gets_the_variables_and_its_own_heap()
    {
        await StartAsync("maven:3-eclipse-temurin-17", MavenPackages);
        Assert.Contains("Downloaded from debian", await _app.DeployAsync());
        await AddAsync("ada", expected: "ada", heapMiB: 300);

        _app.Write("Procfile", """
            release: echo "migrating as $JDBC_DATABASE_USERNAME"
            web: java -Dserver.port=$PORT -Xmx400m $JAVA_OPTS -jar target/*.jar
            """);
        var second = await _app.DeployAsync();
        Assert.DoesNotContain("Downloaded from", second);
        Assert.Contains("migrating as app", second);
        await AddAsync("grace", expected: "ada,grace", heapMiB: 400);
        await _app.RunAsync(0, "app", "rollback", "-a", "shop");
        await AddAsync("joan", expected: "ada,grace,joan", heapMiB: 300);
        Assert.Contains("MaxRAMPercentage=65",
            await _app.ShellAsync("cd shop; \"$CLI\" job run --cpus 10m --memory 1Gi -- printenv JAVA_TOOL_OPTIONS"));
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "apps")]
    public async Task A_Gradle_project_is_served_within_its_memory_and_stores_a_row_through_JDBC()
    {
        await StartAsync("gradle:jdk17", ["gradle", "bash"]);
        File.Delete(_app.Scratch["shop/pom.xml"]);
        _app.Write("system.properties", "java.runtime.version=17");
        File.AppendAllText(_app.Scratch["shop/Appfile.yaml"], "processes: {web: {memory: 1Gi}}");
        Assert.Contains("jvm-web starts ./build/install/app/bin/app", await _app.DeployAsync());
        await AddAsync("ada", expected: "ada", heapMiB: 666);
    }

    private async Task StartAsync(string name, string[] packages)
    {
        var image = new DebianImage(["openjdk-17-jdk-headless", "libpostgresql-jdbc-java", "debianutils", .. packages])
        {
            // The JVMs exit before the optimizing compiler pays off.
            Variables = ["JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"],
        };
        var jdk = Directory.Exists("/usr/lib/jvm") ? Directory.GetDirectories("/usr/lib/jvm", "java-17-openjdk-*") : [];
        Assert.SkipWhen(jdk.Length == 0, "openjdk-17-jdk-headless is not installed");

        // Debian's alternatives belong to no package.
        string[] programs =
            [$"{jdk[0]}/bin/java", $"{jdk[0]}/bin/jar", "/usr/share/maven/bin/mvn", "/usr/bin/which.debianutils"];
        var links = programs.Select(path =>
            TestImage.Link(TarEntryType.SymbolicLink, $"usr/bin/{Path.GetFileNameWithoutExtension(path)}", path));

        // Maven 3.8 adds this version to each plug-in that names none.
        const string Utils = "usr/share/maven-repo/org/codehaus/plexus/plexus-utils/1.1/plexus-utils-1.1.jar";
        var utils = TestImage.Link(TarEntryType.SymbolicLink, Utils, "../2.x/plexus-utils-2.x.jar");
        _app.Registry.Add($"library/{name}", await image.BuildAsync(_app.Scratch, TestImage.Layer([.. links, utils])));
        var (version, postgres) = DatabaseImages.BuildPostgres();
        _app.Registry.Add($"library/postgres:{version}", postgres);
        await _app.StartAsync();
        await _app.ShellAsync($"cp -r '{Repository.Root}/tests/ControlPlane.Conformance/Deploy/jvm' shop");
        _app.Write("Appfile.yaml", $"databases:\n  postgres: {{version: {version}}}\n");
    }

    private async Task AddAsync(string name, string expected, int heapMiB)
    {
        var page = await _app.FetchAsync($"/add/{name}");
        Assert.StartsWith($"{expected} ", page);

        // The JVM does not count one survivor space.
        Assert.InRange(int.Parse(page.Split(' ')[1]), heapMiB * 95 / 100, heapMiB);
    }
}
