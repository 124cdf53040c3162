using System.Text.Json.Nodes;

namespace ControlPlane.Tests.ApiServer.Writes;

/// <summary>Evictions over HTTP. No controller runs, so the tests write the budgets' status themselves.</summary>
public sealed class EvictionTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task An_eviction_that_violates_the_budget_is_rejected_even_as_a_dry_run()
    {
        var space = await server.NewNamespaceAsync();
        await RunPodAsync(space, "a");
        await AddBudgetAsync(space, "b", """{"minAvailable":"100%","selector":{"matchLabels":{"app":"d"}}}""",
            allowed: 0, healthy: 2, desired: 2);
        var rejection = JsonNode.Parse("""
            {"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure","message":"Cannot evict pod as it would violate the pod's disruption budget.","reason":"TooManyRequests",
             "details":{"causes":[{"reason":"DisruptionBudget","message":"The disruption budget b needs 2 healthy pods and has 2 currently"}]},"code":429}
            """);
        foreach (
            var (query, options) in new[] { ("", ""), ("?dryRun=All", ""), (
                "", ",\"deleteOptions\":{\"dryRun\":[\"All\"]}") })
        {
            var (code, response) = await EvictAsync(space, "a", options, query);
            Assert.Equal(429, code);
            Assert.True(JsonNode.DeepEquals(rejection, response), response?.ToJsonString());
        }

        Assert.Null((await server.SendAsync("GET", PodPath(space, "a"))).Response!["metadata"]!["deletionTimestamp"]);
    }

    [Fact]
    public async Task Concurrent_evictions_do_not_exceed_the_budget()
    {
        var space = await server.NewNamespaceAsync();
        string[] names = [.. Enumerable.Range(0, 16).Select(i => $"p{i:00}")];
        foreach (var name in names) await RunPodAsync(space, name);
        await AddBudgetAsync(space, "b", """{"minAvailable":4,"selector":{}}""", allowed: 12, healthy: 16, desired: 4);
        var responses = await Task.WhenAll(names.Select(name => EvictAsync(space, name)));
        Assert.Equal(12, responses.Count(response => response.Code == 201));
        Assert.Equal(4, responses.Count(response => response.Code == 429));
        var (_, budget) = await server.SendAsync("GET", BudgetPath(space, "b"));
        Assert.Equal(0, budget!["status"]!["disruptionsAllowed"]!.GetValue<int>());
        Assert.Equal("False", budget["status"]!["conditions"]![0]!["status"]!.ToString());
        var evicted = names.Where((_, index) => responses[index].Code == 201).ToList();
        Assert.Equal(evicted, budget["status"]!["disruptedPods"]!.AsObject().Select(pod => pod.Key).Order());
        foreach (var name in evicted)
        {
            var (_, pod) = await server.SendAsync("GET", PodPath(space, name));
            Assert.NotNull(pod!["metadata"]!["deletionTimestamp"]);
            Assert.Contains(
                pod["status"]!["conditions"]!.AsArray(),
                condition => condition!["reason"]?.ToString() == "EvictionByEvictionAPI");
        }
    }

    [Theory]
    [InlineData("", 1, 2, 429)]
    [InlineData("", 2, 2, 201)]
    [InlineData(""","unhealthyPodEvictionPolicy":"AlwaysAllow" """, 1, 2, 201)]
    public async Task An_unready_pod_is_evicted_if_enough_others_are_healthy_or_the_policy_allows_it(
        string policy, int healthy, int desired, int expected)
    {
        var space = await server.NewNamespaceAsync();
        await RunPodAsync(space, "a", isReady: false);
        await AddBudgetAsync(
            space, "b", $$$"""{"minAvailable":2,"selector":{}{{{policy}}}}""", allowed: 0, healthy, desired);
        Assert.Equal(expected, (await EvictAsync(space, "a")).Code);
    }

    [Theory]
    [InlineData("Never", true, "True", 429)]
    [InlineData("Never", false, "True", 201)]
    [InlineData("Never", true, "Unknown", 201)]
    [InlineData("Always", true, "True", 201)]
    public async Task Only_the_drain_of_a_ready_node_waits_for_a_run(
        string policy, bool isCordoned, string ready, int expected)
    {
        const string Merge = "application/merge-patch+json";
        var space = await server.NewNamespaceAsync();
        await OkAsync("POST", "/api/v1/nodes", $$"""
            {"metadata": {"name": "{{space}}"}, "spec": {"unschedulable": {{(isCordoned ? "true" : "false")}} } }
            """);
        await OkAsync("PATCH", $"/api/v1/nodes/{space}/status",
            $$"""{"status": {"conditions": [{"type": "Ready", "status": "{{ready}}"}]} }""", Merge);
        await OkAsync("POST", $"/api/v1/namespaces/{space}/pods", $$"""
            {"metadata": {"name": "a", "annotations": {"controlplane.dev/finish-before-drain": "true"} },
             "spec": {"nodeName": "{{space}}", "restartPolicy": "{{policy}}",
               "containers": [{"name": "c", "image": "i"}]} }
            """);
        await OkAsync("PATCH", PodPath(space, "a") + "/status", """{"status": {"phase": "Running"}}""", Merge);
        Assert.Equal(expected, (await EvictAsync(space, "a")).Code);
    }

    [Fact]
    public async Task A_budget_that_was_changed_and_not_counted_again_allows_nothing()
    {
        var space = await server.NewNamespaceAsync();
        await RunPodAsync(space, "a");
        await AddBudgetAsync(space, "b", """{"minAvailable":0,"selector":{}}""", allowed: 1, healthy: 1, desired: 0);
        await server.SendAsync("PATCH", BudgetPath(space, "b"), """{"spec":{"minAvailable":1}}""",
            "application/merge-patch+json");
        var (code, response) = await EvictAsync(space, "a");
        Assert.Equal(429, code);
        Assert.Equal(
            "The disruption budget b is still being processed by the server.",
            response!["details"]!["causes"]![0]!["message"]!.ToString());
    }

    [Fact]
    public async Task Invalid_requests_are_rejected_as_by_kube_apiserver()
    {
        var space = await server.NewNamespaceAsync();
        await RunPodAsync(space, "a");
        var (code, response) = await server.SendAsync("POST", PodPath(space, "a") + "/eviction",
            """{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"other"}}""");
        Assert.Equal(
            (400, "name in URL does not match name in Eviction object"), (code, response!["message"]!.ToString()));
        (code, response) = await EvictAsync(space, "absent");
        Assert.Equal((404, "pods \"absent\" not found"), (code, response!["message"]!.ToString()));
        await AddBudgetAsync(space, "b1", """{"minAvailable":1,"selector":{}}""", 0, 0, 1);
        await AddBudgetAsync(space, "b2", """{"minAvailable":1,"selector":{"matchLabels":{"app":"d"}}}""", 0, 0, 1);
        (code, response) = await EvictAsync(space, "a");
        Assert.Equal(
            (500, "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support."),
            (code, response!["message"]!.ToString()));
    }

    [Theory]
    [InlineData("""{"minAvailable":1,"maxUnavailable":1}""", "minAvailable and maxUnavailable cannot be both set")]
    [InlineData("""{"minAvailable":-1}""", "must be greater than or equal to 0")]
    [InlineData("""{"maxUnavailable":"101%"}""", "must not be greater than 100%")]
    [InlineData("""{"maxUnavailable":"a few"}""", "a valid percent string")]
    [InlineData("""{"unhealthyPodEvictionPolicy":"Never"}""", "supported values: \"AlwaysAllow\", \"IfHealthyBudget\"")]
    public async Task A_budget_that_makes_no_sense_is_rejected(string spec, string problem)
    {
        var space = await server.NewNamespaceAsync();
        var (code, response) = await server.SendAsync(
            "POST", BudgetPath(space), $$$"""{"metadata":{"name":"b"},"spec":{{{spec}}}}""");
        Assert.Equal(422, code);
        Assert.Contains(problem, response!["message"]!.ToString());
    }

    private static string PodPath(string space, string name) => $"/api/v1/namespaces/{space}/pods/{name}";

    private static string BudgetPath(string space, string name = "") =>
        $"/apis/policy/v1/namespaces/{space}/poddisruptionbudgets/{name}".TrimEnd('/');

    private Task<(int Code, JsonNode? Response)> EvictAsync(
        string space, string pod, string more = "", string query = "") => server.SendAsync(
        "POST", $"{PodPath(space, pod)}/eviction{query}", $$$"""{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"{{{pod}}}"}{{{more}}}}""");

    private async Task RunPodAsync(string space, string name, bool isReady = true)
    {
        await OkAsync("POST", $"/api/v1/namespaces/{space}/pods",
            $$$"""{"metadata":{"name":"{{{name}}}","labels":{"app":"d"}},"spec":{"nodeName":"n1","containers":[{"name":"c","image":"i"}]}}""");
        await OkAsync("PATCH", PodPath(space, name) + "/status",
            $$$"""{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"{{{isReady}}}"}]}}""", "application/merge-patch+json");
    }

    private async Task AddBudgetAsync(string space, string name, string spec, int allowed, int healthy, int desired)
    {
        await OkAsync("POST", BudgetPath(space), $$$"""{"metadata":{"name":"{{{name}}}"},"spec":{{{spec}}}}""");
        await OkAsync("PATCH", BudgetPath(space, name) + "/status",
            $$$"""{"status":{"observedGeneration":1,"disruptionsAllowed":{{{allowed}}},"currentHealthy":{{{healthy}}},"desiredHealthy":{{{desired}}},"expectedPods":{{{healthy}}}}}""",
            "application/merge-patch+json");
    }

    private async Task OkAsync(string method, string path, string body, string contentType = "application/json")
    {
        var (code, response) = await server.SendAsync(method, path, body, contentType);
        Assert.True(code is 200 or 201, response?.ToJsonString());
    }
}
