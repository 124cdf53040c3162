using System.Text.Json.Nodes;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Tenants;

/// <summary>The images that <c>manifests/tenants</c> names, from the output of <c>images/build-layers</c>.</summary>
internal static class TenantImages
{
    private const string StartWorker = "buildbot-worker create-worker --no-logrotate . "
        + "$BUILDMASTER:$BUILDMASTER_PORT $WORKERNAME $WORKERPASS; exec twistd3 --nodaemon --python buildbot.tac";

    // Hadoop 2 is older than Java's modules.
    private static readonly string[] HadoopInternals =
    [
        "java.base/java.lang", "java.base/sun.nio.ch", "java.base/sun.net.util", "java.base/sun.net.dns",
        "java.security.jgss/sun.security.krb5",
    ];

    /// <summary>Adds the images. Skips the test if their layers are missing.</summary>
    public static void AddTo(FakeRegistry registry)
    {
        var directory = Environment.GetEnvironmentVariable("TENANT_LAYERS");
        Assert.SkipWhen(directory is null, "TENANT_LAYERS is not set; run .ci/long tenants");
        var shell = Read("base");
        var jvm = Read("jvm");
        Add("spark", [shell, jvm], ["/opt/spark/spark-entrypoint"], "SPARK_HOME=/opt/spark");
        Add("flink", [shell, jvm], []);
        Add("zookeeper", [shell, jvm], [], "CLASSPATH=/opt/zookeeper/*");
        Add("buildbot", [shell], ["sh", "-ec", StartWorker]);
        var opens = string.Join(' ', HadoopInternals.Select(package => $"--add-opens={package}=ALL-UNNAMED"));
        Add("hadoop", [shell, jvm], [], "CLASSPATH=/etc/hadoop:/opt/hadoop:/opt/hadoop/*", $"JDK_JAVA_OPTIONS={opens}");
        var debian = TestImage.Of(new() { ["Env"] = new JsonArray("PATH=/bin:/usr/bin:/usr/sbin") }, [Read("debian")]);
        registry.Add("library/mariadb:local", debian);
        registry.Add("library/memcached:local", debian);

        byte[] Read(string layer) => File.ReadAllBytes(Path.Combine(directory, $"{layer}.tar"));

        void Add(string name, byte[][] lowerLayers, JsonNode[] entrypoint, params JsonNode[] variables)
        {
            JsonObject config = new()
            {
                ["Entrypoint"] = new JsonArray(entrypoint),
                ["WorkingDir"] = "/tmp",
                ["Env"] = new JsonArray(
                [
                    $"PATH=/bin:/usr/bin:/opt/jvm/bin:/opt/{name}/bin",
                    // The JVMs exit before the optimizing compiler pays off.
                    "JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
                    .. variables,
                ]),
            };
            registry.Add($"library/{name}:local", TestImage.Of(config, [.. lowerLayers, Read(name)]));
        }
    }
}
