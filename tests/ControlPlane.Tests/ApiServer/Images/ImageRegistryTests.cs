using System.IO.Compression;
using System.Net.Sockets;
using System.Text;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Images;
using ControlPlane.Harness.Images;
using ControlPlane.Images;
using ControlPlane.Replica;
using ControlPlane.Tests.ApiServer.Authorization;

namespace ControlPlane.Tests.ApiServer.Images;

public sealed class ImageRegistryTests : IAsyncLifetime
{
    private const string Uploads = "default/web/blobs/uploads/";
    private const string Tags = "/apis/controlplane.dev/v1/namespaces/default/imagetags";

    private static readonly TestImage First = ImageOf("first"), Second = ImageOf("second");

    private readonly string _directory = Directory.CreateTempSubdirectory("registry-").FullName;
    private readonly HttpClient _admin = new(), _joe = new(), _node = new();
    private ApiServerHost _host = null!;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    private int FileCount => Directory.GetFiles(_directory, "*", SearchOption.AllDirectories).Length;

    public async ValueTask InitializeAsync()
    {
        var images = new ImageRegistryOptions(_directory)
        {
            QuotaBytes = 150 << 10,
            NamespaceQuotaBytes = 100 << 10,
            FreeMinBytes = 0,
        };
        _host = await ApiServerHost.StartAsync(
            ServerFixture.Options() with { Images = images }, new LocalStore(), Stop);
        await _host.Ready;
        _admin.BaseAddress = _joe.BaseAddress = _node.BaseAddress = new(_host.Addresses[0], "/v2/");
        _admin.DefaultRequestHeaders.Authorization = new("Bearer", ServerFixture.AdminToken);
        _node.DefaultRequestHeaders.Authorization = new("Bearer", ServerFixture.NodeToken);
        _joe.DefaultRequestHeaders.Authorization =
            new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"any:{ServerFixture.NobodyToken}")));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var client in (HttpClient[])[_admin, _joe, _node]) client.Dispose();
        await _host.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task A_namespace_cannot_reach_the_images_of_another_even_by_digest()
    {
        await PushAsync(_admin, "kube-system/web", "1", First);
        await BindJoeAsync("view");
        await SendAsync(403, _joe, "POST", Uploads);
        await BindJoeAsync("edit");
        await PushAsync(_joe, "default/web", "1", Second);

        var layer = ContentDigest.Of(First.Layers[0]);
        await SendAsync(403, _joe, "GET", "kube-system/web/manifests/1");
        await SendAsync(403, _joe, "GET", $"kube-system/web/blobs/{layer}");
        await SendAsync(403, _joe, "GET", "kube-system/web/tags/list");
        await SendAsync(403, _joe, "DELETE", "kube-system/web/manifests/1");
        await SendAsync(202, _joe, "POST", $"{Uploads}?mount={layer}&from=kube-system/web");
        await SendAsync(404, _joe, "GET", $"default/web/blobs/{layer}");
        await SendAsync(400, _joe, "PUT", "default/web/manifests/2", First.Manifest, "MANIFEST_BLOB_UNKNOWN");
        await SendAsync(403, _joe, "GET", $"_peer/uid/{layer}");

        _joe.DefaultRequestHeaders.Authorization = null;
        Assert.Equal("Basic", (await SendAsync(401, _joe, "GET", "")).Headers.WwwAuthenticate.Single().Scheme);
    }

    [Fact]
    public async Task An_agent_pulls_only_from_the_namespaces_of_its_pods_and_never_pushes()
    {
        await PushAsync(_admin, "default/web", "1", First);
        await CreatePodAsync("n2", "default/web:1");
        await SendAsync(403, _node, "GET", "default/web/manifests/1");
        const string Pods = "/api/v1/namespaces/default/pods";
        Assert.Equal(201, await _admin.CodeAsync("POST", Pods, "metadata: {name: other, annotations: "
            + "{image: controlplane.internal/default/x}}, spec: {nodeName: n1, containers: [{name: c, image: i}]}"));
        await SendAsync(403, _node, "GET", "default/web/manifests/1");
        await CreatePodAsync("n1", "default/web:1");
        await SendAsync(200, _node, "GET", "default/web/manifests/1");
        await SendAsync(403, _node, "GET", "kube-system/web/manifests/1");
        await SendAsync(403, _node, "POST", Uploads);
    }

    [Fact]
    public async Task GC_keeps_what_is_tagged_pinned_or_recent()
    {
        await PushAsync(_admin, "default/web", "latest", First);
        await PushAsync(_admin, "default/web", "latest", Second);
        await PushAsync(_admin, "default/web", "latest", ImageOf("third"));
        await CreatePodAsync("n1", $"default/web@{First.Digest}");
        await SendAsync(202, _admin, "POST", Uploads);
        _host.Images!.ExpireUploads(TimeSpan.FromHours(1));
        await _host.Images.CollectAsync(DateTimeOffset.UtcNow, Stop);
        Assert.Equal(10, FileCount);

        await CollectLaterAsync();
        Assert.Equal(6, FileCount);
        await SendAsync(200, _admin, "GET", $"default/web/manifests/{First.Digest}");
        await SendAsync(404, _admin, "GET", $"default/web/manifests/{Second.Digest}");

        await SendAsync(200, _admin, "DELETE", $"{Tags}/web.latest");
        await SendAsync(403, _admin, "DELETE", $"default/web/manifests/{First.Digest}", expected: "pod/n1 refers to");
        await SendAsync(200, _admin, "GET", Tags, expected: "controlplane.dev/in-use");
        var forced = await SendAsync(200, _admin, "DELETE", $"{Tags}?gracePeriodSeconds=0");
        Assert.Contains("can no longer pull it", forced.Headers.NonValidated["Warning"].ToString());
        await CollectLaterAsync();
        Assert.Equal(0, FileCount);
    }

    [Fact]
    public async Task GC_frees_the_recent_blobs_of_a_deleted_namespace()
    {
        const string Namespaces = "/api/v1/namespaces", Team = "metadata: {name: gone}";
        byte[] content = [1, 2, 3];
        Assert.Equal(201, await _admin.CodeAsync("POST", Namespaces, Team));
        foreach (var name in (string[])["default", "gone"])
        {
            var path = $"{name}/web/blobs/uploads/?digest={ContentDigest.Of(content)}";
            await SendAsync(201, _admin, "POST", path, content);
        }

        await SendAsync(200, _admin, "DELETE", $"{Namespaces}/gone");
        Assert.Equal(200, await _admin.CodeAsync("PUT", $"{Namespaces}/gone/finalize", $"{Team}, spec: {{}}"));
        Assert.Equal(2, FileCount);
        await _host.Images!.CollectAsync(DateTimeOffset.UtcNow.AddSeconds(1), Stop);
        Assert.Equal(1, FileCount);
    }

    [Fact]
    public async Task The_deletion_of_the_last_tag_of_an_image_in_use_must_be_forced()
    {
        await PushAsync(_admin, "default/web", "1", First);
        await CreatePodAsync("n1", $"default/web@{First.Digest}");
        await PushAsync(_admin, "default/web", "2", First);
        await SendAsync(200, _admin, "DELETE", $"{Tags}/web.2");
        await SendAsync(403, _admin, "DELETE", $"{Tags}/web.1", expected: "web.1 --force --grace-period=0");
        await SendAsync(403, _admin, "DELETE", "default/web/manifests/1", expected: "pod/n1 refers to");
        await CollectLaterAsync();
        await SendAsync(200, _admin, "GET", $"default/web/manifests/{First.Digest}");
        await SendAsync(200, _admin, "DELETE", $"{Tags}/web.1?gracePeriodSeconds=0");
    }

    [Theory]
    [InlineData("secrets", false)]
    [InlineData("secrets", true)]
    [InlineData("configmaps", true)]
    public async Task GC_keeps_an_image_that_only_a_Secret_or_a_Helm_revision_names(string kind, bool isHelm)
    {
        await PushAsync(_admin, "default/web", First.Digest, First);
        var value = $"image: controlplane.internal/default/web@{First.Digest}";
        if (isHelm)
        {
            var packed = new MemoryStream();
            using (var gzip = new GZipStream(packed, CompressionLevel.Fastest))
            {
                gzip.Write(Encoding.UTF8.GetBytes(value));
            }

            value = Convert.ToBase64String(packed.ToArray());
        }

        var path = $"/api/v1/namespaces/default/{kind}";
        var field = kind == "secrets" ? "stringData" : "data";
        var body = $"metadata: {{name: r}}, {field}: {{release: '{value}'}}";
        Assert.Equal(201, await _admin.CodeAsync("POST", path, body));
        await CollectLaterAsync();
        await SendAsync(200, _admin, "GET", $"default/web/manifests/{First.Digest}");

        await SendAsync(200, _admin, "DELETE", $"{path}/r");
        await CollectLaterAsync();
        Assert.Equal(0, FileCount);
    }

    [Fact]
    public async Task An_index_keeps_its_images_and_tags_are_listed_in_pages()
    {
        await PushAsync(_admin, "default/a/b", First.Digest, First);
        var entry = TestImage.Descriptor(First.Manifest);
        var index = Encoding.UTF8.GetBytes($$"""{"schemaVersion": 2, "manifests": [{{entry}}]}""");
        foreach (var tag in (string[])["v1", "V1", "_"])
        {
            await SendAsync(201, _admin, "PUT", $"default/a/b/manifests/{tag}", index);
        }

        await CollectLaterAsync();
        Assert.Equal(4, FileCount);
        Assert.Equal(First.Manifest, await _admin.GetByteArrayAsync($"default/a/b/manifests/{First.Digest}", Stop));
        await SendAsync(200, _admin, "GET", "default/a/b/tags/list?n=2", expected: """["V1","_"]""");
        await SendAsync(200, _admin, "GET", "default/a/b/tags/list?n=2&last=_", expected: """["v1"]""");
        await SendAsync(404, _admin, "GET", "default/a/none/tags/list", expected: "NAME_UNKNOWN");
        await SendAsync(404, _admin, "GET", $"default/a/b/manifests/{ContentDigest.Of(First.Layers[0])}",
            expected: "MANIFEST_UNKNOWN");
        await SendAsync(409, _admin, "DELETE", $"default/a/b/manifests/{First.Digest}", expected: "delete the index");
    }

    [Fact]
    public async Task Quotas_reject_uploads_until_GC_has_made_room()
    {
        await UploadAsync(201, "default", 80);
        await SendAsync(200, _admin, "GET", "/metrics", expected: "quota_used_ratio{quota=\"namespace\"} 0.84");
        await UploadAsync(413, "default", 30, "--registry-namespace-quota");
        await UploadAsync(413, "kube-system", 80, "--registry-quota");
        await UploadAsync(201, "kube-system", 30);

        // Without a Content-Length.
        _admin.DefaultRequestHeaders.TransferEncodingChunked = true;
        await UploadAsync(413, "default", 30);
        Assert.Equal(2, FileCount);
        await CollectLaterAsync();
        await UploadAsync(201, "default", 96);

        Task UploadAsync(int status, string space, int kibibytes, string expected = "")
        {
            var content = new byte[kibibytes << 10];
            var path = $"{space}/web/blobs/uploads/?digest={ContentDigest.Of(content)}";
            return SendAsync(status, _admin, "POST", path, content, expected);
        }
    }

    [Fact]
    public async Task A_stored_image_gets_another_tag_without_free_space()
    {
        await PushAsync(_admin, "default/web", "1", First);
        var usedBytes = First.Manifest.Length + First.Config.Length + First.Layers[0].Length;
        var rest = new byte[(100 << 10) - usedBytes - (4 * BlobStore.FileOverheadBytes)];
        await SendAsync(201, _admin, "POST", $"{Uploads}?digest={ContentDigest.Of(rest)}", rest);
        await SendAsync(413, _admin, "POST", $"{Uploads}?digest={ContentDigest.Of([1])}", [1]);
        await SendAsync(201, _admin, "PUT", "default/web/manifests/latest", First.Manifest);
    }

    [Fact]
    public async Task A_blob_is_uploaded_in_chunks_and_read_in_ranges()
    {
        var upload = (await SendAsync(202, _admin, "POST", Uploads)).Headers.Location!.ToString();
        var chunk = await SendAsync(202, _admin, "PATCH", upload, [1, 2, 3]);
        Assert.Equal("0-2", chunk.Headers.NonValidated["Range"].ToString());
        await SendAsync(404, _admin, "PATCH", upload.Replace("default", "kube-system"), [9]);
        var done = await SendAsync(201, _admin, "PUT", $"{upload}?digest={ContentDigest.Of([1, 2, 3, 4])}", [4]);
        _admin.DefaultRequestHeaders.Range = new(2, null);
        Assert.Equal([3, 4], await _admin.GetByteArrayAsync(done.Headers.Location, Stop));
    }

    [Fact]
    public async Task An_upload_resumes_after_a_lost_connection()
    {
        var content = new byte[90 << 10];
        new Random(1).NextBytes(content);
        var upload = (await SendAsync(202, _admin, "POST", Uploads)).Headers.Location!.ToString();
        await SendAsync(202, _admin, "PATCH", upload, content[..1000]);
        using (var socket = new TcpClient(_admin.BaseAddress!.Host, _admin.BaseAddress.Port))
        {
            var stream = socket.GetStream();
            await stream.WriteAsync(Encoding.ASCII.GetBytes($"PATCH {upload} HTTP/1.1\r\nHost: h\r\nAuthorization: "
                + $"Bearer {ServerFixture.AdminToken}\r\nExpect: 100-continue\r\nContent-Length: 80000\r\n\r\n"));
            Assert.Equal("HTTP/1.1 100 Continue", await new StreamReader(stream).ReadLineAsync());
            await stream.WriteAsync(content.AsMemory(1000, 70_000));
        }

        var range = (await SendAsync(204, _admin, "GET", upload)).Headers.NonValidated["Range"].ToString();
        var offset = int.Parse(range["0-".Length..]) + 1;
        Assert.InRange(offset, 1000, 71_000);
        await SendAsync(201, _admin, "PUT", $"{upload}?digest={ContentDigest.Of(content)}", content[offset..]);
    }

    [Fact]
    public async Task The_daily_scrub_finds_a_corrupt_blob_that_nobody_pulls()
    {
        await PushAsync(_admin, "default/web", "1", First);
        var now = DateTimeOffset.UtcNow;
        await _host.Images!.Sync.ScrubAsync(now, Stop);
        File.WriteAllText((await _host.Images.FetchAllAsync(Stop))[0], "corrupt");
        await _host.Images.Sync.ScrubAsync(now.AddHours(23), Stop);
        await SendAsync(200, _admin, "GET", "/metrics", expected: "controlplane_registry_missing_blobs 0");
        await _host.Images.Sync.ScrubAsync(now.AddHours(25), Stop);
        await SendAsync(200, _admin, "GET", "/metrics", expected: "controlplane_registry_missing_blobs 1");
        await SendAsync(200, _admin, "GET", "/controlplane/v1/members?blobs=true",
            expected: "\"lostImages\":\"default/web:1\"");
    }

    [Fact]
    public async Task Invalid_input_is_rejected_with_its_cause_and_leaves_no_file()
    {
        await SendAsync(400, _admin, "POST", $"{Uploads}?digest={First.Digest}", [1], "the content has the digest");
        await SendAsync(400, _admin, "POST", $"{Uploads}?digest=sha256:../x", [1], "64 lowercase hex");
        await SendAsync(400, _admin, "POST", "web/blobs/uploads/", expected: "NAMESPACE/NAME");
        await SendAsync(404, _admin, "POST", "none/web/blobs/uploads/", expected: "does not exist");
        await SendAsync(400, _admin, "PUT", "default/web/manifests/-", First.Manifest, "the tag");
        await SendAsync(413, _admin, "PUT", "default/web/manifests/1", new byte[(1 << 20) + 1], "1 MiB");
        foreach (var json in (string[])["", "null", "[]", """{"schemaVersion": 2}""", """{"mediaType": "text/html"}"""])
        {
            await SendAsync(400, _admin, "PUT", "default/web/manifests/1", Encoding.UTF8.GetBytes(json), "manifest");
        }

        Assert.Equal(0, FileCount);
    }

    private static TestImage ImageOf(string text) => TestImage.Of([], [TestImage.Layer(TestImage.Text("a", text))]);

    private Task CollectLaterAsync()
    {
        _host.Images!.ExpireUploads(TimeSpan.Zero);
        return _host.Images.CollectAsync(DateTimeOffset.UtcNow + (2 * ImageRegistry.GracePeriod), Stop);
    }

    private async Task BindJoeAsync(string role) => Assert.Equal(201, await _admin.CodeAsync(
        "POST", RbacSetup.PathOf("RoleBinding", "default"), $"metadata: {{name: {role}}}, "
            + $"roleRef: {{kind: ClusterRole, name: {role}}}, subjects: [{{kind: User, name: joe}}]"));

    private async Task CreatePodAsync(string node, string image) => Assert.Equal(201, await _admin.CodeAsync(
        "POST", "/api/v1/namespaces/default/pods", $"metadata: {{name: {node}}}, "
            + $"spec: {{nodeName: {node}, containers: [{{name: c, image: 'controlplane.internal/{image}'}}]}}"));

    private static async Task PushAsync(HttpClient client, string repository, string version, TestImage image)
    {
        foreach (var blob in image.Layers.Append(image.Config))
        {
            await SendAsync(201, client, "POST", $"{repository}/blobs/uploads/?digest={ContentDigest.Of(blob)}", blob);
        }

        await SendAsync(201, client, "PUT", $"{repository}/manifests/{version}", image.Manifest);
    }

    private static async Task<HttpResponseMessage> SendAsync(
        int status, HttpClient client, string method, string path, byte[]? body = null, string expected = "")
    {
        using var request = new HttpRequestMessage(new(method), new Uri(client.BaseAddress!, path));
        if (body is not null) request.Content = new ByteArrayContent(body);
        var response = await client.SendAsync(request, Stop);
        var text = await response.Content.ReadAsStringAsync(Stop);
        Assert.True((int)response.StatusCode == status && text.Contains(expected),
            $"{method} {path}: {response.StatusCode} {text}");
        return response;
    }
}
