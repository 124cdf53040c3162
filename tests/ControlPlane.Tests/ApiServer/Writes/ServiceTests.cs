using System.Text.Json.Nodes;

namespace ControlPlane.Tests.ApiServer.Writes;

/// <summary>
/// Cluster IPs and node ports are allocated once, survive updates, and are validated with Kubernetes' messages.
/// </summary>
public sealed class ServiceTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string MergePatch = "application/merge-patch+json";

    [Fact]
    public async Task Services_that_are_created_at_once_get_addresses_and_ports_of_their_own()
    {
        var path = await PathAsync();
        var made = await Task.WhenAll(
            Enumerable.Range(0, 40).Select(number => CreateAsync(path, $"s{number}", "\"type\":\"NodePort\",")));
        var addresses = made.Select(service => (string)service["spec"]!["clusterIP"]!).ToList();
        var ports = made.Select(service => (int)service["spec"]!["ports"]![0]!["nodePort"]!).ToList();
        Assert.Distinct(addresses);
        Assert.Distinct(ports);
        Assert.All(addresses, address => Assert.StartsWith("10.", address));
        Assert.All(ports, port => Assert.InRange(port, 30_000, 32_767));
    }

    [Fact]
    public async Task An_address_that_is_taken_or_foreign_is_rejected()
    {
        var path = await PathAsync();
        await CreateAsync(path, "first", "\"clusterIP\":\"10.96.0.50\",");
        Assert.Contains("spec.clusterIPs: Invalid value: [\"10.96.0.50\"]: failed to allocate IP 10.96.0.50: "
            + "provided IP is already allocated",
            await RejectedAsync(path, "second", "\"clusterIP\":\"10.96.0.50\","));
        Assert.Contains("the provided IP is not in the valid range",
            await RejectedAsync(path, "second", "\"clusterIP\":\"192.0.2.1\","));
        Assert.Contains(
            "must be a valid IP address", await RejectedAsync(path, "second", "\"clusterIP\":\"nowhere\","));
    }

    [Fact]
    public async Task A_node_port_that_is_taken_or_out_of_range_is_rejected()
    {
        var path = await PathAsync();
        await CreateAsync(path, "first", "\"type\":\"NodePort\",", ",\"nodePort\":30001");
        Assert.Contains("spec.ports[0].nodePort: Invalid value: 30001: provided port is already allocated",
            await RejectedAsync(path, "second", "\"type\":\"NodePort\",", ",\"nodePort\":30001"));
        Assert.Contains("The range of valid ports is 30000-32767",
            await RejectedAsync(path, "second", "\"type\":\"NodePort\",", ",\"nodePort\":80"));
        Assert.Contains("may not be used when `type` is 'ClusterIP'",
            await RejectedAsync(path, "second", "", ",\"nodePort\":30002"));
    }

    [Fact]
    public async Task An_update_that_leaves_them_out_keeps_them_and_another_type_gives_them_back()
    {
        var path = await PathAsync();
        var made = await CreateAsync(path, "a", "\"type\":\"NodePort\",");
        var address = (string)made["spec"]!["clusterIP"]!;
        var port = (int)made["spec"]!["ports"]![0]!["nodePort"]!;
        var replaced = await OkAsync("PUT", $"{path}/a", Body("a", "\"type\":\"NodePort\",", ""));
        Assert.Equal(address, (string)replaced["spec"]!["clusterIP"]!);
        Assert.Equal(port, (int)replaced["spec"]!["ports"]![0]!["nodePort"]!);

        var inner = await OkAsync("PATCH", $"{path}/a", """{"spec":{"type":"ClusterIP"}}""", MergePatch);
        Assert.Equal(address, (string)inner["spec"]!["clusterIP"]!);
        Assert.Null(inner["spec"]!["ports"]![0]!["nodePort"]);
        await CreateAsync(path, "b", "\"type\":\"NodePort\",", $",\"nodePort\":{port}");

        var external = await OkAsync(
            "PATCH", $"{path}/a", """{"spec":{"type":"ExternalName","externalName":"a.example"}}""", MergePatch);
        Assert.Null(external["spec"]!["clusterIP"]);
        await CreateAsync(path, "c", $"\"clusterIP\":\"{address}\",");
    }

    [Fact]
    public async Task A_target_port_is_kept_as_it_was_given()
    {
        var path = await PathAsync();
        var service = await CreateAsync(path, "a", "", ",\"targetPort\":8080");
        Assert.Equal(8080, (int)service["spec"]!["ports"]![0]!["targetPort"]!);
    }

    [Fact]
    public async Task The_cluster_itself_is_a_service()
    {
        var service = await OkAsync("GET", "/api/v1/namespaces/default/services/kubernetes", null);
        Assert.Equal("10.96.0.1", (string)service["spec"]!["clusterIP"]!);
    }

    private static string Body(string name, string spec, string port) =>
        $$$$"""{"metadata":{"name":"{{{{name}}}}"},"spec":{{{{{spec}}}}"ports":[{"port":80{{{{port}}}}}]}}""";

    private async Task<string> PathAsync() => $"/api/v1/namespaces/{await server.NewNamespaceAsync()}/services";

    private Task<JsonNode> CreateAsync(string path, string name, string spec, string port = "") =>
        OkAsync("POST", path, Body(name, spec, port));

    private async Task<string> RejectedAsync(string path, string name, string spec, string port = "")
    {
        var (code, response) = await server.SendAsync("POST", path, Body(name, spec, port));
        Assert.Equal(422, code);
        return (string)response!["message"]!;
    }

    private async Task<JsonNode> OkAsync(
        string method, string path, string? body, string contentType = "application/json")
    {
        var (code, response) = await server.SendAsync(method, path, body, contentType);
        Assert.True(code is 200 or 201, response?.ToJsonString());
        return response!;
    }
}
