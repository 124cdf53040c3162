using System.Text.Json.Nodes;
using ControlPlane.Harness.Backends;
using ControlPlane.Tests.ApiServer.Watches;
using ControlPlane.Tests.ApiServer.Writes;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Tests.ApiServer.Definitions;

/// <summary>A kind whose field is called <c>size</c> in v1 and <c>replicas</c> in v2.</summary>
public sealed class ConversionWebhookTests(ServerFixture server) : IClassFixture<ServerFixture>, IAsyncLifetime
{
    private const string Definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    private const string Merge = "application/merge-patch+json";

    private static int _groupCount;

    private readonly string _group = $"g{Interlocked.Increment(ref _groupCount)}.test";
    private FakeBackend _backend = null!;
    private Action<JsonObject>? _tamper;
    private int _callCount;

    public async ValueTask InitializeAsync()
    {
        _backend = await FakeBackend.StartAsync();
        _backend.Routes["/convert"] = ConvertAsync;
        await OkAsync("POST", Definitions, "apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, "
            + $"metadata: {{name: sites.{_group}}}, spec: {{group: {_group}, scope: Cluster, "
            + $"names: {{plural: sites, kind: Site}}, {Versions(storage: "v1")}, conversion: {{strategy: Webhook, "
            + "webhook: {conversionReviewVersions: [v1], "
            + $"clientConfig: {{url: '{_backend.Address}convert', caBundle: '{FakeBackend.CaBundle}'}}}}}}}}");
    }

    public ValueTask DisposeAsync() => _backend.DisposeAsync();

    [Fact]
    public async Task Every_verb_works_in_the_version_that_is_not_stored()
    {
        using var watch = await WatchStream.OpenAsync(server, $"{Path("v2")}?watch=true");
        var created = await OkAsync("POST", Path("v2"),
            $"{Site("v2")}, metadata: {{generateName: a-, finalizers: [a.test/f]}}, spec: {{replicas: 3}}");
        var name = created.Text("metadata", "name");
        Assert.Equal("""{"replicas":3}""", created["spec"]!.ToJsonString());
        Assert.Equal("""{"size":3}""", await SpecAsync("v1", name));
        await OkAsync("PATCH", $"{Path("v2")}/{name}", "spec: {replicas: 4}", Merge);
        Assert.Equal(4, (await OkAsync("GET", Path("v2"))).Items("items").Single().Number("spec", "replicas"));
        await OkAsync("DELETE", $"{Path("v2")}/{name}");
        Assert.Equal("""{"size":4}""", await SpecAsync("v1", name));
        await OkAsync("PATCH", $"{Path("v2")}/{name}", "metadata: {finalizers: null}", Merge);
        foreach (var expected in (string[])["ADDED 3", "MODIFIED 4", "MODIFIED 4", "DELETED 4"])
        {
            var change = await watch.NextAsync();
            Assert.Equal(expected, $"{change.Text("type")} {change.Number("object", "spec", "replicas")}");
        }
    }

    [Fact]
    public async Task Server_side_apply_works_in_the_version_that_is_not_stored()
    {
        foreach (var replicas in (int[])[1, 2])
        {
            await OkAsync("PATCH", $"{Path("v2")}/a?fieldManager=m",
                $"{Site("v2")}, metadata: {{name: a}}, spec: {{replicas: {replicas}}}", "application/apply-patch+yaml");
            Assert.Equal($$"""{"size":{{replicas}}}""", await SpecAsync("v1", "a"));
        }
    }

    [Fact]
    public async Task An_unchanged_write_migrates_an_object_to_the_new_storage_version()
    {
        await OkAsync("POST", Path("v1"), $"{Site("v1")}, metadata: {{name: a}}, spec: {{size: 3}}");
        await OkAsync("PATCH", $"{Definitions}/sites.{_group}", $"spec: {{{Versions(storage: "v2")}}}", Merge);
        Assert.Equal("""{"size":3}""", await SpecAsync("v1", "a"));
        Assert.Equal(0, _callCount);
        await OkAsync("PATCH", $"{Path("v2")}/a", "metadata: {}", Merge);
        _backend.Routes.Clear();
        Assert.Equal("""{"replicas":3}""", await SpecAsync("v2", "a"));
    }

