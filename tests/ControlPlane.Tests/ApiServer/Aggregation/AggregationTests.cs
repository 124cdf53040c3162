using System.Net.WebSockets;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.ApiServer.Aggregation;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Harness;
using ControlPlane.Harness.Backends;
using ControlPlane.Replica;
using ControlPlane.Tests.ApiServer.Backends;
using ControlPlane.Tests.ApiServer.Writes;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Tests.ApiServer.Aggregation;

public sealed class AggregationTests : IAsyncLifetime
{
    private const string Api = "/apis/example.com/v1";
    private const string Aggregated = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

    private static readonly Caller Alice = new("alice", [Caller.Masters, "a, b"])
    {
        Extra = new Caller("", []).Extra.Add("example.com/Key", ["1", "2"]),
    };

    private readonly CertificateAuthority _authority = CertificateAuthority.Create(DateTimeOffset.UtcNow);
    private FakeBackend _backend = null!;
    private ApiServerHost _host = null!;
    private HttpClient _http = null!;

    public async ValueTask InitializeAsync()
    {
        _backend = await FakeBackend.StartAsync();
        _host = await ApiServerHost.StartAsync(ServerFixture.Options() with
        {
            Tokens = new Dictionary<string, Caller> { ["alice"] = Alice, ["joe"] = new("joe", []) },
            FrontProxy = new(_authority),
        }, new LocalStore(), default);
        await _host.Ready.OrTimeoutAsync();
        _host.Backends.Dialer = (_, cancellationToken) => BackendClientTests.DialAsync(_backend, cancellationToken);
        _http = new() { BaseAddress = _host.Addresses[0], Timeout = TestTimeout.Value };
        _http.DefaultRequestHeaders.Authorization = new("Bearer", "alice");
        await PostAsync(
            "/api/v1/namespaces/default/services", "metadata: {name: backend}, spec: {ports: [{port: 443}]}");
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await _host.DisposeAsync();
        await _backend.DisposeAsync();
    }

    [Fact]
    public async Task An_authorized_request_reaches_the_backend_with_the_true_user_and_the_front_proxy_certificate()
    {
        var seen = new List<(Dictionary<string, string?[]> Headers, X509Certificate2 Certificate)>();
        _backend.Routes[$"{Api}/widgets"] = http =>
        {
            seen.Add((http.Request.Headers.ToDictionary(one => one.Key.ToLowerInvariant(), one => one.Value.ToArray()),
                new(http.Connection.ClientCertificate!)));
            return http.Request.Body.CopyToAsync(http.Response.Body);
        };
        await RegisterAsync("example.com", "v1", "Passed");
        foreach (var name in (string[])["X-Remote-User", "x-remote-group", "X-Remote-Uid", "X-Remote-Extra-Scopes"])
        {
            _http.DefaultRequestHeaders.Add(name, "forged");
        }

        Assert.Equal("body", $"{(await SendAsync("POST", $"{Api}/widgets", "body")).Response}");
        Assert.Equal(400, (await SendAsync("GET", $"{Api}/widgets/a%2Fb")).Code);
        _http.DefaultRequestHeaders.Authorization = new("Bearer", "joe");
        Assert.Equal(403, (await SendAsync("GET", $"{Api}/widgets")).Code);
        _http.DefaultRequestHeaders.Authorization = new("Bearer", "alice");

        var (headers, certificate) = Assert.Single(seen);
        Assert.Equal("alice", Assert.Single(headers["x-remote-user"]));
        Assert.Equal(Alice.Groups, headers["x-remote-group"].Where(group => group != Caller.Authenticated));
        Assert.Equal("1|2", string.Join('|', headers["x-remote-extra-example.com%2f%4bey"]));
        Assert.DoesNotContain("forged", headers.Values.SelectMany(values => values));
        Assert.DoesNotContain("authorization", headers.Keys);

        var published = await WaitAsync(ConfigMap.Resource, "extension-apiserver-authentication", _ => true);
        var authority = published.Text("data", "requestheader-client-ca-file");
        Assert.True(Verifies(authority));
        Assert.False(Verifies(_authority.CertificatePem));
        // Another server derives its own copy of the CA.
        var other = new FrontProxyIdentity(_authority);
        Assert.True(other.IsAuthority(authority) && Verifies(other.AuthorityPem));

        bool Verifies(string pem)
        {
            using var chain = new X509Chain { ChainPolicy = Trust.Only([X509Certificate2.CreateFromPem(pem)]) };
            return chain.Build(certificate);
        }
    }

