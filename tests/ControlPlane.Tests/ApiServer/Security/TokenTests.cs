using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Harness;
using ControlPlane.Replica;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Security;

public sealed class TokenTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string Reviews = "/apis/authentication.k8s.io/v1/tokenreviews";

    private string _namespace = "";

    private string Root => $"/api/v1/namespaces/{_namespace}";

    [Fact]
    public async Task A_token_has_the_claims_of_Kubernetes_and_verifies_with_the_published_key()
    {
        await CreateAccountAsync();
        var pod = await CreatePodAsync("p", "n1");
        var parts = (await TokenAsync(BoundTo("Pod", "p"))).Split('.');
        var claims = JsonNode.Parse(Base64Url.DecodeFromChars(parts[1]))!.AsObject();
        Assert.Equal(["aud", "exp", "iat", "iss", "jti", "kubernetes.io", "nbf", "sub"],
            claims.Select(claim => claim.Key).Order());
        Assert.Equal($"system:serviceaccount:{_namespace}:robot", claims.Text("sub"));
        Assert.Equal(3600, claims.Number("exp") - claims.Number("iat"));
        Assert.Equal(pod, claims.Text("kubernetes.io", "pod", "uid"));
        Assert.Equal("n1", claims.Text("kubernetes.io", "node", "name"));

        var discovery = (await server.SendAsync("GET", "/.well-known/openid-configuration")).Response;
        Assert.Equal(claims.Text("iss"), discovery.Text("issuer"));
        var jwk = Assert.Single((await server.SendAsync("GET", new Uri(discovery.Text("jwks_uri")).AbsolutePath))
            .Response.Items("keys"));
        Assert.Equal(JsonNode.Parse(Base64Url.DecodeFromChars(parts[0])).Text("kid"), jwk.Text("kid"));
        using var key = ECDsa.Create(new ECParameters
        {
            Curve = ECCurve.NamedCurves.nistP256,
            Q = new() { X = Base64Url.DecodeFromChars(jwk.Text("x")), Y = Base64Url.DecodeFromChars(jwk.Text("y")) },
        });
        Assert.True(key.VerifyData(Encoding.ASCII.GetBytes($"{parts[0]}.{parts[1]}"),
            Base64Url.DecodeFromChars(parts[2]), HashAlgorithmName.SHA256));
    }

    [Fact]
    public async Task A_token_that_was_altered_or_is_not_signed_is_rejected()
    {
        await CreateAccountAsync();
        var one = (await TokenAsync()).Split('.');
        var other = (await TokenAsync()).Split('.');
        var none = Base64Url.EncodeToString("""{"alg":"none"}"""u8);
        Assert.Equal(200, await StatusWithAsync(string.Join('.', one)));
        foreach (var token in (string[])[
            $"{one[0]}.{other[1]}.{one[2]}", $"{one[0]}.{one[1]}.", $"{none}.{one[1]}.", "eyJ", "eyJ.a.b.c.d"])
        {
            Assert.Equal(401, await StatusWithAsync(token));
        }
    }

    [Theory]
    [InlineData("Pod", "pods/x?gracePeriodSeconds=0")]
    [InlineData("Secret", "secrets/x")]
    [InlineData("Secret", "serviceaccounts/robot")]
    [InlineData("Node", "/api/v1/nodes/x")]
    public async Task A_token_stays_invalid_once_its_object_or_account_is_deleted(string kind, string deleted)
    {
        await CreateAccountAsync();
        var collection = kind == "Node" ? "/api/v1/nodes" : $"{Root}/secrets";
        Task CreateBoundAsync() => kind == "Pod" ? CreatePodAsync("x", "") : CreateAsync(collection, "x");
        await CreateBoundAsync();
        var cached = await TokenAsync(BoundTo(kind, "x"));
        var unused = await TokenAsync(BoundTo(kind, "x"));
        Assert.Equal(200, await StatusWithAsync(cached));

        Assert.Equal(200, (await server.SendAsync("DELETE", Path.Combine(Root, deleted))).Code);
        Assert.Equal(401, await StatusWithAsync(cached));
        await (deleted.EndsWith("robot", StringComparison.Ordinal)
            ? CreateAsync($"{Root}/serviceaccounts", "robot") : CreateBoundAsync());
        Assert.Equal(401, await StatusWithAsync(unused));
    }

    [Fact]
    public async Task A_review_reports_the_user_and_only_the_tokens_audiences_accept_it()
    {
        await CreateAccountAsync();
        await CreatePodAsync("p", "n1");
        var token = await TokenAsync(BoundTo("Pod", "p") + ""","audiences":["vault"]""");
        Assert.Equal(401, await StatusWithAsync(token));
        Assert.Contains("invalid for the target audiences", (await ReviewAsync(token, "")).Text("error"));
        Assert.Equal("invalid bearer token", (await ReviewAsync("bad", "")).Text("error"));

        var status = await ReviewAsync(token, "\"other\",\"vault\"");
        Assert.True(status.Flag("authenticated"));
        Assert.Equal(["vault"], status.Texts("audiences"));
        Assert.Equal(["system:serviceaccounts", $"system:serviceaccounts:{_namespace}", "system:authenticated"],
            status.Texts("user", "groups"));
        Assert.Equal(["p"], status.Texts("user", "extra", "authentication.kubernetes.io/pod-name"));
    }

    [Theory]
    [InlineData("\"expirationSeconds\":599", 422)]
    [InlineData("\"expirationSeconds\":9223372036854775807", 422)]
    [InlineData("\"audiences\":\"a\"", 400)]
    [InlineData("""  "boundObjectRef":{"kind":"ConfigMap","name":"p"}""", 400)]
    [InlineData("""  "boundObjectRef":{"kind":"Pod","name":"missing"}""", 404)]
    [InlineData("""  "boundObjectRef":{"kind":"Pod","name":"p","uid":"other"}""", 409)]
    [InlineData("""  "boundObjectRef":{"kind":"Pod","name":"foreign"}""", 400)]
    public async Task An_invalid_request_gets_no_token(string spec, int code)
    {
        await CreateAccountAsync();
        await CreatePodAsync("p", "n1");
        await CreatePodAsync("foreign", "n1", account: "other");
        Assert.Equal(code, (await RequestAsync(server.Admin, spec)).Code);
    }

    [Fact]
    public async Task An_agent_gets_only_the_tokens_that_its_own_pods_mount()
    {
        await CreateAccountAsync();
        using var agent = server.Client(ServerFixture.NodeToken);
        async Task<int> ForPodAsync(string name, string uid, string more = "") =>
            (await RequestAsync(agent, BoundTo("Pod", name, uid) + more)).Code;
        const string Vault = ""","audiences":["vault"]""";
        var own = await CreatePodAsync("own", "n1");
        var projected = await CreatePodAsync("projected", "n1", """
            "automountServiceAccountToken":false,
            "volumes":[{"name":"t","projected":{"sources":[{"serviceAccountToken":{"path":"t","audience":"vault"}}]}}],
            """);
        Assert.Equal(201, await ForPodAsync("own", own));
        Assert.Equal(201, await ForPodAsync("projected", projected, Vault));

        Assert.Equal(403, (await RequestAsync(agent, "")).Code);
        Assert.Equal(403, await ForPodAsync("own", ""));
        Assert.Equal(403, await ForPodAsync("own", own, Vault));
        Assert.Equal(403, await ForPodAsync("own", own, ""","expirationSeconds":86400"""));
        Assert.Equal(403, await ForPodAsync("projected", projected));
        Assert.Equal(403, await ForPodAsync("elsewhere", await CreatePodAsync("elsewhere", "n2")));
        Assert.Equal(403, await ForPodAsync("foreign", await CreatePodAsync("foreign", "n1", account: "other")));
    }

    [Fact]
    public async Task On_a_servers_node_a_certificate_from_a_join_token_gets_no_token_of_the_ingress_proxy()
    {
        const string Proxy = "controlplane-ingress";
        _namespace = "kube-system";
        await CreateAsync($"{Root}/serviceaccounts", Proxy);
        await CreateAsync("/api/v1/nodes", "sn1");
        var bound = BoundTo("Pod", "proxy", await CreatePodAsync("proxy", "sn1", account: Proxy));
        async Task<int> AsNodeAsync()
        {
            using var agent = server.Client(ServerFixture.AdminToken);
            agent.DefaultRequestHeaders.Add("Impersonate-User", "system:node:sn1");
            agent.DefaultRequestHeaders.Add("Impersonate-Group", Caller.Nodes);
            var body = $$"""{"spec":{ {{bound}} } }""";
            return (await ServerFixture.SendAsync(agent, "POST", $"{Root}/serviceaccounts/{Proxy}/token", body)).Code;
        }

        Assert.Equal(201, await AsNodeAsync());
        var labeled = $$"""{"metadata":{"name":"sn1","labels":{"{{Node.ServerLabel}}":"true"} } }""";
        Assert.Equal(200, (await server.SendAsync("PUT", "/api/v1/nodes/sn1", labeled)).Code);
        Assert.Equal(403, await AsNodeAsync());
    }

    [Fact]
    public async Task A_pod_inherits_the_opt_out_of_its_account_unless_it_sets_the_field()
    {
        _namespace = await server.NewNamespaceAsync();
        await CreateAsync($"{Root}/serviceaccounts", "robot", ""","automountServiceAccountToken":false""");
        await CreatePodAsync("inherits", "");
        await CreatePodAsync("overrides", "", "\"automountServiceAccountToken\":true,");
        Assert.Equal([false, true], (await server.SendAsync("GET", $"{Root}/pods")).Response.Items("items")
            .Select(pod => pod.Flag("spec", "automountServiceAccountToken")));
    }

    [Fact]
    public async Task Only_administrators_get_tokens_for_users_and_never_for_system_names()
    {
        using var other = server.Client(ServerFixture.NobodyToken);
        static string Body(string user) => $$"""{"user":"{{user}}","lifetimeSeconds":600}""";
        Assert.Equal(403, (await ServerFixture.SendAsync(other, "POST", UserRecords.TokensPath, Body("joe"))).Code);
        Assert.Equal(400, (await server.SendAsync("POST", UserRecords.TokensPath, Body("system:node:n1"))).Code);
        var token = (await server.SendAsync("POST", UserRecords.TokensPath, Body("a@b.org"))).Response.Text("token");
        var user = (await ReviewAsync(token, "")).Object("user");
        Assert.Equal("a@b.org", user.Text("username"));
        Assert.Equal(["system:authenticated"], user.Texts("groups"));
    }

    [Fact]
    public async Task The_expiry_of_a_user_is_announced_and_then_explained()
    {
        var time = new FakeTimeProvider(DateTimeOffset.UnixEpoch.AddYears(56));
        byte[][] keys = [RandomNumberGenerator.GetBytes(32)];
        await using var host = await ApiServerHost.StartAsync(
            ServerFixture.Options() with { TokenKeys = () => keys, Time = time }, new LocalStore(),
            CancellationToken.None);
        await host.Ready.OrTimeoutAsync();
        using var client = server.Client(ServerFixture.AdminToken);
        client.BaseAddress = host.Addresses[0];
        var issued = await ServerFixture.SendAsync(
            client, "POST", UserRecords.TokensPath, """{"user":"joe","lifetimeSeconds":31536000}""");
        client.DefaultRequestHeaders.Authorization = new("Bearer", issued.Response.Text("token"));
        const string Rest = "on 2027-01-01 at 00:00 UTC; ask an administrator to run `controlplane user add joe` again";

        Assert.Equal("200 ", await GetAsync());
        time.SetUtcNow(time.GetUtcNow().AddDays(336));
        Assert.Equal($"200 299 - \"the kubeconfig's token expires {Rest}\"", await GetAsync());
        time.SetUtcNow(time.GetUtcNow().AddDays(30));
        Assert.Equal($"401 299 - \"the kubeconfig's token expired {Rest}\"", await GetAsync());

        async Task<string> GetAsync()
        {
            using var response = await client.GetAsync("/api", TestContext.Current.CancellationToken);
            return $"{(int)response.StatusCode} {response.Headers.Warning}";
        }
    }

    [Fact]
    public async Task A_CI_token_cannot_be_renewed_and_its_streams_end_with_it()
    {
        const string Request = """{"namespace":"default","app":"shop","lifetimeSeconds":600}""";
        const string Accounts = "/api/v1/namespaces/default/serviceaccounts";
        var stop = TestContext.Current.CancellationToken;
        var time = new FakeTimeProvider(DateTimeOffset.UnixEpoch.AddYears(56));
        await using var host = await ApiServerHost.StartAsync(
            ServerFixture.Options() with { Time = time }, new LocalStore(), stop);
        await host.Ready.OrTimeoutAsync();
        using var client = server.Client(ServerFixture.AdminToken);
        client.BaseAddress = host.Addresses[0];
        await ServerFixture.SendAsync(client, "POST", Accounts, """{"metadata":{"name":"shop-ci"}}""");
        var (code, issued) = await ServerFixture.SendAsync(client, "POST", CiIdentity.TokensPath, Request);
        Assert.True(code == 200, $"{issued}");
        await ServerFixture.SendAsync(
            client, "POST", "/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings", $$"""
            {"metadata":{"name":"ci"},"roleRef":{"kind":"ClusterRole","name":"edit"},
             "subjects":[{"kind":"User","name":"system:ci:default:shop:{{issued.Text("id")}}"}]}
            """);
        client.DefaultRequestHeaders.Authorization = new("Bearer", issued.Text("token"));

        Assert.Equal(403, (await ServerFixture.SendAsync(client, "POST", CiIdentity.TokensPath, Request)).Code);
        var ofAccount = await ServerFixture.SendAsync(client, "POST", $"{Accounts}/shop-ci/token", """{"spec":{}}""");
        using var watch = new StreamReader(await client.GetStreamAsync($"{Accounts}?watch=true", stop));
        time.Advance(TimeSpan.FromSeconds(600));
        await Assert.ThrowsAnyAsync<IOException>(() => watch.ReadToEndAsync().OrTimeoutAsync());
        Assert.Equal(401, (await ServerFixture.SendAsync(client, "GET", Accounts)).Code);
        client.DefaultRequestHeaders.Authorization = new("Bearer", ofAccount.Response.Text("status", "token"));
        Assert.Equal(403, (await ServerFixture.SendAsync(client, "GET", Accounts)).Code);
    }

    [Fact]
    public async Task A_cached_token_expires_and_an_older_key_still_verifies()
    {
        var store = new LocalStore();
        var time = new FakeTimeProvider(DateTimeOffset.UnixEpoch.AddYears(56));
        var old = RandomNumberGenerator.GetBytes(32);
        var current = Enumerable.Repeat((byte)0xff, 32).ToArray();
        byte[][] onlyOld = [old], both = [current, old];
        var before = new TokenIssuer(() => onlyOld, time);
        await using var host = await ApiServerHost.StartAsync(
            ServerFixture.Options() with { TokenKeys = () => both, Time = time }, store, CancellationToken.None);
        await host.Ready.OrTimeoutAsync();
        using var client = server.Client(ServerFixture.AdminToken);
        client.BaseAddress = host.Addresses[0];
        var uid = (await ServerFixture.SendAsync(client, "POST", "/api/v1/namespaces/default/serviceaccounts",
            """{"metadata":{"name":"robot"}}""")).Response.Text("metadata", "uid");
        var account = new BoundObject(new(ServiceAccount.Resource, "default", "robot"), uid);
        var (token, expires) = before.IssueForAccount(account, [], [ServiceAccountTokens.Issuer], 600);
        client.DefaultRequestHeaders.Authorization = new("Bearer", token);

        time.SetUtcNow(expires.AddSeconds(-1));
        Assert.Equal(200, (await ServerFixture.SendAsync(client, "GET", "/api")).Code);
        time.SetUtcNow(expires);
        Assert.Equal(401, (await ServerFixture.SendAsync(client, "GET", "/api")).Code);
    }

    [Fact]
    public async Task Deleting_an_account_ends_its_open_watch_and_notifies_its_sessions()
    {
        var uid = await CreateAccountAsync();
        await CreateAsync($"/apis/rbac.authorization.k8s.io/v1/namespaces/{_namespace}/rolebindings", "robot", $$"""
            ,"roleRef":{"kind":"ClusterRole","name":"cluster-admin"},
            "subjects":[{"kind":"ServiceAccount","name":"robot","namespace":"{{_namespace}}"}]
            """);
        using var client = server.Client(await TokenAsync());
        using var watch = new StreamReader(await client.GetStreamAsync($"{Root}/serviceaccounts?watch=1"));
        Assert.Contains("ADDED", await watch.ReadLineAsync());
        var session = new Caller("robot", []) { Credential = $"serviceaccounts/{_namespace}/robot/{uid}" };
        var revoked = new TaskCompletionSource();
        using var watcher = server.Host.Revocations.Watch(session, revoked.SetResult);
        Assert.False(await server.Host.Revocations.IsRevokedAsync(session, CancellationToken.None));

        await server.SendAsync("DELETE", $"{Root}/serviceaccounts/robot");
        await Assert.ThrowsAnyAsync<IOException>(() => watch.ReadToEndAsync().OrTimeoutAsync());
        await revoked.Task.OrTimeoutAsync();
        Assert.True(await server.Host.Revocations.IsRevokedAsync(session, CancellationToken.None));
    }

    private static string BoundTo(string kind, string name, string uid = "") =>
        $$""" "boundObjectRef":{"apiVersion":"v1","kind":"{{kind}}","name":"{{name}}","uid":"{{uid}}"}""";

    private async Task<string> CreateAccountAsync()
    {
        _namespace = await server.NewNamespaceAsync();
        return await CreateAsync($"{Root}/serviceaccounts", "robot");
    }

    private Task<string> CreatePodAsync(string name, string node, string more = "", string account = "robot") =>
        CreateAsync($"{Root}/pods", name, $$"""
            ,"spec":{ {{more}} "nodeName":"{{node}}","serviceAccountName":"{{account}}",
            "containers":[{"name":"c","image":"i"}]}
            """);

    /// <returns>The object's UID.</returns>
    private async Task<string> CreateAsync(string collection, string name, string more = "")
    {
        var (code, created) = await server.SendAsync(
            "POST", collection, $$"""{"metadata":{"name":"{{name}}"} {{more}} }""");
        Assert.True(code == 201, created?.ToJsonString());
        return created.Text("metadata", "uid");
    }

    private Task<(int Code, JsonNode? Response)> RequestAsync(HttpClient client, string spec) =>
        ServerFixture.SendAsync(client, "POST", $"{Root}/serviceaccounts/robot/token", $$"""{"spec":{ {{spec}} } }""");

    private async Task<string> TokenAsync(string spec = "")
    {
        var (code, response) = await RequestAsync(server.Admin, spec);
        Assert.True(code == 201, response?.ToJsonString());
        return response.Text("status", "token");
    }

    private async Task<JsonObject?> ReviewAsync(string token, string audiences) => (await server.SendAsync(
        "POST", Reviews, $$"""{"spec":{"token":"{{token}}","audiences":[{{audiences}}]} }"""))
        .Response.Object("status");

    private async Task<int> StatusWithAsync(string token)
    {
        using var client = server.Client(token);
        return (await ServerFixture.SendAsync(client, "GET", "/api")).Code;
    }
}