    [Fact]
    public async Task An_admission_webhook_for_another_version_gets_converted_objects()
    {
        var webhook = _backend.Webhook("double", request => Task.FromResult(FakeBackend.Patched(
            """[{"op":"add","path":"/spec/replicas","value":""" + 2 * request.Number("object", "spec", "replicas")
                + "}]")));
        await OkAsync("POST", "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations",
            $"metadata: {{name: {_group}}}, webhooks: [{{{webhook}, rules: [{{operations: [CREATE, UPDATE], "
                + $"apiGroups: [{_group}], apiVersions: [v2], resources: [sites]}}]}}]");
        await OkAsync("POST", Path("v1"), $"{Site("v1")}, metadata: {{name: a}}, spec: {{size: 3}}");
        Assert.Equal("""{"size":6}""", await SpecAsync("v1", "a"));
        await OkAsync("PATCH", $"{Path("v1")}/a", "spec: {size: 4}", Merge);
        Assert.Equal("""{"size":8}""", await SpecAsync("v1", "a"));
        Assert.Equal([null, 6], _backend.Reviews.Select(one => one.Request.Number("oldObject", "spec", "replicas")));
    }

    [Theory]
    [InlineData("dead", "404")]
    [InlineData("name", "metadata.name \"other\", expected \"a\"")]
    [InlineData("version", "apiVersion")]
    [InlineData("labels", "metadata.labels is not a map of strings")]
    public async Task A_failing_webhook_is_named_and_blocks_only_the_other_version(string fault, string message)
    {
        if (fault == "dead") _backend.Routes.Clear();
        _tamper = fault switch
        {
            "name" => site => site.Metadata()["name"] = "other",
            "version" => site => site["apiVersion"] = $"{_group}/v3",
            _ => site => site.Metadata()["labels"] = new JsonObject { ["a"] = 1 },
        };
        await OkAsync("POST", Path("v1"), $"{Site("v1")}, metadata: {{name: a}}, spec: {{size: 3}}");
        var (code, status) = await server.SendAsync("GET", $"{Path("v2")}/a");
        Assert.Equal(500, code);
        Assert.Contains($"conversion webhook for {_group}/v1, Kind=Site failed", status.Text("message"));
        Assert.Contains(message, status.Text("message"));
        await OkAsync("DELETE", $"{Path("v1")}/a");
    }

    private static string Versions(string storage) => "versions: [" + string.Join(", ",
        new[] { (Name: "v1", Field: "size"), (Name: "v2", Field: "replicas") }.Select(version =>
            $"{{name: {version.Name}, served: true, storage: {(version.Name == storage ? "true" : "false")}, "
            + "schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, "
            + $"properties: {{{version.Field}: {{type: integer}}}}}}}}}}}}}}")) + "]";

    private string Path(string version) => $"/apis/{_group}/{version}/sites";

    private string Site(string version) => $"apiVersion: {_group}/{version}, kind: Site";

    private async Task<string> SpecAsync(string version, string name) =>
        (await OkAsync("GET", $"{Path(version)}/{name}"))["spec"]!.ToJsonString();

    private async Task<JsonNode> OkAsync(
        string method, string path, string? members = null, string type = "application/json")
    {
        var (code, body) = await server.SendAsync(
            method, path, members is null ? null : TestPipeline.Parse(members).ToJsonString(), type);
        Assert.True(code < 300, $"{method} {path}: {body?.ToJsonString()}");
        return body!;
    }

    private async Task ConvertAsync(HttpContext http)
    {
        Interlocked.Increment(ref _callCount);
        var review = (await JsonNode.ParseAsync(http.Request.Body))!;
        var version = review.Text("request", "desiredAPIVersion");
        var (from, to) = version.EndsWith("v2") ? ("size", "replicas") : ("replicas", "size");
        var objects = review.At("request", "objects")!.DeepClone().AsArray();
        foreach (var site in objects.OfType<JsonObject>())
        {
            site["apiVersion"] = version;
            site["spec"] = new JsonObject { [to] = site.Number("spec", from), ["unknown"] = 1 };
            _tamper?.Invoke(site);
        }

        review["response"] = new JsonObject
        {
            ["uid"] = review.Text("request", "uid"),
            ["result"] = new JsonObject { ["status"] = "Success" },
            ["convertedObjects"] = objects,
        };
        http.Response.ContentType = "application/json";
        await http.Response.WriteAsync(review.ToJsonString());
    }
}
