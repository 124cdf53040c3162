namespace ControlPlane.Tests.ApiServer.Security;

public sealed class AccessTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Theory]
    [InlineData("/healthz")]
    [InlineData("/livez")]
    [InlineData("/readyz")]
    [InlineData("/readyz/ping")]
    [InlineData("/version")]
    [InlineData("/cacerts")]
    public async Task Health_endpoints_need_no_credentials(string path)
    {
        using var anybody = server.Client(null);
        Assert.Equal(200, (await ServerFixture.SendAsync(anybody, "GET", path)).Code);
    }

    [Theory]
    [InlineData("GET", "/api/v1/namespaces")]
    [InlineData("GET", "/api")]
    [InlineData("GET", "/metrics")]
    [InlineData("GET", "/openapi/v3")]
    [InlineData("POST", "/hubs/watch/negotiate?negotiateVersion=1")]
    public async Task An_anonymous_request_gets_401(string method, string path)
    {
        using var anybody = server.Client(null);
        var (code, response) = await ServerFixture.SendAsync(anybody, method, path);
        Assert.Equal(401, code);
        Assert.Equal("Unauthorized", response!["reason"]!.ToString());
    }

    [Fact]
    public async Task An_invalid_token_is_rejected()
    {
        using var wrong = server.Client("guess");
        Assert.Equal(401, (await ServerFixture.SendAsync(wrong, "GET", "/healthz")).Code);
    }

    [Theory]
    [InlineData(
        "/api/v1/namespaces/x/pods",
        "pods is forbidden: User \"joe\" cannot list resource \"pods\" in API group \"\" in the namespace \"x\"")]
    [InlineData("/apis/batch/v1/jobs", "jobs.batch is forbidden: User \"joe\" cannot list resource \"jobs\" in API"
        + " group \"batch\" at the cluster scope")]
    [InlineData("/api/v1/namespaces/x/secrets/s", "secrets \"s\" is forbidden: User \"joe\" cannot get resource"
        + " \"secrets\" in API group \"\" in the namespace \"x\"")]
    public async Task A_forbidden_request_gets_the_Kubernetes_message(string path, string message)
    {
        using var joe = server.Client(ServerFixture.NobodyToken);
        var (code, response) = await ServerFixture.SendAsync(joe, "GET", path);
        Assert.Equal(403, code);
        Assert.StartsWith($"{message}; an administrator can grant it with: ", response!.Text("message"));
    }

    [Theory]
    [InlineData("GET", "/api/v1/pods", 200)]
    [InlineData("GET", "/api/v1/nodes", 200)]
    [InlineData("DELETE", "/api/v1/nodes", 403)]
    [InlineData("GET", "/api/v1/secrets", 403)]
    [InlineData("GET", "/controlplane/v1/members", 403)]
    [InlineData("GET", "/apis/batch/v1/jobs", 403)]
    [InlineData("DELETE", "/api/v1/nodes/n1", 403)]
    [InlineData("GET", "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/n1", 404)]
    [InlineData("GET", "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases", 403)]
    [InlineData("GET", "/apis/coordination.k8s.io/v1/namespaces/default/leases", 403)]
    [InlineData("DELETE", "/api/v1/namespaces/default/pods/none", 404)]
    public async Task An_agent_has_only_the_permissions_it_needs(string method, string path, int code)
    {
        using var agent = server.Client(ServerFixture.NodeToken);
        Assert.Equal(code, (await ServerFixture.SendAsync(agent, method, path)).Code);
    }

    [Theory]
    [InlineData("https://evil.example", 403)]
    [InlineData(null, 200)]
    public async Task A_page_of_another_origin_may_not_use_the_hub(string? origin, int code)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, "/hubs/watch/negotiate?negotiateVersion=1");
        request.Headers.TryAddWithoutValidation("Origin", origin ?? server.Address.GetLeftPart(UriPartial.Authority));
        using var response = await server.Admin.SendAsync(request);
        Assert.Equal(code, (int)response.StatusCode);
    }

    [Fact]
    public async Task Callers_can_review_their_own_identity_and_permissions()
    {
        using var joe = server.Client(ServerFixture.NobodyToken);
        var (code, me) = await ServerFixture.SendAsync(joe, "POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews",
            """{"kind":"SelfSubjectReview","apiVersion":"authentication.k8s.io/v1"}""");
        Assert.Equal(201, code);
        Assert.Equal("joe", me!["status"]!["userInfo"]!["username"]!.ToString());
        const string Question = """{"spec":{"resourceAttributes":{"verb":"delete","resource":"nodes"}}}""";
        var (_, no) = await ServerFixture.SendAsync(
            joe, "POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", Question);
        Assert.False(no!["status"]!["allowed"]!.GetValue<bool>());
        var (_, yes) = await server.SendAsync(
            "POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", Question);
        Assert.True(yes!["status"]!["allowed"]!.GetValue<bool>());
        var (_, rules) = await server.SendAsync(
            "POST", "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", """{"spec":{"namespace":"default"}}""");
        Assert.Equal("*", rules!["status"]!["resourceRules"]![0]!["verbs"]![0]!.ToString());
    }
}
