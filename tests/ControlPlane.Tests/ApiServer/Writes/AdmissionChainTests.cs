using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ResourceQuotas;
using ControlPlane.Api.Patches;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Harness;

namespace ControlPlane.Tests.ApiServer.Writes;

public sealed class AdmissionChainTests
{
    private const string PodBody = "spec: {containers: [{name: c, image: i}]}";
    private static readonly Caller Alice = new("alice", [Caller.Masters]);

    private readonly ExternalService _service = new();

    [Fact]
    public async Task Every_verb_passes_the_chain_with_its_caller()
    {
        await using var api = await TestPipeline.StartAsync(_service);
        var request = TestPipeline.Request(Alice);
        var pod = await api.CreateAsync(Pod.Resource, "external", PodBody, request);
        await api.Pipeline.BindAsync(new PodBinding("default", pod.Name, pod.Uid, "n1"), request, default);
        await api.Pipeline.PatchAsync(
            pod.Key, "status", PatchKind.Merge, TestPipeline.Parse("status: {message: m}"), request, default);
        await api.Pipeline.AdmitConnectAsync(pod.Key, "exec", [], Alice, default);
        await api.Pipeline.EvictAsync(pod.Key, new(Alice, null, null, null, null, false, []), default);
        await api.Pipeline.DeleteAsync(pod.Key, new(Alice, null, 0, null, null, false, []), default);
        Assert.Equal(
            ["alice Create ", "alice Create binding", "alice Update status", "alice Connect exec",
                "alice Create eviction", "alice Delete "],
            _service.Validated);
    }

    [Fact]
    public async Task A_retry_that_leaves_the_object_unchanged_calls_no_external_service_again()
    {
        await using var api = await TestPipeline.StartAsync(_service);
        var uid = "";
        _service.OnValidate = async request =>
        {
            uid = request.Object.Text("metadata", "uid");
            request.Warnings.Add("once");
            await api.PatchAsync(new(Namespace.Resource, null, "default"), "metadata: {labels: {a: b}}");
        };
        var request = TestPipeline.Request(Alice);
        var created = await api.CreateAsync(ConfigMap.Resource, "external", "data: {}", request);
        Assert.Single(_service.Validated);
        Assert.Equal(["once"], request.Warnings);
        Assert.Equal(uid, created.Uid);
    }

    [Fact]
    public async Task An_object_that_changes_during_admission_is_admitted_again()
    {
        await using var api = await TestPipeline.StartAsync(_service);
        var map = await api.CreateAsync(ConfigMap.Resource, "external", "data: {a: '1'}");
        _service.OnValidate = _ =>
        {
            _service.OnValidate = null;
            return api.PatchAsync(map.Key, "data: {b: '2'}");
        };
        var patched = await api.PatchAsync(map.Key, "data: {c: '3'}", TestPipeline.Request(Alice));
        Assert.Equal("""{"a":"1","b":"2","c":"3"}""", patched.ToDocument()["data"]!.ToJsonString());
        Assert.Equal(2, _service.Validated.Count(call => call.StartsWith("alice")));
    }

    [Fact]
    public async Task A_slow_external_service_holds_no_lock_and_its_rejection_is_final()
    {
        await using var api = await TestPipeline.StartAsync(_service);
        await api.CreateAsync(ResourceQuota.Resource, "q", "spec: {hard: {pods: '5'}}");
        _service.OnValidate = async _ =>
        {
            await api.CreateAsync(Pod.Resource, "other", PodBody).OrTimeoutAsync();
            throw ApiErrors.BadRequest("denied");
        };
        var error = await Assert.ThrowsAsync<ApiException>(() => api.CreateAsync(Pod.Resource, "external", PodBody));
        Assert.Equal("denied", error.Message);
        Assert.Single(_service.Validated);
    }

    [Fact]
    public async Task An_external_mutation_is_pruned_defaulted_and_validated()
    {
        await using var api = await TestPipeline.StartAsync(_service);
        _service.OnMutate = request => request.Object.At("spec", "containers")!.AsArray()
            .Add(TestPipeline.Parse($"name: {request.Name}, image: 'i:1', unknown: 1"));
        var pod = await api.CreateAsync(Pod.Resource, "external", PodBody);
        var injected = pod.ToDocument().Items("spec", "containers").Last();
        Assert.Equal(("IfNotPresent", false), (injected.Text("imagePullPolicy"), injected.ContainsKey("unknown")));
        var error = await Assert.ThrowsAsync<ApiException>(() => api.CreateAsync(Pod.Resource, "external.2", PodBody));
        Assert.Contains("spec.containers[1].name", error.Message);
    }

    [Fact]
    public async Task A_store_cache_is_rebuilt_only_when_its_resources_change()
    {
        await using var api = await TestPipeline.StartAsync();
        var start = ObjectKeys.Prefix(ConfigMap.Resource, null);
        var builds = 0;
        var cache = new StoreCache<(int Build, long Count)>(api.Pipeline.Context, [ConfigMap.Resource],
            view => (++builds, view.Count(start, ObjectKeys.EndOf(start))));
        Assert.Equal((1, 0), cache.Latest);
        var map = await api.CreateAsync(ConfigMap.Resource, "a", "data: {}");
        Assert.Equal((2, 1), cache.Latest);
        // More changes than the tracker reads at once.
        for (var i = 0; i < 300; i++) await api.CreateAsync(Namespace.Resource, $"n{i}", "spec: {}");
        Assert.Equal((2, 1), cache.Latest);
        await api.PatchAsync(map.Key, "data: {a: b}");
        Assert.Equal((3, 1), cache.Latest);
        await api.Pipeline.DeleteAsync(map.Key, new(Alice, null, null, null, null, false, []), default);
        Assert.Equal((4, 0), cache.Latest);
    }

    /// <summary>Stands in for webhooks that match the objects whose names start with "external".</summary>
    private sealed class ExternalService : AdmissionPlugin
    {
        public List<string> Validated { get; } = [];

        public Action<AdmissionRequest>? OnMutate { get; set; }

        public Func<AdmissionRequest, Task>? OnValidate { get; set; }

        public override bool Handles(in AdmissionTarget target) => true;

        public override bool NeedsAsync(AdmissionRequest request) => request.Name.StartsWith("external");

        public override ValueTask MutateAsync(AdmissionRequest request, CancellationToken cancellationToken)
        {
            OnMutate?.Invoke(request);
            return default;
        }

        public override async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
        {
            Validated.Add($"{request.Caller.Name} {request.Target.Operation} {request.Subresource}");
            if (OnValidate is { } validate) await validate(request);
        }
    }
}
