using ControlPlane.Agent.Images;
using ControlPlane.Agent.Images.Registries;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Harness.Images;
using ControlPlane.Images;
using ControlPlane.Images.Registries;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Images;

/// <summary>
/// Checks that pull policies, backoff and messages match the kubelet's. Time advances only when the test advances it.
/// </summary>
public sealed class PodImagesTests : IAsyncDisposable
{
    private const string Image = "registry.example/web:1";

    private readonly string _data = Directory.CreateTempSubdirectory("images-").FullName;
    private readonly FakeTimeProvider _time = new();
    private readonly FakeRegistry _registry = new();
    private readonly Journal _journal = new();
    private readonly PodImages _images;

    public PodImagesTests()
    {
        var store = new ImageStore(_data, _time);
        var client = new RegistryClient(new HttpMessageInvoker(_registry), RegistryAddresses.Default, _time);
        _images = new(new ImagePuller(store, client), null!, _journal, _time);
    }

    public async ValueTask DisposeAsync()
    {
        await _images.DisposeAsync();
        _registry.Dispose();
        RecursiveDelete.Delete(_data);
    }

    [Fact]
    public async Task A_failed_pull_is_retried_with_exponential_backoff()
    {
        var pod = Pod("IfNotPresent");
        Assert.Equal("ErrImagePull", (await RejectionAsync(pod)).Reason);
        for (var pause = PodImages.PullBackoff.Base; pause < PodImages.PullBackoff.Cap; pause *= 2)
        {
            var waiting = await RejectionAsync(pod);
            Assert.Equal(("ImagePullBackOff", pause), (waiting.Reason, waiting.RetryAfter));
            Assert.StartsWith($"Back-off pulling image \"{Image}\": ", waiting.Message);
            _time.Advance(pause);
            Assert.Equal("ErrImagePull", (await RejectionAsync(pod)).Reason);
        }

        Assert.Equal(PodImages.PullBackoff.Cap, (await RejectionAsync(pod)).RetryAfter);
        Assert.Equal(["Pulling", "Failed", "Failed", "BackOff", "Failed", "Pulling"], _journal.Reasons.Take(6));

        _registry.Add("web:1", TestImage.Of([], [TestImage.Layer(TestImage.Text("a", ""))]));
        _time.Advance(PodImages.PullBackoff.Cap);
        Assert.Equal(Image, (await _images.FindAsync(pod, 0)).Name);
        Assert.Equal("Pulled", _journal.Reasons.Last());
    }

    [Theory]
    [InlineData("IfNotPresent")]
    [InlineData("Always")]
    public async Task A_start_that_is_repeated_pulls_once_for_each_run(string policy)
    {
        _registry.Add("web:1", TestImage.Of([], [TestImage.Layer(TestImage.Text("a", ""))]));
        var pod = Pod(policy);
        for (var retry = 0; retry < 30; retry++) await _images.FindForRunAsync(pod, 0, run: 0);
        Assert.Equal(["Pulling", "Pulled"], _journal.Reasons);
        await _images.FindForRunAsync(pod, 0, run: 1);
        Assert.Equal(2, _journal.Reasons.Count(reason => reason == "Pulled"));
    }

    [Fact]
    public async Task The_pull_policy_determines_when_the_registry_is_contacted()
    {
        Assert.Equal("ErrImageNeverPull", (await RejectionAsync(Pod("Never"))).Reason);
        Assert.Empty(_registry.Requests);
        _registry.Add("web:1", TestImage.Of([], [TestImage.Layer(TestImage.Text("a", "old"))]));
        var old = await _images.FindAsync(Pod("IfNotPresent"), 0);
        _registry.Add("web:1", TestImage.Of([], [TestImage.Layer(TestImage.Text("a", "new"))]));
        Assert.Equal(old.Digest, (await _images.FindAsync(Pod("IfNotPresent"), 0)).Digest);
        Assert.NotEqual(old.Digest, (await _images.FindAsync(Pod("Always"), 0)).Digest);
        Assert.NotEqual(old.Digest, (await _images.FindAsync(Pod("Never"), 0)).Digest);
    }

