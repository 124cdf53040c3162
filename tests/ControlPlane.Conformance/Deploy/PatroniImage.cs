using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>Images of Debian 13's PostgreSQL 17, from the layers that <c>.ci/patroni-image</c> builds.</summary>
internal static class PatroniImage
{
    /// <summary>Adds <c>patroni:17</c>.</summary>
    public static void AddTo(FakeRegistry registry) => registry.Add("library/patroni:17", Build());

    /// <summary>Returns an image that has Patroni, and so Python and psycopg2.</summary>
    public static TestImage Build() =>
        TestImage.Of([], [Read("postgres.tar"), Read("patroni.tar"), DatabaseImages.TasksLayer(17)]);

    /// <summary>Adds <c>postgres:17</c>, which lacks Patroni, and the repository in which its apt finds it.</summary>
    /// <param name="address">The host and port at which pods reach the registry.</param>
    public static void AddWithMirror(FakeRegistry registry, string address)
    {
        foreach (var file in Directory.GetFiles(PathOf("mirror")))
        {
            registry.Add($"debian/{Path.GetFileName(file)}", File.ReadAllBytes(file));
        }

        var sources = TestImage.Text("etc/apt/sources.list", $"deb [trusted=yes] http://{address}/v2/debian /\n");
        registry.Add("library/postgres:17", TestImage.Of([], [Read("postgres.tar"), TestImage.Layer(sources)]));
    }

    private static byte[] Read(string layer) => File.ReadAllBytes(PathOf(layer));

    private static string PathOf(string name)
    {
        var directory = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_PATRONI");
        Assert.SkipUnless(Directory.Exists(directory), "needs CONTROLPLANE_TEST_PATRONI, from .ci/patroni-image");
        return Path.Combine(directory, name);
    }
}
