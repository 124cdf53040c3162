using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Harness.Images;
using ControlPlane.Images;
using ControlPlane.Images.Registries;
using static ControlPlane.Harness.Images.TestImage;

namespace ControlPlane.Tests.Agent.Images;

/// <summary>Tests rate limits, credentials, mirrors and indexes as real registries implement them.</summary>
public sealed class RegistryProtocolTests
{
    private static readonly TestImage Image = Of([], [Layer(Text("a", "1"))]);

    [Fact]
    public async Task Ten_pods_of_one_tag_cost_two_GETs_of_manifests_and_a_moved_tag_is_noticed()
    {
        await using var registry = await ScriptedRegistry.StartAsync();
        await using var rig = new PullRig();
        var index = registry.Push("web", Image);
        var name = $"{registry.Authority}/web:1";
        await Task.WhenAll(Enumerable.Range(0, 5).Select(pod => rig.PullAsync(PullRig.PodOf(name, $"early{pod}"))));
        for (var pod = 0; pod < 5; pod++)
        {
            Assert.Equal($"{registry.Authority}/web@{index}", (await rig.PullAsync(PullRig.PodOf(name, $"{pod}")))?.Id);
        }

        Assert.Equal((2, 2), (registry.Count("GET", "/manifests/"), registry.Count("GET", "/blobs/")));
        Assert.NotNull(rig.Store.Find(ImageReference.Parse($"{registry.Authority}/web@{index}")));
        var moved = registry.Push("web", Of([], [Layer(Text("a", "2"))]));
        Assert.Equal(moved, (await rig.PullAsync(PullRig.PodOf(name)))?.Digest);
    }

    [Fact]
    public async Task A_layer_that_two_images_need_at_once_is_downloaded_once()
    {
        await using var registry = await ScriptedRegistry.StartAsync();
        await using var rig = new PullRig();
        string[] names = ["web", "api"];
        foreach (var name in names) registry.Push(name, Of([], [Image.Layers[0], Layer(Text(name, ""))]));

        // The shared layer is held back until both pulls are downloading their own.
        using var ownLayers = new SemaphoreSlim(0);
        registry.Intercept = async (context, content) =>
        {
            if (content.SequenceEqual(Image.Layers[0]))
            {
                foreach (var _ in names) await ownLayers.WaitAsync(context.RequestAborted);
            }
            else if (content.Length > 1024)
            {
                ownLayers.Release();
            }

            return false;
        };
        Assert.All(await Task.WhenAll(names.Select(
            name => rig.PullAsync(PullRig.PodOf($"{registry.Authority}/{name}:1", name)))), Assert.NotNull);
        Assert.Equal(1, registry.Count("GET", ContentDigest.Of(Image.Layers[0]).Hex));
    }

