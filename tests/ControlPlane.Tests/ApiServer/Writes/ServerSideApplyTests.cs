using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.FieldManagement;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Applying;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Client.Yaml;
using ControlPlane.Tests.ApiServer.Authorization;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Writes;

/// <summary>
/// Server-side apply and managedFields over HTTP. The differential suite compares the merge rules with kube-apiserver.
/// </summary>
public sealed class ServerSideApplyTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string ApplyType = "application/apply-patch+yaml", MergeType = "application/merge-patch+json";

    [Fact]
    public async Task An_apply_creates_conflicts_forces_and_removes_omitted_fields()
    {
        var path = await NewPathAsync();
        Assert.Equal(201, (await ApplyAsync(path, "one", Map("a: '1', b: '1'"))).Code);

        var (code, conflict) = await ApplyAsync(path, "two", Map("a: '2'"));
        Assert.Equal(409, code);
        Assert.Equal("Apply failed with 1 conflict: conflict with \"one\": .data.a", conflict.Text("message"));

        await ApplyAsync(path, "two&force=true", Map("a: '2'"));
        var (_, result) = await ApplyAsync(path, "one", Map("c: '1'"));
        Assert.Equal("""{"a":"2","c":"1"}""", result!["data"]!.ToJsonString());
        Assert.Equal("""{"f:data":{"f:a":{}}}""", FieldsOf(result, "two"));
        Assert.Equal("managedFields", result.Object("metadata")!.Last().Key);
    }

    [Fact]
    public async Task An_apply_needs_the_create_permission_only_if_it_creates()
    {
        var @namespace = await server.NewNamespaceAsync();
        var path = $"/api/v1/namespaces/{@namespace}/configmaps/c";
        await server.GrantAsync("patcher", @namespace, "apiGroups: [''], resources: [configmaps], verbs: [patch]");
        using var user = server.As("patcher");
        var (code, denial) = await ApplyAsUserAsync();
        Assert.Equal(403, code);
        Assert.Contains("cannot create", denial.Text("message"));
        await ApplyAsync(path, "admin", Map("b: '1'"));
        Assert.Equal(200, (await ApplyAsUserAsync()).Code);

        Task<(int Code, JsonNode? Response)> ApplyAsUserAsync() =>
            ServerFixture.SendAsync(user, "PATCH", path + "?fieldManager=m", Map("a: '1'"), ApplyType);
    }

    [Fact]
    public async Task The_command_line_moves_from_client_side_apply_and_removes_omitted_fields()
    {
        using var connection = new ApiConnection(
            ClientConfig.ForToken(server.Address.ToString(), ServerFixture.AdminToken));
        var @namespace = await server.NewNamespaceAsync();
        await RunAsync(new(), "a: '1', b: '1'");
        var applied = await RunAsync(new(IsServerSide: true), "a: '2'");
        Assert.Equal("""{"a":"2"}""", applied["data"]!.ToJsonString());
        Assert.Equal("2", LastApplied.Of(applied).Text("data", "a"));

        var conflict = await Assert.ThrowsAsync<ApiException>(() => RunAsync(new(true, false, "other"), "a: '3'"));
        Assert.StartsWith("x.yaml:3: Apply failed with 1 conflict", conflict.Message);
        Assert.Contains("--force-conflicts", ErrorFormatter.Of(conflict.Status).ToString());
        Assert.Equal("3", (await RunAsync(new(true, true, "other"), "a: '3'")).Text("data", "a"));

        async Task<JsonObject> RunAsync(ApplyMode mode, string data)
        {
            var document = YamlDocuments.Read(Map(data) + "\nmetadata: {name: c}", "x.yaml")[0];
            var applier = new Applier(
                new HttpResourceClient(connection), new ResourceDiscovery(connection).ServedAsync, @namespace)
            {
                Mode = mode,
            };
            return (await applier.ApplyAsync(new((JsonObject)document.Root, document), default)).Object.ToDocument();
        }
    }

    [Fact]
    public async Task Concurrent_applies_create_the_object_once_and_all_succeed()
    {
        var path = await NewPathAsync();
        var results = await Task.WhenAll(
            Enumerable.Range(0, 8).Select(index => ApplyAsync(path, $"m{index}", Map($"k{index}: v"))));
        Assert.Equal([200, 200, 200, 200, 200, 200, 200, 201], results.Select(result => result.Code).Order());
        Assert.Equal(8, (await server.SendAsync("GET", path)).Response.Count("data"));
    }

    [Fact]
    public async Task A_later_apply_that_changes_nothing_keeps_the_resourceVersion()
    {
        var time = new FakeTimeProvider();
        var api = new TestApi(time);
        // The server rewrites the quantity and ignores the status, so the applied object differs from the stored one.
        var pod = Encoding.UTF8.GetBytes("""
            {"apiVersion":"v1","kind":"Pod","metadata":{"name":"p"},"status":{"phase":"Running"},
            "spec":{"containers":[{"name":"c","image":"i","resources":{"limits":{"cpu":"1000m"}}}]}}
            """);
        var first = await api.PatchAsync(new(Pod.Resource, "ns", "p"), null, PatchKind.Apply, pod, new("m"), default);
        time.Advance(TimeSpan.FromMinutes(1));
        var second = await api.PatchAsync(first.Key, null, PatchKind.Apply, pod, new("m"), default);
        Assert.Equal(first.ResourceVersion, second.ResourceVersion);
        Assert.Equal(first.Json.ToArray(), second.Json.ToArray());
    }

    [Fact]
    public async Task An_object_without_entries_gets_them_with_its_first_apply()
    {
        var api = new TestApi();
        var key = api.Create(ConfigMap.Resource, JsonNode.Parse("""{"metadata":{"name":"c"}}""")!.AsObject()).Key;
        var patched = await api.PatchAsync(
            key, null, PatchKind.Merge, """{"data":{"a":"1"}}"""u8.ToArray(), new("editor"), default);
        Assert.Null(patched.ToDocument().At("metadata", "managedFields"));

        var configuration = """{"apiVersion":"v1","kind":"ConfigMap","data":{"a":"2"}}"""u8.ToArray();
        var conflict = await Assert.ThrowsAsync<ApiException>(
            () => api.PatchAsync(key, null, PatchKind.Apply, configuration, new("m"), default));
        Assert.EndsWith("conflict with \"before-first-apply\" using v1: .data.a", conflict.Message);
        var forced = await api.PatchAsync(
            key, null, PatchKind.Apply, configuration, new WriteQuery("m") { Force = true }, default);
        Assert.Equal("2", forced.ToDocument().Text("data", "a"));
    }

    [Fact]
    public async Task The_User_Agent_names_the_manager_of_an_update()
    {
        var path = await NewPathAsync();
        await ApplyAsync(path, "one", Map("a: '1'"));
        using var client = server.Client(ServerFixture.AdminToken);
        client.DefaultRequestHeaders.Add("User-Agent", "my-operator/v1.2 (linux)");
        var (_, result) = await ServerFixture.SendAsync(client, "PATCH", path, """{"data":{"b":"1"}}""", MergeType);
        Assert.Equal("""{"f:data":{"f:b":{}}}""", FieldsOf(result, "my-operator"));
    }

    [Fact]
    public async Task The_oldest_of_more_than_ten_updaters_are_merged()
    {
        var path = await NewPathAsync();
        var (_, result) = await ApplyAsync(path, "applier", Map("a: '1'"));
        for (var i = 10; i < 22; i++)
        {
            (_, result) = await server.SendAsync(
                "PATCH", $"{path}?fieldManager=u{i}", $$$"""{"data":{"k{{{i}}}":"v"}}""", MergeType);
        }

        Assert.Equal(11, result.Count("metadata", "managedFields"));
        Assert.Equal("""{"f:data":{"f:k10":{},"f:k11":{},"f:k12":{}}}""", FieldsOf(result, "ancient-changes"));
    }

    [Theory]
    [InlineData("[{}]", "")]
    [InlineData("[]", "one")]
    [InlineData("null", "one")]
    [InlineData("""[{"manager":"x","operation":"Other"}]""", "one")]
    [InlineData("""
        [{"manager":"x","operation":"Apply","apiVersion":"v1","fieldsType":"FieldsV1","fieldsV1":{"k:{":{}}}]
        """, "one")]
    [InlineData("""
        [{"manager":"x","operation":"Apply","apiVersion":"v1","fieldsType":"FieldsV1","fieldsV1":{"f:data":{}}}]
        """, "x")]
    public async Task Clients_can_replace_or_clear_the_entries(string entries, string managers)
    {
        var path = await NewPathAsync();
        await ApplyAsync(path, "one", Map("a: '1'"));
        var (code, result) = await server.SendAsync(
            "PATCH", path, $$$"""{"metadata":{"managedFields":{{{entries}}} }}""", MergeType);
        Assert.Equal(200, code);
        Assert.Equal(managers, string.Concat(result.Items("metadata", "managedFields").Select(e => e.Text("manager"))));
    }

    [Theory]
    [InlineData("application/json")]
    [InlineData("application/vnd.kubernetes.protobuf")]
    public async Task Writing_back_what_was_read_changes_nothing(string media)
    {
        var path = await NewPathAsync();
        var (_, applied) = await ApplyAsync(
            path, "one", "{apiVersion: v1, kind: ConfigMap, metadata: {finalizers: [a.test/x]}, data: {a: '1'}}");
        using var get = new HttpRequestMessage(HttpMethod.Get, path) { Headers = { { "Accept", media } } };
        using var read = await server.Admin.SendAsync(get);
        using var body = new ByteArrayContent(await read.Content.ReadAsByteArrayAsync());
        body.Headers.ContentType = new(media);
        using var written = await server.Admin.PutAsync(path, body);
        Assert.False(written.Headers.Contains("Warning"));
        var result = JsonNode.Parse(await written.Content.ReadAsStringAsync());
        Assert.Equal(applied!.ToJsonString(), result!.ToJsonString());
    }

    [Theory]
    [InlineData("", "data: {}", 422, "fieldManager: Required value")]
    [InlineData("a%0Ab", "data: {}", 422, "printable")]
    [InlineData("m", "dtaa: {}", 400, ".dtaa: field not declared in schema")]
    [InlineData("m", "data: [a]", 400, ".data: expected map, got list")]
    [InlineData("m", "data: {a: 1}", 400, "data[a]")]
    [InlineData("m", "metadata: {managedFields: []}", 400, "metadata.managedFields must be nil")]
    [InlineData("m", "metadata: {name: other}", 400, "does not match the name on the URL")]
    [InlineData("m", "metadata: {finalizers: [a.b/c, a.b/c]}", 400, "duplicate entries for key [=\"a.b/c\"]")]
    [InlineData("m", "metadata: {ownerReferences: [a]}", 400, "key fields uid")]
    [InlineData("m", "metadata: {uid: u}", 409, "no existing object was found")]
    public async Task A_malformed_apply_is_rejected(string manager, string fields, int code, string message)
    {
        var path = await NewPathAsync();
        var result = await ApplyAsync(path, manager, $"apiVersion: v1\nkind: ConfigMap\n{fields}");
        Assert.Contains(message, result.Response.Text("message"));
        Assert.Equal(code, result.Code);
        Assert.Equal(404, (await server.SendAsync("GET", path)).Code);
    }

    [Fact]
    public async Task Managers_of_different_API_versions_conflict_on_the_same_field()
    {
        var @namespace = await server.NewNamespaceAsync();
        const string Spec = "kind: HorizontalPodAutoscaler, spec: {maxReplicas: 2, scaleTargetRef:"
            + " {apiVersion: apps/v1, kind: Deployment, name: d}, ";
        await ApplyAsync($"/apis/autoscaling/v1/namespaces/{@namespace}/horizontalpodautoscalers/h", "old",
            "{apiVersion: autoscaling/v1, " + Spec + "targetCPUUtilizationPercentage: 50}}");
        var (_, conflict) = await ApplyAsync(
            $"/apis/autoscaling/v2/namespaces/{@namespace}/horizontalpodautoscalers/h", "new",
            "{apiVersion: autoscaling/v2, " + Spec + "metrics: [{type: Resource, resource:"
                + " {name: cpu, target: {type: Utilization, averageUtilization: 60}}}]}}");
        Assert.EndsWith("conflict with \"old\": .spec.targetCPUUtilizationPercentage", conflict.Text("message"));
    }

    [Fact]
    public async Task An_object_that_fits_only_without_entries_is_stored_without_them()
    {
        var @namespace = await server.NewNamespaceAsync();
        var data = new JsonObject(Enumerable.Range(0, 3500).Select(
            index => KeyValuePair.Create(index.ToString("D250"), (JsonNode?)"v")));
        var (code, result) = await server.SendAsync("POST", $"/api/v1/namespaces/{@namespace}/configmaps",
            $$"""{"metadata":{"name":"c"},"data":{{data.ToJsonString()}} }""");
        Assert.Equal(201, code);
        Assert.Null(result.At("metadata", "managedFields"));
    }

    [Fact]
    public async Task The_pods_and_status_reports_of_our_components_get_no_entries()
    {
        var api = new TestApi();
        var pod = """{"metadata":{"name":"p"},"spec":{"containers":[{"name":"c","image":"i"}]}}""";
        var own = await api.CreateAsync(Pod.Resource, "ns", Encoding.UTF8.GetBytes(pod), new("controller"), default);
        Assert.Null(own.ToDocument().At("metadata", "managedFields"));

        var pods = $"/api/v1/namespaces/{await server.NewNamespaceAsync()}/pods";
        var (_, created) = await server.SendAsync("POST", pods, pod.Replace("]}", """],"nodeName":"n1"}"""));
        using var node = server.Client(ServerFixture.NodeToken);
        var (_, reported) = await ServerFixture.SendAsync(
            node, "PATCH", pods + "/p/status", """{"status":{"phase":"Running"}}""", MergeType);
        Assert.Equal("Running", reported.Text("status", "phase"));
        Assert.Equal(
            created.At("metadata", "managedFields")!.ToJsonString(),
            reported.At("metadata", "managedFields")!.ToJsonString());
    }

    private static string Map(string data) => $"apiVersion: v1\nkind: ConfigMap\ndata: {{{data}}}";

    private static string FieldsOf(JsonNode? document, string manager) => document.Items("metadata", "managedFields")
        .Single(entry => entry.Text("manager") == manager)["fieldsV1"]!.ToJsonString();

    private async Task<string> NewPathAsync() => $"/api/v1/namespaces/{await server.NewNamespaceAsync()}/configmaps/c";

    private Task<(int Code, JsonNode? Response)> ApplyAsync(string path, string manager, string yaml) =>
        server.SendAsync("PATCH", $"{path}?fieldManager={manager}", yaml, ApplyType);
}
