using System.Text.Json.Nodes;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class QuotaTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task LimitRanges_and_quotas_match_kube_apiserver()
    {
        var space = await server.NewNamespaceAsync();
        await OkAsync($"{space}/limitranges",
            """{"metadata":{"name":"l"},"spec":{"limits":[{"type":"Container","default":{"cpu":"500m","memory":"64Mi"},"defaultRequest":{"cpu":"100m"},"max":{"cpu":"1"},"min":{"cpu":"50m"}}]}}""");
        await OkAsync($"{space}/configmaps", """{"metadata":{"name":"a"}}""");
        await OkAsync($"{space}/resourcequotas", """{"metadata":{"name":"q"},"spec":{"hard":{"pods":"2","requests.cpu":"1","count/configmaps":"1"}}}""");
        Assert.Equal("""{"count/configmaps":"1","pods":"0","requests.cpu":"0"}""", await UsedAsync(space));

        var pod = await OkAsync($"{space}/pods", """{"metadata":{"name":"a"},"spec":{"containers":[{"name":"c","image":"i"}]}}""");
        Assert.Equal("LimitRanger plugin set: cpu, memory request for container c; cpu, memory limit for container c",
            pod["metadata"]!["annotations"]!["kubernetes.io/limit-ranger"]!.ToString());
        Assert.Equal("""{"requests":{"cpu":"100m","memory":"64Mi"},"limits":{"cpu":"500m","memory":"64Mi"}}""", pod["spec"]!["containers"]![0]!["resources"]!.ToJsonString());
        Assert.Equal("""{"count/configmaps":"1","pods":"1","requests.cpu":"100m"}""", await UsedAsync(space));

        Assert.Equal("pods \"b\" is forbidden: exceeded quota: q, requested: requests.cpu=950m, used:"
            + " requests.cpu=100m, limited: requests.cpu=1",
            await RejectedAsync($"{space}/pods",
                """{"metadata":{"name":"b"},"spec":{"containers":[{"name":"c","image":"i","resources":{"requests":{"cpu":"950m"},"limits":{"cpu":"1"}}}]}}"""));
        Assert.Equal("pods \"c\" is forbidden: maximum cpu usage per Container is 1, but limit is 3",
            await RejectedAsync($"{space}/pods",
                """{"metadata":{"name":"c"},"spec":{"containers":[{"name":"c","image":"i","resources":{"limits":{"cpu":"3"}}}]}}"""));
        Assert.Equal("configmaps \"x\" is forbidden: exceeded quota: q, requested: count/configmaps=1, used:"
            + " count/configmaps=1, limited: count/configmaps=1",
            await RejectedAsync($"{space}/configmaps", """{"metadata":{"name":"x"}}"""));

        Assert.Equal(200, (await server.SendAsync("DELETE", $"/api/v1/namespaces/{space}/pods/a")).Code);
        Assert.Equal("""{"count/configmaps":"1","pods":"0","requests.cpu":"0"}""", await UsedAsync(space));
    }

    [Theory]
    [InlineData("resourcequotas")]
    [InlineData("count/resourcequotas")]
    public async Task A_quota_that_counts_quotas_counts_itself_and_can_be_deleted(string name)
    {
        var space = await server.NewNamespaceAsync();
        await OkAsync($"{space}/resourcequotas",
            $$$$"""{"metadata":{"name":"q"},"spec":{"hard":{"{{{{name}}}}":"3"}}}""");
        await OkAsync($"{space}/resourcequotas", """{"metadata":{"name":"other"}}""");
        Assert.Equal($$"""{"{{name}}":"2"}""", await UsedAsync(space));
        Assert.Equal(200, (await server.SendAsync("DELETE", $"/api/v1/namespaces/{space}/resourcequotas/q")).Code);
    }

    [Fact]
    public async Task Pod_level_resources_count_and_containers_then_need_none()
    {
        var space = await server.NewNamespaceAsync();
        await OkAsync($"{space}/resourcequotas",
            """{"metadata":{"name":"q"},"spec":{"hard":{"limits.cpu":"4","requests.cpu":"4"}}}""");
        await OkAsync($"{space}/pods", """
            {"metadata":{"name":"a"},"spec":{"resources":{"requests":{"cpu":"2"},"limits":{"cpu":"3"}},
            "containers":[{"name":"c","image":"i"}]}}
            """);
        Assert.Equal("""{"limits.cpu":"3","requests.cpu":"2"}""", await UsedAsync(space));
    }

    [Fact]
    public async Task Claims_are_counted_by_size_and_class()
    {
        var space = await server.NewNamespaceAsync();
        await OkAsync($"{space}/limitranges",
            """
            {"metadata":{"name":"l"},"spec":{"limits":[{"type":"PersistentVolumeClaim","max":{"storage":"4Gi"}}]}}
            """);
        await OkAsync($"{space}/resourcequotas",
            """
            {"metadata":{"name":"q"},"spec":{"hard":{"requests.storage":"5Gi",
            "local.storageclass.storage.k8s.io/persistentvolumeclaims":"2"}}}
            """);
        await OkAsync($"{space}/persistentvolumeclaims", Claim("a", "3Gi"));
        Assert.Equal(
            """{"local.storageclass.storage.k8s.io/persistentvolumeclaims":"1","requests.storage":"3Gi"}""",
            await UsedAsync(space));
        Assert.Equal("persistentvolumeclaims \"b\" is forbidden: exceeded quota: q, requested: requests.storage=3Gi,"
            + " used: requests.storage=3Gi, limited: requests.storage=5Gi",
            await RejectedAsync($"{space}/persistentvolumeclaims", Claim("b", "3Gi")));
        Assert.Equal("persistentvolumeclaims \"c\" is forbidden: maximum storage usage per PersistentVolumeClaim is"
            + " 4Gi, but limit is 5Gi", await RejectedAsync($"{space}/persistentvolumeclaims", Claim("c", "5Gi")));

        static string Claim(string name, string size) =>
            $$$"""
            {"metadata":{"name":"{{{name}}}"},"spec":{"accessModes":["ReadWriteOnce"],
            "resources":{"requests":{"storage":"{{{size}}}"} } } }
            """;
    }

    [Fact]
    public async Task Thirty_creates_at_once_fill_a_quota_of_ten_exactly()
    {
        var space = await server.NewNamespaceAsync();
        await OkAsync($"{space}/resourcequotas", """{"metadata":{"name":"q"},"spec":{"hard":{"count/configmaps":"10"}}}""");
        var responses = await Task.WhenAll(Enumerable.Range(0, 30).Select(i =>
            server.SendAsync(
                "POST", $"/api/v1/namespaces/{space}/configmaps", $$$"""{"metadata":{"name":"m{{{i}}}"}}""")));
        Assert.Equal(
            (10, 20), (responses.Count(response => response.Code == 201),
                responses.Count(response => response.Code == 403)));
        var (_, list) = await server.SendAsync("GET", $"/api/v1/namespaces/{space}/configmaps");
        var names = list!["items"]!.AsArray().Select(item => item!["metadata"]!["name"]!.ToString()).ToList();
        Assert.Equal(10, names.Count);
        Assert.Equal("""{"count/configmaps":"10"}""", await UsedAsync(space));
        await Task.WhenAll(names.Take(6).Select(name => server.SendAsync(
            "DELETE", $"/api/v1/namespaces/{space}/configmaps/{name}")));
        Assert.Equal("""{"count/configmaps":"4"}""", await UsedAsync(space));
    }

    [Fact]
    public async Task A_terminated_pod_releases_its_resources_but_still_counts_as_an_object()
    {
        var space = await server.NewNamespaceAsync();
        await OkAsync($"{space}/resourcequotas", """{"metadata":{"name":"q"},"spec":{"hard":{"pods":"1","count/pods":"5","limits.memory":"1Gi"}}}""");
        Assert.Equal("pods \"a\" is forbidden: failed quota: q: must specify limits.memory for: c",
            await RejectedAsync(
                $"{space}/pods", """{"metadata":{"name":"a"},"spec":{"containers":[{"name":"c","image":"i"}]}}"""));
        await OkAsync($"{space}/pods", """{"metadata":{"name":"a"},"spec":{"containers":[{"name":"c","image":"i","resources":{"limits":{"memory":"1Gi"}}}]}}""");
        Assert.Equal("""{"count/pods":"1","limits.memory":"1Gi","pods":"1"}""", await UsedAsync(space));
        var (code, response) = await server.SendAsync("PATCH", $"/api/v1/namespaces/{space}/pods/a/status",
            """{"status":{"phase":"Succeeded"}}""", "application/merge-patch+json");
        Assert.True(code == 200, response?.ToJsonString());
        Assert.Equal("""{"count/pods":"1","limits.memory":"0","pods":"0"}""", await UsedAsync(space));
    }

    [Fact]
    public async Task A_Service_counts_node_ports_according_to_its_type()
    {
        var space = await server.NewNamespaceAsync();
        await OkAsync($"{space}/services", """{"metadata":{"name":"a"},"spec":{"type":"NodePort","ports":[{"port":80}]}}""");
        await OkAsync(
            $"{space}/resourcequotas",
            """{"metadata":{"name":"q"},"spec":{"hard":{"services":"2","services.nodeports":"1"}}}""");
        Assert.Equal("""{"services":"1","services.nodeports":"1"}""", await UsedAsync(space));
        const string Second = """{"metadata":{"name":"b"},"spec":{"type":"NodePort","ports":[{"port":80}]}}""";
        Assert.Equal(
            "services \"b\" is forbidden: exceeded quota: q, requested: services.nodeports=1,"
                + " used: services.nodeports=1, limited: services.nodeports=1",
            await RejectedAsync($"{space}/services", Second));
        var (code, response) = await server.SendAsync(
            "PATCH", $"/api/v1/namespaces/{space}/services/a",
            """{"spec":{"type":"ClusterIP","ports":[{"port":80}]}}""", "application/merge-patch+json");
        Assert.True(code == 200, response?.ToJsonString());
        Assert.Equal("""{"services":"1","services.nodeports":"0"}""", await UsedAsync(space));
        await OkAsync($"{space}/services", Second);
    }

    [Fact]
    public async Task A_scope_counts_only_its_pods()
    {
        var space = await server.NewNamespaceAsync();
        await OkAsync($"{space}/resourcequotas", """{"metadata":{"name":"q"},"spec":{"hard":{"pods":"1"},"scopes":["BestEffort"]}}""");
        await OkAsync($"{space}/pods", """{"metadata":{"name":"a"},"spec":{"containers":[{"name":"c","image":"i","resources":{"requests":{"cpu":"1"}}}]}}""");
        await OkAsync($"{space}/pods", """{"metadata":{"name":"b"},"spec":{"containers":[{"name":"c","image":"i"}]}}""");
        Assert.Equal("pods \"c\" is forbidden: exceeded quota: q, requested: pods=1, used: pods=1, limited: pods=1",
            await RejectedAsync(
                $"{space}/pods", """{"metadata":{"name":"c"},"spec":{"containers":[{"name":"c","image":"i"}]}}"""));
    }

    [Fact]
    public async Task A_changed_quota_is_recounted_and_clients_cannot_set_its_status()
    {
        var space = await server.NewNamespaceAsync();
        await OkAsync($"{space}/configmaps", """{"metadata":{"name":"a"}}""");
        await OkAsync($"{space}/resourcequotas", """{"metadata":{"name":"q"},"spec":{"hard":{"pods":"1"}}}""");
        var path = $"/api/v1/namespaces/{space}/resourcequotas/q";
        Assert.Equal(200, (await server.SendAsync("PATCH", path, """{"spec":{"hard":{"configmaps":"3"}}}""", "application/merge-patch+json")).Code);
        Assert.Equal("""{"configmaps":"1","pods":"0"}""", await UsedAsync(space));
        await server.SendAsync("PATCH", path + "/status", """{"status":{"used":{"configmaps":"0"}}}""", "application/merge-patch+json");
        Assert.Equal("""{"configmaps":"1","pods":"0"}""", await UsedAsync(space));
    }

    [Theory]
    [InlineData("resourcequotas", """{"hard":{"doors":"1"}}""", "must be a standard resource for quotas")]
    [InlineData("resourcequotas", """{"hard":{"pods":"1500m"}}""", "must be an integer")]
    [InlineData("resourcequotas", """{"hard":{"pods":"-1"}}""", "must be greater than or equal to 0")]
    [InlineData("resourcequotas", """{"hard":{"pods":"1"},"scopes":["BestEffort","NotBestEffort"]}""", "conflicting scopes")]
    [InlineData("resourcequotas", """{"hard":{"secrets":"1"},"scopes":["BestEffort"]}""", "unsupported scope applied to resource secrets")]
    [InlineData("limitranges", """{"limits":[{"type":"Container","min":{"cpu":"2"},"max":{"cpu":"1"}}]}""", "min value 2 is greater than max value 1")]
    [InlineData("limitranges", """{"limits":[{"type":"Pod","default":{"cpu":"2"}}]}""", "may not be specified when `type` is 'Pod'")]
    [InlineData("limitranges", """{"limits":[{"type":"Container"},{"type":"Container"}]}""", "Duplicate value: \"Container\"")]
    public async Task An_invalid_limit_is_rejected(string plural, string spec, string problem)
    {
        var space = await server.NewNamespaceAsync();
        var (code, response) = await server.SendAsync(
            "POST", $"/api/v1/namespaces/{space}/{plural}", $$$"""{"metadata":{"name":"x"},"spec":{{{spec}}}}""");
        Assert.Equal(422, code);
        Assert.Contains(problem, response!["message"]!.ToString());
    }

    private async Task<string> UsedAsync(string space) =>
        (await server.SendAsync(
            "GET", $"/api/v1/namespaces/{space}/resourcequotas/q")).Response!["status"]!["used"]!.ToJsonString();

    private async Task<JsonNode> OkAsync(string path, string body)
    {
        var (code, response) = await server.SendAsync("POST", $"/api/v1/namespaces/{path}", body);
        Assert.True(code == 201, response?.ToJsonString());
        return response!;
    }

    private async Task<string> RejectedAsync(string path, string body)
    {
        var (code, response) = await server.SendAsync("POST", $"/api/v1/namespaces/{path}", body);
        Assert.True(code == 403, response?.ToJsonString());
        return response!["message"]!.ToString();
    }
}
