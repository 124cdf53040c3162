using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Client.Yaml;
using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.Tests.ApiServer.Writes;

/// <summary>Behaviour of kube-apiserver 1.34 that needs no real server to check. The differential tests compare the
/// rest.</summary>
public sealed class CompatibilityTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string Containers = "containers: [{name: m, image: 'a:1'}]";
    private const string BadSelector = "{matchExpressions: [{key: app, operator: in, values: [p]}]}";

    [Fact]
    public void Every_type_rule_names_a_type_of_the_schema() =>
        Assert.All(TypeRuleTable.ByType.Keys, type => Assert.True(SchemaCatalog.BuiltIn.Contains(type), type));

    [Theory]
    [InlineData("poddisruptionbudgets", $"spec: {{selector: {BadSelector}}}",
        "spec.selector.matchExpressions[0].operator")]
    [InlineData("csistoragecapacities", $"storageClassName: a, nodeTopology: {BadSelector}",
        "nodeTopology.matchExpressions[0].operator")]
    [InlineData("pods", $"spec: {{{Containers}, resources: {{limits: {{cpu: '-1'}}}}}}", "spec.resources.limits[cpu]")]
    [InlineData("pods", $"spec: {{{Containers}, dnsPolicy: None}}", "spec.dnsConfig")]
    [InlineData("services", "spec: {ports: [{name: Web_Port, port: 80}]}", "spec.ports[0].name")]
    [InlineData("endpoints", "subsets: [{addresses: [{ip: 127.0.0.1}]}]", "subsets[0].addresses[0].ip")]
    [InlineData("jobs",
        "spec: {completionMode: Indexed, completions: 2, successPolicy: {rules: [{succeededIndexes: x}]},"
        + $" template: {{spec: {{restartPolicy: Never, {Containers}}}}}}}",
        "spec.successPolicy.rules[0].succeededIndexes")]
    public async Task An_invalid_object_is_rejected_at_its_field(string plural, string body, string field)
    {
        var (code, response) = await SendAsync("POST", await PathAsync(plural), $"metadata: {{name: x}}, {body}");
        Assert.Equal(422, code);
        Assert.Contains(field, response.Items("details", "causes").Select(cause => cause.Text("field")));
    }

    [Fact]
    public async Task Empty_values_are_not_stored_and_writing_them_changes_nothing()
    {
        var pods = await PathAsync("pods");
        var (_, pod) = await SendAsync("POST", pods, "metadata: {name: p, annotations: {}}, spec: {hostNetwork: false,"
            + " containers: [{name: m, image: 'a:1', env: [{name: A, value: ''}], securityContext: {runAsUser: 0}}]}");
        Assert.Null(pod.At("metadata", "annotations"));
        Assert.Null(pod.At("spec", "hostNetwork"));
        var container = pod.Items("spec", "containers").Single();
        Assert.Equal("""[{"name":"A"}]""", container["env"]!.ToJsonString());
        Assert.Equal(0, container.Number("securityContext", "runAsUser"));

        var (code, patched) = await SendAsync("PATCH", $"{pods}/p", "spec: {hostIPC: false, volumes: []}");
        Assert.Equal(200, code);
        Assert.Equal(pod!.ToJsonString(), patched!.ToJsonString());
    }

    [Fact]
    public async Task A_stored_object_that_breaks_a_rule_can_be_changed_elsewhere_and_deleted_but_not_get_worse()
    {
        var space = await server.NewNamespaceAsync();
        Assert.True(KindTable.Served.TryFindByUserInput("pods", out var pods));
        var stored = Yaml($"apiVersion: v1, kind: Pod, metadata: {{name: old, namespace: {space}, uid: u}}, spec:"
            + $" {{{Containers}, hostNetwork: false, securityContext: {{runAsUser: -1}}}}, status: {{phase: Pending}}");
        await server.Store.ProposeAsync(
            Transaction.PutIf(ObjectKeys.Of(pods, space, "old"), Revision.Zero, Encoding.UTF8.GetBytes(stored)),
            CancellationToken.None);
        var path = pods.Path(space, "old");

        Assert.Equal(200, (await SendAsync("PATCH", path, "metadata: {labels: {a: b}}")).Code);
        var (code, response) = await SendAsync("PATCH", path, "metadata: {labels: {a: b c}}");
        Assert.Equal(422, code);
        Assert.Equal("metadata.labels", response.Items("details", "causes").Single().Text("field"));
        Assert.Equal(200, (await server.SendAsync("DELETE", path)).Code);
    }

    [Fact]
    public async Task A_RuntimeClass_gives_a_pod_its_handler_overhead_and_nodes()
    {
        await SendAsync("POST", "/apis/node.k8s.io/v1/runtimeclasses",
            "metadata: {name: safe}, handler: runsc, overhead: {podFixed: {cpu: 100m}},"
            + " scheduling: {nodeSelector: {a: b}, tolerations: [{key: k, operator: Exists}]}");
        var pods = await PathAsync("pods");
        var (_, pod) = await SendAsync(
            "POST", pods, $"metadata: {{name: p}}, spec: {{{Containers}, runtimeClassName: safe}}");
        Assert.Equal("runsc", pod.Text("metadata", "annotations", "controlplane.dev/runtime-handler"));
        Assert.Equal("100m", pod.Text("spec", "overhead", "cpu"));
        Assert.Equal("b", pod.Text("spec", "nodeSelector", "a"));
        Assert.Contains("k", pod.Items("spec", "tolerations").Select(toleration => toleration.Text("key")));

        var (code, _) = await SendAsync("POST", pods,
            $"metadata: {{name: q}}, spec: {{{Containers}, runtimeClassName: safe, nodeSelector: {{a: c}}}}");
        Assert.Equal(403, code);
    }

    [Fact]
    public async Task A_pod_inherits_the_pull_secrets_of_its_service_account()
    {
        var pods = await PathAsync("pods");
        await SendAsync("POST", pods.Replace("/pods", "/serviceaccounts", StringComparison.Ordinal),
            "metadata: {name: default}, imagePullSecrets: [{name: login}]");
        var (_, pod) = await SendAsync("POST", pods, $"metadata: {{name: p}}, spec: {{{Containers}}}");
        Assert.Equal("login", pod.Items("spec", "imagePullSecrets").Single().Text("name"));
    }

    [Theory]
    [InlineData("resize", "{requests: {cpu: '2'}}", 200)]
    [InlineData("resize", "{requests: {cpu: '1', ephemeral-storage: 1Gi}}", 422)]
    [InlineData("resize", "{}", 422)]
    [InlineData("", "{requests: {cpu: '2'}}", 422)]
    public async Task Only_resize_changes_the_CPU_and_memory_of_a_pod(
        string subresource, string resources, int expected)
    {
        var pods = await PathAsync("pods");
        await SendAsync("POST", pods,
            "metadata: {name: p}, spec: {containers: [{name: m, image: 'a:1', resources: {requests: {cpu: '1'}}}]}");
        var (code, pod) = await SendAsync("PATCH", $"{pods}/p/{subresource}".TrimEnd('/'),
            $"spec: {{containers: [{{name: m, image: 'a:1', resources: {resources}}}]}}");
        Assert.Equal(expected, code);
        if (code == 200) Assert.Equal(2, pod.Number("metadata", "generation"));
    }

    [Fact]
    public async Task A_Service_that_stops_being_a_load_balancer_loses_the_fields_of_one()
    {
        var services = await PathAsync("services");
        var (code, service) = await SendAsync("PUT", $"{services}/s",
            "metadata: {name: s}, spec: {type: LoadBalancer, externalTrafficPolicy: Local, ports: [{port: 80}]}");
        Assert.Equal(201, code);
        Assert.InRange(service.Number("spec", "healthCheckNodePort") ?? 0, 30_000, 32_767);

        (code, service) = await SendAsync("PATCH", $"{services}/s", "spec: {type: ClusterIP}");
        Assert.Equal(200, code);
        Assert.DoesNotMatch("[nN]odePort|externalTrafficPolicy", service!["spec"]!.ToJsonString());
    }

    [Fact]
    public async Task A_write_of_status_is_validated_and_cannot_relabel_a_Deployment()
    {
        var deployments = await PathAsync("deployments");
        await SendAsync("POST", deployments, "metadata: {name: d}, spec: {selector: {matchLabels: {a: b}},"
            + $" template: {{metadata: {{labels: {{a: b}}}}, spec: {{{Containers}}}}}}}");
        Assert.Equal(422, (await SendAsync("PATCH", $"{deployments}/d/status", "status: {replicas: -2}")).Code);
        var (code, deployment) = await SendAsync("PATCH", $"{deployments}/d/status", "metadata: {labels: {a: x}}");
        Assert.Equal(200, code);
        Assert.Null(deployment.At("metadata", "labels"));
    }

    [Fact]
    public async Task The_status_of_a_quota_is_returned_as_written_and_then_corrected()
    {
        var quotas = await PathAsync("resourcequotas");
        await SendAsync("POST", quotas, "metadata: {name: q}, spec: {hard: {pods: '50'}}");
        var (_, written) = await SendAsync("PATCH", $"{quotas}/q/status", "status: {hard: {pods: '70'}}");
        Assert.Equal("70", written.Text("status", "hard", "pods"));
        Assert.Equal("50", (await server.SendAsync("GET", $"{quotas}/q")).Response.Text("status", "hard", "pods"));
    }

    [Fact]
    public async Task Unknown_and_duplicate_fields_are_reported_in_the_order_of_the_document()
    {
        var (_, response) = await server.SendAsync("POST", $"{await PathAsync("configmaps")}?fieldValidation=Strict",
            """{"metadata":{"name":"c"},"data":{},"first":1,"data":{},"third":1}""");
        Assert.EndsWith(
            "unknown field \"first\", duplicate field \"data\", unknown field \"third\"", response.Text("message"));
    }

    [Fact]
    public async Task The_table_of_events_has_the_message_in_both_APIs()
    {
        var space = await server.NewNamespaceAsync();
        await SendAsync("POST", $"/api/v1/namespaces/{space}/events",
            $"metadata: {{name: e}}, involvedObject: {{namespace: {space}}}, message: hello");
        var (_, table) = await server.SendAsync("GET", $"/apis/events.k8s.io/v1/namespaces/{space}/events/e",
            accept: "application/json;as=Table;g=meta.k8s.io;v=v1");
        Assert.Contains("hello", table.Items("rows").Single().Texts("cells"));
    }

    private static string Yaml(string members) => YamlDocuments.Read($"{{{members}}}", "test")[0].Root.ToJsonString();

    private async Task<string> PathAsync(string plural)
    {
        Assert.True(KindTable.Served.TryFindByUserInput(plural, out var resource));
        return resource.Path(await server.NewNamespaceAsync());
    }

    private Task<(int Code, JsonNode? Response)> SendAsync(string method, string path, string members) =>
        server.SendAsync(
            method, path, Yaml(members), method == "PATCH" ? "application/merge-patch+json" : "application/json");
}
