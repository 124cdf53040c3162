using System.Formats.Tar;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Agent;
using ControlPlane.Agent.Images;
using ControlPlane.Agent.Images.Registries;
using ControlPlane.Agent.Linux;
using ControlPlane.Harness.Images;
using ControlPlane.Images;
using ControlPlane.Images.Registries;
using static ControlPlane.Harness.Images.TestImage;

namespace ControlPlane.Tests.Agent.Images;

/// <summary>Pulls from an in-memory registry to layers on disk.</summary>
public sealed class ImagePullerTests : IDisposable
{
    private static readonly ImageReference Name = ImageReference.Parse("registry.example/team/web:1");

    private static readonly byte[] Base = Layer(DirectoryEntry("tmp", 0x3ff), Text("etc/os", "base"));

    private readonly string _data = Directory.CreateTempSubdirectory("images-").FullName;
    private readonly FakeRegistry _registry = new();
    private readonly ImageStore _store;
    private readonly ImagePuller _puller;

    public ImagePullerTests()
    {
        _store = new(_data, TimeProvider.System);
        _puller = new(_store,
            new RegistryClient(new HttpMessageInvoker(_registry), RegistryAddresses.Default, TimeProvider.System));
    }

    public void Dispose()
    {
        RecursiveDelete.Delete(_data);
        _registry.Dispose();
    }

    [Theory]
    [InlineData("plain")]
    [InlineData("gzip")]
    [InlineData("zstd")]
    public async Task An_image_of_an_index_is_pulled_whatever_its_layers_are_packed_with(string packing)
    {
        var image = Of([], [Base, Layer(Text("tmp/own", "top"))], packing switch
        {
            "gzip" => Gzip,
            "zstd" => Zstd,
            _ => null,
        });
        _registry.Add("team/web:other", image);
        var listed = Descriptor(image.Manifest);
        listed["platform"] = new JsonObject { ["os"] = "linux", ["architecture"] = ImageManifest.Architecture };
        var index = ScriptedRegistry.IndexOf(listed);
        _registry.Add("team/web/manifests/1", index);
        var stored = await _puller.PullAsync(Name, null, default);
        Assert.Equal($"registry.example/team/web@{ContentDigest.Of(index)}", stored.Id);
        Assert.Equal("top", File.ReadAllText(Path.Combine(_store.Layers, stored.Layers[1], "tmp", "own")));

        // The upper layer has no entry for /tmp, so it must stay world-writable.
        Assert.Equal((UnixFileMode)0x3ff, File.GetUnixFileMode(Path.Combine(_store.Layers, stored.Layers[1], "tmp")));
        Assert.Empty(Directory.EnumerateFileSystemEntries(_store.Incoming));
    }

    [Fact]
    public async Task Stored_layers_are_not_fetched_again_and_are_removed_with_their_last_image()
    {
        _registry.Add("team/web:1", Of([], [Base], Gzip));
        _registry.Add("team/api:1", Of([], [Base, Layer(Text("api", ""))], Gzip));
        var web = await _puller.PullAsync(Name, null, default);
        var api = await _puller.PullAsync(ImageReference.Parse("registry.example/team/api:1"), null, default);
        var blob = $"/blobs/{ContentDigest.Of(Gzip(Base))}";
        Assert.Single(_registry.Requests, request => request.EndsWith(blob, StringComparison.Ordinal));

        var note = Path.Combine(_data, "note");
        Assert.True(_store.TryUse(web, note));
        Assert.Equal([api.Name], _store.Prune([note]));
        Assert.Equal([web.Layers[0]], Directory.EnumerateDirectories(_store.Layers).Select(Path.GetFileName));
        Assert.False(_store.TryUse(api, note));
        Assert.Equal([web.Name], _store.Prune([]));
        Assert.Empty(Directory.EnumerateDirectories(_store.Layers));
    }

    [Fact]
    public async Task A_download_resumes_after_a_broken_connection()
    {
        _registry.Add("team/web:1", Of([], [Layer(Text("a", new string('x', 20_000)))]));
        _registry.BreaksAfter = 9_000;
        var stored = await _puller.PullAsync(Name, null, default);
        Assert.Equal(20_000, new FileInfo(Path.Combine(_store.Layers, stored.Layers[0], "a")).Length);
    }