    [Fact]
    public async Task Watches_and_upgrades_are_streamed_and_redirects_are_not_passed_on()
    {
        _backend.Routes[$"{Api}/widgets"] = async http =>
        {
            await http.Response.WriteAsync("first\n");
            await new TaskCompletionSource().Task.WaitAsync(http.RequestAborted);
        };
        _backend.Routes[$"{Api}/widgets/a/console"] = async http =>
        {
            using var socket = await http.WebSockets.AcceptWebSocketAsync();
            await socket.SendAsync("hello"u8.ToArray(), WebSocketMessageType.Text, true, default);
            await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, default);
        };
        _backend.Routes[$"{Api}/widgets/a"] = http =>
        {
            http.Response.Redirect("/api/v1/secrets");
            return Task.CompletedTask;
        };
        await RegisterAsync("example.com", "v1", "Passed");
        using var watch = new StreamReader(await _http.GetStreamAsync($"{Api}/widgets?watch=1"));
        Assert.Equal("first", await watch.ReadLineAsync().OrTimeoutAsync());
        using var client = new ClientWebSocket();
        await client.ConnectAsync(new($"ws://{_host.Addresses[0].Authority}{Api}/widgets/a/console"), _http, default);
        Assert.Equal(5, (await client.ReceiveAsync(new byte[16], default)).Count);
        Assert.Equal(503, (await SendAsync("GET", $"{Api}/widgets/a")).Code);
    }

    [Fact]
    public async Task Discovery_includes_aggregated_APIs_and_marks_a_dead_one_as_stale()
    {
        const string Schema = $"/openapi/v3{Api}?hash=1";
        _backend.Routes["/openapi/v3"] = http => http.Response.WriteAsync(
            $$"""{"paths":{"{{Api[1..]}}":{"serverRelativeURL":"{{Schema}}"} } }""");
        _backend.Routes[$"/openapi/v3{Api}"] = http => http.Response.WriteAsync("schema");
        await Task.WhenAll(
            RegisterAsync("example.com", "v1", "Passed"), RegisterAsync("example.com", "v2", "FailedDiscoveryCheck"));

        var group = (await GetAsync("/apis", Aggregated)).Items("items").Last();
        Assert.Equal(
            ["v2 Stale", "v1 Current"], group.Items("versions").Select(one => $"{one["version"]} {one["freshness"]}"));
        var widgets = Assert.Single(group.Items("versions").Last().Items("resources"));
        Assert.Equal("Widget", widgets.Text("responseKind", "kind"));
        Assert.Equal("console", Assert.Single(widgets.Items("subresources")).Text("subresource"));
        Assert.Equal(2, (await GetAsync("/apis")).Items("groups").Last().Count("versions"));
        Assert.Equal("v2", (await GetAsync("/apis/example.com")).Text("preferredVersion", "version"));
        Assert.Equal(2, (await GetAsync(Api)).Count("resources"));
        Assert.Contains(Api, (await GetAsync("/")).Texts("paths"));
        Assert.Contains(Schema, await _http.GetStringAsync("/openapi/v3"));
        Assert.Equal("schema", await _http.GetStringAsync(Schema));
        var (code, dead) = await SendAsync("GET", "/apis/example.com/v2/widgets");
        Assert.Equal(503, code);
        Assert.StartsWith("APIService v2.example.com is unavailable", dead.Text("message"));

        await SendAsync("DELETE", ApiServiceRegistry.Resource.Path(null));
        Assert.Equal(404, (await SendAsync("GET", "/apis/example.com")).Code);
    }

    [Fact]
    public async Task The_built_in_metrics_are_served_until_an_installed_APIService_is_available()
    {
        const string Nodes = "/apis/metrics.k8s.io/v1beta1/nodes";
        _backend.Routes[Nodes] = http => http.Response.WriteAsync("installed");
        await RegisterAsync("metrics.k8s.io", "v1beta1", "ServiceNotFound");
        Assert.Equal("NodeMetricsList", (await GetAsync(Nodes)).Text("kind"));
        Assert.DoesNotContain("Stale", $"{await GetAsync("/apis", Aggregated)}");
        await SendAsync("DELETE", ApiServiceRegistry.Resource.Path(null));
        await RegisterAsync("metrics.k8s.io", "v1beta1", "Passed");
        Assert.Equal("installed", await _http.GetStringAsync(Nodes));
    }

    [Theory]
    [InlineData("", "v1")]
    [InlineData("apps", "v1")]
    [InlineData("apiregistration.k8s.io", "v9")]
    public async Task An_APIService_cannot_take_over_a_built_in_group(string group, string version)
    {
        var (code, status) =
            await PostAsync(ApiServiceRegistry.Resource.Path(null), Service(group, version, "backend"));
        Assert.Equal(422, code);
        Assert.Contains("this server serves the group itself", status.Text("message"));
    }

    [Theory]
    [InlineData("a\r\nX-Remote-Group: system:masters")]
    [InlineData(" admin")]
    public void A_name_that_a_header_would_change_is_rejected(string name)
    {
        using var request = new HttpRequestMessage();
        Assert.Throws<ApiException>(() => RemoteUserHeaders.Set(request.Headers, new(name, [])));
    }

    private static string Service(string group, string version, string service) =>
        $"metadata: {{name: '{version}.{group}'}}, spec: {{group: '{group}', version: {version}, versionPriority: 1,"
        + $" groupPriorityMinimum: 1, service: {{namespace: default, name: {service}}},"
        + $" caBundle: '{FakeBackend.CaBundle}'}}";

    // Registers an API whose condition will have the given reason, and waits for that.
    private async Task RegisterAsync(string group, string version, string reason)
    {
        if (reason == "Passed")
        {
            _backend.Routes[$"/apis/{group}/{version}"] = http =>
            {
                http.Response.ContentType = "application/json";
                return http.Response.WriteAsync("""
                    {"resources":[{"name":"widgets/console","verbs":["get"]},{"name":"widgets","kind":"Widget"}]}
                    """);
            };
        }

        var (code, response) = await PostAsync(ApiServiceRegistry.Resource.Path(null),
            Service(group, version, reason == "ServiceNotFound" ? "absent" : "backend"));
        Assert.True(code == 201, $"{response}");
        await WaitAsync(ApiServiceRegistry.Resource, $"{version}.{group}",
            one => one.Items("status", "conditions").SingleOrDefault().Text("reason") == reason);
    }

    private async Task<JsonObject> WaitAsync(ResourceDescriptor resource, string name, Func<JsonObject, bool> isDone)
    {
        using var deadline = TestTimeout.CreateSource();
        await foreach (var change in _host.Client.WatchAsync(resource, new(), 1, deadline.Token))
        {
            if (change is { Type: not WatchEventType.Deleted, Object: { } item }
                && item.Name == name && isDone(item.ToDocument())
                && (await SendAsync("GET", resource.Path(item.Namespace, name))).Response is JsonObject current
                && current.Text("metadata", "uid") == item.Uid)
            {
                return current;
            }
        }

        throw new TimeoutException(name);
    }

    private Task<(int Code, JsonNode? Response)> SendAsync(string method, string path, string? body = null) =>
        ServerFixture.SendAsync(_http, method, path, body);

    private Task<(int Code, JsonNode? Response)> PostAsync(string path, string members) =>
        SendAsync("POST", path, TestPipeline.Parse(members).ToJsonString());

    private async Task<JsonNode?> GetAsync(string path, string? accept = null) =>
        (await ServerFixture.SendAsync(_http, "GET", path, accept: accept)).Response;
}
