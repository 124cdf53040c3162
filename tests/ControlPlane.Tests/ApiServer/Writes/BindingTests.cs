using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.Commands;

namespace ControlPlane.Tests.ApiServer.Writes;

public sealed class BindingTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task A_round_of_bindings_binds_what_it_can_and_reports_errors_for_the_rest()
    {
        var @namespace = await server.NewNamespaceAsync();
        var first = await CreatePodAsync(@namespace, "a");
        var second = await CreatePodAsync(@namespace, "b");
        var third = await CreatePodAsync(@namespace, "c");
        await server.Host.Client.BindAsync([new(@namespace, "c", third, "n9")], CancellationToken.None);

        var responses = await server.Host.Client.BindAsync(
            [new(@namespace, "a", first, "n1"), new(@namespace, "gone", "x", "n1"), new(
                @namespace, "b", "another",
                "n1"), new(@namespace, "c", third, "n1"), new(@namespace, "b", second, "n2")],
            CancellationToken.None);

        Assert.Null(responses[0]);
        Assert.Equal("NotFound", responses[1]!.Reason);
        Assert.Equal("Conflict", responses[2]!.Reason);
        Assert.Equal(
            $"Operation cannot be fulfilled on pods \"c\": pod c is already assigned to node \"n9\"",
            responses[3]!.Message);
        Assert.Null(responses[4]);
        var bound = await server.Host.Client.GetAsync(
            new ResourceKey(Pod.Resource, @namespace, "b"), CancellationToken.None);
        Assert.Equal("n2", bound.As<Pod>().Spec.NodeName);
        Assert.Contains("\"PodScheduled\"", System.Text.Encoding.UTF8.GetString(bound.Json.Span));
    }

    [Fact(Explicit = true)]
    public async Task A_binding_that_exceeds_a_log_entry_fails_alone()
    {
        var @namespace = await server.NewNamespaceAsync();
        var ns = $"/api/v1/namespaces/{@namespace}";
        var modes = string.Join(',', Enumerable.Repeat("\"ReadWriteOnce\"", 90_000));
        var volumes = new List<string>();
        for (var i = 0; i < 12; i++)
        {
            Assert.Equal(201, (await server.SendAsync("POST", $"{ns}/persistentvolumeclaims", $$$"""
                {"metadata":{"name":"c{{{i}}}"},
                "spec":{"resources":{"requests":{"storage":"1Gi"}},"accessModes":[{{{modes}}}]}}
                """)).Code);
            volumes.Add($$$"""{"name":"c{{{i}}}","persistentVolumeClaim":{"claimName":"c{{{i}}}"}}""");
        }

        await server.SendAsync("POST", $"{ns}/pods", $$$"""
            {"metadata":{"name":"a"},
            "spec":{"containers":[{"name":"c","image":"i"}],"volumes":[{{{string.Join(',', volumes)}}}]}}
            """);
        List<PodBinding> bindings = [new(@namespace, "a", "", "n1")];
        for (var i = 0; i < 12; i++)
        {
            bindings.Add(new(@namespace, $"b{i}", await CreateUserAsync(ns, $"b{i}", $"c{i}"), "n1"));
        }

        var responses = await server.Host.Client.BindAsync(bindings, CancellationToken.None);

        Assert.Equal(413, responses[0]!.Code);
        Assert.All(responses.Skip(1), Assert.Null);
    }

    [Fact]
    public async Task A_binding_over_http_binds_once()
    {
        var @namespace = await server.NewNamespaceAsync();
        await CreatePodAsync(@namespace, "a");
        var path = $"/api/v1/namespaces/{@namespace}/pods/a/binding";
        const string Body = """{"apiVersion":"v1","kind":"Binding","metadata":{"name":"a"},"target":{"apiVersion":"v1","kind":"Node","name":"n1"}}""";
        var (code, response) = await server.SendAsync("POST", path, Body);
        Assert.True(code == 201, response?.ToJsonString());
        Assert.Equal("Success", response!["status"]!.ToString());
        Assert.Equal(409, (await server.SendAsync("POST", path, Body)).Code);
    }

    [Fact]
    public async Task A_pod_that_is_bound_without_a_parse_gets_the_same_bytes()
    {
        var ns = await server.NewNamespaceAsync();
        var uid = await CreatePodAsync(ns, "a");
        await CreatePodAsync(ns, "b");

        // A binding without a UID takes the general path.
        Assert.Equal([null, null], await server.Host.Client.BindAsync(
            [new(ns, "a", uid, "n1"), new(ns, "b", "", "n1")], CancellationToken.None));

        Assert.Equal(WithoutMetadataAndTimes("b"), WithoutMetadataAndTimes("a"));

        string WithoutMetadataAndTimes(string name) => Regex.Replace(
            System.Text.Encoding.UTF8.GetString(server.Store.Latest.Find(Pod.Resource, ns, name)!.Value.Span),
            "\"metadata\":{.*?}|[-0-9]{10}T[:0-9]{8}Z", "…");
    }

    // As in Kubernetes, a scheduler can pass the agent more than the node name, such as the chosen GPUs.
    [Fact]
    public async Task Annotations_of_a_binding_become_those_of_the_pod()
    {
        var @namespace = await server.NewNamespaceAsync();
        await CreatePodAsync(@namespace, "a");
        const string Body = """{"apiVersion":"v1","kind":"Binding","metadata":{"name":"a","annotations":{"controlplane.dev/gpus":"0,3"}},"target":{"name":"n1"}}""";
        await server.SendAsync("POST", $"/api/v1/namespaces/{@namespace}/pods/a/binding", Body);
        var pod = await server.Host.Client.GetAsync(
            new ResourceKey(Pod.Resource, @namespace, "a"), CancellationToken.None);
        Assert.Equal("0,3", pod.As<Pod>().Metadata.Annotations![Pod.GpusAnnotation]);
    }

    [Fact]
    public async Task The_first_pod_of_a_claim_chooses_the_node_for_all()
    {
        var @namespace = await server.NewNamespaceAsync();
        var ns = $"/api/v1/namespaces/{@namespace}";
        var claim = await CreateClaimAsync(ns);
        Assert.Equal("local", claim["spec"]!["storageClassName"]!.ToString());
        var uids = new List<string>();
        foreach (var name in (string[])["a", "b", "c", "d"])
        {
            uids.Add(await CreateUserAsync(ns, name, name == "d" ? "none" : "data"));
        }

        var responses = await server.Host.Client.BindAsync(
            [new(@namespace, "a", uids[0], "n1"), new(@namespace, "b", uids[1], "n2"),
                new(@namespace, "c", uids[2], "n1"), new(@namespace, "d", uids[3], "n1")],
            CancellationToken.None);

        Assert.Null(responses[0]);
        Assert.Contains("persistentvolumeclaim \"data\" is on node \"n1\"", responses[1]!.Message);
        Assert.Null(responses[2]);
        Assert.Contains("persistentvolumeclaim \"none\" not found", responses[3]!.Message);
    }

    [Fact]
    public async Task A_claim_that_is_deleted_while_its_pod_is_bound_rejects_the_pod()
    {
        var @namespace = await server.NewNamespaceAsync();
        var ns = $"/api/v1/namespaces/{@namespace}";
        await CreateClaimAsync(ns);
        var first = await CreateUserAsync(ns, "a", "data");
        await CreateUserAsync(ns, "b", "data");
        Assert.Equal([null], await server.Host.Client.BindAsync(
            [new(@namespace, "a", first, "n1")], CancellationToken.None));

        // The second binding is prepared but not yet committed.
        var view = server.Store.Latest;
        var pod = view.Find(Pod.Resource, @namespace, "b")!;
        var binding = Transaction.PutIf(pod.Key, pod.Modified, pod.Value)
            .With(ClaimPlacement.Assign(view, StoredObjects.ToDocument(pod), "n1"));
        Assert.All(binding.Compares, compare => Assert.True(Holds(compare)));
        Assert.Equal(200, (await server.SendAsync("DELETE", $"{ns}/persistentvolumeclaims/data")).Code);
        Assert.Contains(binding.Compares, compare => !Holds(compare));

        bool Holds(Compare compare) =>
            TransactionRules.Holds(compare, server.Store.Latest.Get(compare.Key.Span));
    }

    private async Task<JsonNode> CreateClaimAsync(string ns)
    {
        var (code, claim) = await server.SendAsync("POST", $"{ns}/persistentvolumeclaims",
            """
            {"metadata":{"name":"data"},"spec":{"accessModes":["ReadWriteOnce"],
            "resources":{"requests":{"storage":"1Gi"}}}}
            """);
        Assert.True(code == 201, claim?.ToJsonString());
        return claim!;
    }

    /// <returns>The UID of a new pod that uses the claim.</returns>
    private async Task<string> CreateUserAsync(string ns, string name, string claim)
    {
        var (code, pod) = await server.SendAsync("POST", $"{ns}/pods",
            $$$"""
            {"metadata":{"name":"{{{name}}}"},"spec":{"containers":[{"name":"c","image":"i"}],"volumes":[
            {"name":"v","persistentVolumeClaim":{"claimName":"{{{claim}}}"} }]}}
            """);
        Assert.True(code == 201, pod?.ToJsonString());
        return pod!["metadata"]!["uid"]!.ToString();
    }

    private async Task<string> CreatePodAsync(string @namespace, string name)
    {
        var (code, pod) = await server.SendAsync(
            "POST", $"/api/v1/namespaces/{@namespace}/pods",
            $$$"""{"metadata":{"name":"{{{name}}}"},"spec":{"containers":[{"name":"c","image":"i"}]}}""");
        Assert.True(code == 201, pod?.ToJsonString());
        return pod!["metadata"]!["uid"]!.ToString();
    }
}
