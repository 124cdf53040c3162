using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>Serves npm packages from the test's registry, so that a build needs no internet.</summary>
internal sealed class NpmRegistry(AppCluster app)
{
    /// <summary>Where <c>npm ci</c> has installed this project's packages.</summary>
    public static readonly string Modules =
        Path.Combine(Repository.Root, "tests/ControlPlane.Conformance/node_modules");

    private readonly Dictionary<string, JsonObject> _documents = [];
    private readonly HashSet<string> _published = [];

    public string Url => $"http://{app.RegistryAddress}/v2/npm/";

    /// <summary>Publishes installed packages and their dependencies.</summary>
    public async Task PublishInstalledAsync(params string[] names)
    {
        foreach (var name in names)
        {
            Assert.SkipUnless(Directory.Exists(Path.Combine(Modules, name)), $"{name} is missing; run npm ci");
            await PublishTreeAsync(Path.Combine(Modules, name));
        }
    }

    /// <summary>Publishes a package with a <c>package.json</c> and an <c>index.js</c>.</summary>
    public void Publish(string manifest, string code) => Add(JsonNode.Parse(manifest)!, TestImage.Gzip(
        TestImage.Layer(TestImage.Text("package/package.json", manifest), TestImage.Text("package/index.js", code))));

    /// <summary>Publishes the archives of a lock file from npm's cache, and makes the file refer to them.</summary>
    public void PublishLocked(string lockFile, string cache)
    {
        var document = JsonNode.Parse(File.ReadAllText(lockFile))!;
        foreach (var (_, package) in document.Object("packages")!)
        {
            if (package.Text("integrity").Split('-') is not [var algorithm, var digest]) continue;
            var hex = Convert.ToHexStringLower(Convert.FromBase64String(digest));
            package!["resolved"] = $"{Url}{hex}.tgz";

            // The packages for other platforms are not cached.
            var archive = Path.Combine(cache, "_cacache/content-v2", algorithm, hex[..2], hex[2..4], hex[4..]);
            if (File.Exists(archive)) app.Registry.Add($"npm/{hex}.tgz", File.ReadAllBytes(archive));
        }

        File.WriteAllText(lockFile, document.ToJsonString());
    }

    private async Task PublishTreeAsync(string directory)
    {
        if (!_published.Add(directory)) return;
        var manifest = JsonNode.Parse(File.ReadAllText(Path.Combine(directory, "package.json")))!;
        var archive = app.Scratch["package.tgz"];
        var packed = await BinaryProcess.RunAsync("tar", directory, null,
            ["czf", archive, "--exclude=./node_modules", "--transform=s,^\\.,package,", "."]);
        Assert.True(packed.ExitCode == 0, $"{packed}");
        Add(manifest, File.ReadAllBytes(archive));
        foreach (var (name, _) in manifest.Object("dependencies") ?? [])
        {
            var parent = directory;
            string Candidate() => Path.Combine(parent, "node_modules", name);
            while (!Directory.Exists(Candidate())) parent = Path.GetDirectoryName(parent)!;
            await PublishTreeAsync(Candidate());
        }
    }

    private void Add(JsonNode manifest, byte[] archive)
    {
        var name = manifest.Text("name");
        var version = manifest.Text("version");
        var file = $"{name}/-/{name.Split('/')[^1]}-{version}.tgz";
        manifest["dist"] = new JsonObject
        {
            ["tarball"] = Url + file,
            ["integrity"] = $"sha512-{Convert.ToBase64String(SHA512.HashData(archive))}",
        };
        _documents.TryAdd(name, new() { ["name"] = name });
        var document = _documents[name];
        document.ObjectOrNew("versions")[version] = manifest;
        document.ObjectOrNew("dist-tags")["latest"] = version;

        // Yarn quarantines versions that are new, or of unknown age.
        document.ObjectOrNew("time")[version] = "2020-01-01T00:00:00.000Z";
        app.Registry.Add($"npm/{file}", archive);

        // Clients encode the slash of a scope in either case.
        foreach (var slash in (string[])["/", "%2f", "%2F"])
        {
            app.Registry.Add($"npm/{name.Replace("/", slash)}", Encoding.UTF8.GetBytes(document.ToJsonString()));
        }
    }
}