    [Theory]
    [InlineData(".dockerconfigjson", """{"auths":{"HOST":{"username":"user","password":"s3"}}}""")]
    [InlineData(".dockerconfigjson", """{"auths":{"http://HOST/v2/":{"auth":"dXNlcjpzMw"}}}""")]
    [InlineData(".dockerconfigjson", """{"auths":{"HOST":{"auth":"MDAwMDo=","identitytoken":"s3"}}}""")]
    [InlineData(".dockerconfigjson", """{"auths":{"HOST":{"registrytoken":"good"}}}""")]
    [InlineData(".dockercfg", """{"HOST":{"username":"user","password":"s3","email":null}}""")]
    public async Task Every_pull_secret_is_tried_until_one_is_accepted(string key, string value)
    {
        await using var registry = await ScriptedRegistry.StartAsync();
        await using var rig = new PullRig();
        registry.Push("web", Image);
        registry.Secret = "s3";
        rig.Secrets["broken"] = (".dockerconfigjson", "{");
        rig.Secrets["old"] = (".dockercfg", $$$"""{"{{{registry.Authority}}}":{"username":"user","password":"old"}}""");
        rig.Secrets["new"] = (key, value.Replace("HOST", registry.Authority, StringComparison.Ordinal));
        var name = $"{registry.Authority}/web:1";

        Assert.Null(await rig.PullAsync(PullRig.PodOf(name, "u1", "old")));
        Assert.Contains(rig.Events, reported => reported.Contains("rejects user user", StringComparison.Ordinal));
        Assert.NotNull(await rig.PullAsync(PullRig.PodOf(name, "u2", "absent", "broken", "old", "new")));
        Assert.Contains(rig.Events, reported => reported.Contains("(absent, broken: ", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("nginx", "https://index.docker.io/v1/")]
    [InlineData("a.example.io/team/web", "a.example.io/team a.example.io *.example.io")]
    [InlineData("a.example.io/other", "a.example.io *.example.io")]
    [InlineData("a.example.io:5000/team/web", "a.example.io:5000")]
    [InlineData("b.a.example.io/web", "*.*.example.io")]
    [InlineData("example.io/web", "")]
    public void Credentials_match_by_glob_port_and_path_and_the_most_specific_is_first(string image, string expected)
    {
        string[] keys =
        [
            "*.example.io", "a.example.io", "a.example.io/team", "a.example.io:5000", "*.*.example.io",
            "https://index.docker.io/v1/",
        ];
        var entries = new JsonObject(keys.Select(
            key => KeyValuePair.Create(key, (JsonNode?)new JsonObject { ["username"] = key })));
        var keyring = new DockerKeyring();
        keyring.Add(new Dictionary<string, byte[]> { [".dockercfg"] = Encoding.UTF8.GetBytes(entries.ToJsonString()) });
        Assert.Equal(expected, string.Join(' ', keyring.Lookup(ImageReference.Parse(image)).Select(one => one.User)));
    }

    [Fact]
    public async Task A_mirror_keeps_its_path_gets_the_ns_parameter_and_falls_back_to_the_next_endpoint()
    {
        await using var mirror = await ScriptedRegistry.StartAsync();
        await using var upstream = await ScriptedRegistry.StartAsync();
        var host = upstream.Authority;
        await using var rig = new PullRig($"{host}=http://{mirror.Authority}/v2/cache,{host}=upstream");
        mirror.Push("cache/web", Image);
        upstream.Push("api", Image);

        Assert.NotNull(await rig.PullAsync(PullRig.PodOf($"{host}/web:1")));
        Assert.Contains($"GET /v2/cache/web/manifests/1?ns={Uri.EscapeDataString(host)}", mirror.Requests);
        Assert.Empty(upstream.Requests);
        Assert.NotNull(await rig.PullAsync(PullRig.PodOf($"{host}/api:1")));
        Assert.Contains("GET /v2/api/manifests/1", upstream.Requests);
    }

    [Fact]
    public async Task Nested_indexes_and_foreign_layers_are_followed_and_other_hosts_get_no_credentials()
    {
        await using var registry = await ScriptedRegistry.StartAsync();
        await using var storage = await ScriptedRegistry.StartAsync();
        await using var rig = new PullRig();
        var authorizations = new List<string>();
        storage.Intercept = async (context, _) =>
        {
            authorizations.Add(context.Request.Headers.Authorization.ToString());
            await context.Response.Body.WriteAsync(context.Request.Path == "/layer" ? Image.Layers[0] : Image.Config);
            return true;
        };
        registry.Intercept = (context, _) =>
        {
            var isConfig = context.Request.Path.Value!.Contains(ContentDigest.Of(Image.Config).Hex);
            if (isConfig) context.Response.Redirect($"http://{storage.Authority}/config");
            return Task.FromResult(isConfig);
        };
        var manifest = JsonNode.Parse(Image.Manifest)!;
        manifest["layers"]![0]!["urls"] = new JsonArray($"http://{storage.Authority}/layer");
        var entry = registry.PushManifest("web", Encoding.UTF8.GetBytes(manifest.ToJsonString()));
        var inner = registry.PushManifest("web", ScriptedRegistry.IndexOf(entry));
        var outer = registry.PushManifest("web", ScriptedRegistry.IndexOf(inner));

        Assert.Equal((string?)outer["digest"],
            (await rig.PullAsync(PullRig.PodOf($"{registry.Authority}/web:1")))?.Digest);
        Assert.Equal(["", ""], authorizations);
    }

    [Theory]
    [InlineData("v4 - v2", "v4", "-")]
    [InlineData("v4 v3 v2", "v3", "v2")]
    [InlineData("v4", "v3", null)]
    public void The_lowest_variant_that_the_processor_supports_is_chosen(string listed, string host, string? chosen)
    {
        var index = new ImageManifest
        {
            Manifests = [.. listed.Split(' ').Select(variant =>
                new ContentDescriptor(variant, Platform: new("linux", "amd64", variant == "-" ? null : variant)))],
        };
        Assert.Equal(chosen, index.CandidatesFor(new("linux", "amd64", host)).FirstOrDefault()?.Digest);
    }
}
