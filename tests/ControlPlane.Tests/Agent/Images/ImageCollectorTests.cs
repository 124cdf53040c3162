using ControlPlane.Agent.Images;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Client.Http;
using ControlPlane.Images;
using ControlPlane.Tests.ApiServer;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using static ControlPlane.Harness.Images.TestImage;

namespace ControlPlane.Tests.Agent.Images;

public sealed class ImageCollectorTests : IDisposable
{
    private readonly string _data = Directory.CreateTempSubdirectory("collector-").FullName;
    private readonly FakeTimeProvider _time = new();
    private readonly ImageStore _store;

    public ImageCollectorTests() => _store = new(_data, _time);

    public void Dispose() => RecursiveDelete.Delete(_data);

    [Fact]
    public async Task Least_recently_used_images_are_removed_until_the_target_is_met_except_those_in_use_or_loaded()
    {
        foreach (var name in new[] { "loaded", "used", "old", "young" }) await AddAsync(name);
        var note = Path.Combine(_data, "note");
        Assert.True(_store.TryUse(Find("used"), note));

        // Each image uses a tenth of this disk.
        var others = 0.4;
        await using var tasks = new TaskSupervisor(NullLogger.Instance, _time);
        var collector = new ImageCollector(_store, () => [note],
            () => 1 - others - (_store.All().Count / 10.0), tasks, NullLogger.Instance);
        collector.Collect();
        Assert.Equal(["loaded", "old", "used", "young"], Names());

        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.True(_store.TryUse(Find("young"), $"{note}-of-a-pod-that-ended"));
        others = 0.5;
        collector.Collect();
        // Nothing has been unused for long enough.
        Assert.Equal(["loaded", "old", "used", "young"], Names());

        _time.Advance(TimeSpan.FromMinutes(1));
        collector.Collect();
        Assert.Equal(["loaded", "used", "young"], Names());

        others = 0.9;
        _time.Advance(TimeSpan.FromHours(1));
        collector.Collect();
        Assert.Equal(["loaded", "used"], Names());
    }

    [Fact]
    public async Task Images_of_deleted_namespaces_go_at_once_and_others_after_a_week_unless_a_workload_names_them()
    {
        await using var server = new ServerFixture();
        await server.InitializeAsync();
        await server.NewNamespaceAsync("shop");
        var (code, _) = await server.SendAsync("POST", "/apis/batch/v1/namespaces/shop/cronjobs", """
            {"metadata":{"name":"a"},"spec":{"schedule":"@monthly","jobTemplate":{"spec":{"template":{"spec":{
             "restartPolicy":"Never","containers":[{"name":"a","image":"monthly:1"}]}}}}}}
            """);
        Assert.Equal(201, code);
        var (podCode, _) = await server.SendAsync("POST", "/api/v1/namespaces/shop/pods", """
            {"metadata":{"name":"a"},"spec":{"containers":[{"name":"a","image":"pending:1"}]}}
            """);
        Assert.Equal(201, podCode);
        await AddAsync("pending");
        string[] registered = [$"{ImageTag.RegistryHost}/shop/web", $"{ImageTag.RegistryHost}/gone/source"];
        foreach (var name in (string[])["loaded", "used", "old", "monthly", .. registered]) await AddAsync(name);
        var note = Path.Combine(_data, "note");
        Assert.True(_store.TryUse(Find("used"), note));
        using var api = new ApiConnection(
            new() { Servers = [server.Address], BearerToken = () => ServerFixture.NodeToken });
        await using var tasks = new TaskSupervisor(NullLogger.Instance, _time);
        var collector = new ImageCollector(_store, () => [note], () => 1, tasks, NullLogger.Instance)
        {
            FindRemovable = (images, stop) => UnusedImages.AskAsync(api, images, stop),
        };

        _time.Advance(TimeSpan.FromDays(6));
        await collector.ExpireAsync(default);
        Assert.Equal(["web", "loaded", "monthly", "old", "pending", "used"], Names());

        _time.Advance(TimeSpan.FromDays(1));
        await collector.ExpireAsync(default);
        Assert.Equal(["loaded", "monthly", "pending", "used"], Names());
        Assert.Equal(4, Directory.GetDirectories(_store.Layers).Length);
        using var user = server.Client(ServerFixture.NobodyToken);
        Assert.Equal(403, (await ServerFixture.SendAsync(user, "POST", UnusedImages.Path, "{}")).Code);
    }

    private StoredImage Find(string name) => _store.Find(ImageReference.Parse($"{name}:1"))!;

    private IEnumerable<string> Names() => _store.All().Select(image => image.Name.Split('/', ':')[^2]);

    private async Task AddAsync(string name)
    {
        var layer = Layer(Text("file", name));
        var image = Of([], [layer], null);
        await _store.AddAsync(ImageReference.Parse($"{name}:1"), ContentDigest.Of(image.Manifest),
            ImageConfig.Parse(image.Config), layer.Length, (_, _) => Task.FromResult<Stream>(new MemoryStream(layer)),
            CancellationToken.None, isLoaded: name == "loaded");
    }
}