    [Fact]
    public async Task Damaged_content_is_rejected_and_leaves_nothing()
    {
        var image = Of([], [Base]);
        _registry.Add("team/web:1", image);
        var damaged = (byte[])image.Layers[0].Clone();
        damaged[600] ^= 1;
        _registry.Add($"team/web/blobs/{ContentDigest.Of(image.Layers[0])}", damaged);
        var rejected = await Assert.ThrowsAsync<RegistryException>(() => _puller.PullAsync(Name, null, default));
        Assert.Contains("is corrupt: got", rejected.Message);
        Assert.Empty(_store.All());
        Assert.Empty(Directory.EnumerateFileSystemEntries(_store.Incoming));

        // The registry is consistent, but the layer does not match the image configuration.
        var lying = Of([], [Base]);
        var config = JsonNode.Parse(lying.Config)!;
        config["rootfs"]!["diff_ids"]![0] = ContentDigest.Of("other"u8).ToString();
        var forged = Encoding.UTF8.GetBytes(config.ToJsonString());
        var manifest = JsonNode.Parse(lying.Manifest)!;
        manifest["config"] = Descriptor(forged);
        _registry.Add($"team/web/blobs/{ContentDigest.Of(forged)}", forged);
        _registry.Add($"team/web/blobs/{ContentDigest.Of(lying.Layers[0])}", lying.Layers[0]);
        _registry.Add("team/web/manifests/1", Encoding.UTF8.GetBytes(manifest.ToJsonString()));
        var wrong = await Assert.ThrowsAsync<InvalidDataException>(() => _puller.PullAsync(Name, null, default));
        Assert.Contains("is corrupt: its content has digest", wrong.Message);
        Assert.Empty(_store.All());
    }

    [Fact]
    public async Task A_token_is_obtained_with_the_credentials_of_a_pull_secret()
    {
        _registry.Add("team/web:1", Of([], [Base]));
        _registry.RequiresToken = true;
        var anonymous = await Assert.ThrowsAsync<RegistryException>(() => _puller.PullAsync(Name, null, default));
        Assert.Contains("add a Secret to imagePullSecrets", anonymous.Message);
        var wrong = await Assert.ThrowsAsync<RegistryException>(
            () => _puller.PullAsync(Name, new("user", "guess"), default));
        Assert.Contains("rejects user user", wrong.Message);

        _registry.Requests.Clear();
        await _puller.PullAsync(Name, new("user", "secret"), default);
        Assert.Single(_registry.Requests, request => request.StartsWith("/token ", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_missing_tag_is_named()
    {
        var rejected = await Assert.ThrowsAsync<RegistryException>(() => _puller.PullAsync(Name, null, default));
        Assert.Equal("registry.example/team/web:1: 404 manifest unknown: not found", rejected.Message);
    }

    [Fact]
    public async Task Saved_archives_and_layouts_are_loaded()
    {
        var image = Of(new() { ["Cmd"] = new JsonArray("x") }, [Base]);
        var localImages = new LocalImages(_data, TimeProvider.System);
        var saved = Path.Combine(_data, "saved.tar");
        File.WriteAllBytes(saved, Layer(
            new PaxTarEntry(TarEntryType.RegularFile, "abc/layer.tar") { DataStream = new MemoryStream(Base) },
            Link(TarEntryType.SymbolicLink, "def/layer.tar", "../abc/layer.tar"),
            new PaxTarEntry(TarEntryType.RegularFile, "c.json") { DataStream = new MemoryStream(image.Config) },
            Text("manifest.json",
                """[{"Config":"c.json","RepoTags":["web:1","web:2"],"Layers":["def/layer.tar"]}]""")));
        var loaded = await localImages.LoadAsync(saved, null, default);
        Assert.Equal(["docker.io/library/web:1", "docker.io/library/web:2"], loaded.Select(one => one.Name));

        var layout = Path.Combine(_data, "layout");
        Directory.CreateDirectory(Path.Combine(layout, "blobs", "sha256"));
        foreach (var blob in image.Layers.Append(image.Config).Append(image.Manifest))
        {
            File.WriteAllBytes(Path.Combine(layout, "blobs", "sha256", ContentDigest.Of(blob).Hex), blob);
        }

        File.WriteAllText(Path.Combine(layout, "index.json"),
            new JsonObject { ["manifests"] = new JsonArray(Descriptor(image.Manifest)) }.ToJsonString());
        Assert.Contains("--name", (await Assert.ThrowsAsync<InvalidDataException>(
            () => localImages.LoadAsync(layout, null, default))).Message);
        Assert.Equal(image.Digest, (await localImages.LoadAsync(layout, Name, default)).Single().Digest);
        Assert.Equal(3, localImages.Prune().Count);
        Assert.Empty(localImages.List());
    }

    [Theory]
    [InlineData("docker.io", "https://registry-1.docker.io/v2/")]
    [InlineData("registry.example", "https://registry.example/v2/")]
    [InlineData("localhost:5000", "http://localhost:5000/v2/")]
    [InlineData("127.0.0.1:5000", "http://127.0.0.1:5000/v2/")]
    [InlineData("a.example", "http://near:81/v2/")]
    [InlineData("b.example", "http://near/api/docker/v2/ https://b.example/v2/")]
    public void A_registry_is_reached_at_its_own_name_unless_configured_otherwise(string registry, string urls) =>
        Assert.Equal(urls, string.Join(' ', RegistryAddresses
            .Parse("a.example=http://near:81,b.example=http://near/api/docker,b.example=upstream")
            .Of(registry).Select(endpoint => endpoint.ApiRoot)));
}