    [Fact]
    public async Task A_cached_image_of_the_cluster_registry_is_only_for_its_own_namespace()
    {
        _registry.Add("shop/web:1", TestImage.Of([], [TestImage.Layer(TestImage.Text("a", ""))]));
        var pod = Pod("IfNotPresent", "controlplane.internal/shop/web:1");
        await _images.FindAsync(pod with { Metadata = pod.Metadata with { Namespace = "shop" } }, 0);
        var rejection = await RejectionAsync(pod with { Metadata = pod.Metadata with { Namespace = "sho" } });
        Assert.Contains("is not in the pod's namespace", rejection.Message);
    }

    [Theory]
    [InlineData("controlplane.internal:443/shop/web:1")]
    [InlineData("ControlPlane.Internal/shop/web:1")]
    [InlineData("registry.example/blog/moved:1")]
    [InlineData("controlplane.internal/blog/moved:1")]
    public async Task No_spelling_or_redirect_reaches_the_repository_of_another_namespace(string image)
    {
        _registry.Add("shop/web:1", TestImage.Of([], [TestImage.Layer(TestImage.Text("a", ""))]));
        _registry.Redirects["/v2/blog/moved/manifests/1"] =
            new("https://controlplane.internal/v2/shop/web/manifests/1");
        Assert.Contains("must be named exactly", (await RejectionAsync(PodIn("blog", image))).Message);
        Assert.DoesNotContain(_registry.Requests, request => request.Contains("/shop/"));
    }

    [Theory]
    [InlineData("controlplane.internal/blog/web:1")]
    [InlineData("registry.example/blog/web:1")]
    public async Task A_digest_gives_no_access_to_the_cached_layer_of_another_namespace(string name)
    {
        var image = TestImage.Of([], [TestImage.Layer(TestImage.Text("a", "private"))]);
        _registry.Add("shop/web:1", image);
        _registry.Add("blog/web/manifests/1", image.Manifest);
        _registry.Add($"blog/web/blobs/{ContentDigest.Of(image.Config)}", image.Config);
        await _images.FindAsync(PodIn("shop", "controlplane.internal/shop/web:1"), 0);
        Assert.Equal("ErrImagePull", (await RejectionAsync(PodIn("blog", name))).Reason);
        Assert.Contains($"/v2/blog/web/blobs/{ContentDigest.Of(image.Layers.First())}", _registry.Requests);
    }

    [Fact]
    public async Task An_invalid_image_name_is_reported() =>
        Assert.Equal("InvalidImageName", (await RejectionAsync(Pod("Always", "Not A Name"))).Reason);

    private static Pod Pod(string policy, string image = Image) => new()
    {
        Metadata = new() { Name = "a", Uid = "u1" },
        Spec = new() { Containers = [new() { Name = "main", Image = image, ImagePullPolicy = policy }] },
    };

    private static Pod PodIn(string @namespace, string image) =>
        Pod("IfNotPresent", image) with { Metadata = new() { Name = "a", Uid = @namespace, Namespace = @namespace } };

    private Task<ImageMissingException> RejectionAsync(Pod pod) =>
        Assert.ThrowsAsync<ImageMissingException>(() => _images.FindAsync(pod, 0));

    private sealed class Journal : IPodEventRecorder
    {
        public List<string> Reasons { get; } = [];

        public void RecordEvent(Pod pod, int container, string type, string reason, string message) =>
            Reasons.Add(reason);

        public void RecordInput(Pod pod, PodInput input) => Assert.Fail("pulls are no news of a container");

        public void Failed(Pod pod, PodInput.Exited exit, string lastLine) => Assert.Fail("nothing runs");

        public void Killing(Pod pod, string container) => Assert.Fail("nothing runs");

        public void ImageIgnored(Pod pod, string why) => Assert.Fail("it is not ignored");
    }
}
