using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Writes;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Server.Hosting;

namespace ControlPlane.Tests.ApiServer;

/// <summary>
/// A Kestrel server on a free port over an in-memory store, shared by the tests of a class. Each test uses its own
/// namespace.
/// </summary>
public sealed class ServerFixture : IAsyncLifetime
{
    public const string AdminToken = "admin-token";
    public const string NodeToken = "node-token";
    public const string SimulatedToken = "simulated-token";
    public const string NobodyToken = "nobody-token";

    private int _namespaces;

    public LocalStore Store { get; } = new();

    public ApiServerOptions StartOptions { get; init; } = Options();

    public ApiServerHost Host { get; private set; } = null!;

    public HttpClient Admin { get; private set; } = null!;

    public Uri Address => Host.Addresses[0];

    public async ValueTask InitializeAsync()
    {
        Host = await ApiServerHost.StartAsync(StartOptions, Store, CancellationToken.None);
        await Host.Ready.OrTimeoutAsync();
        Admin = Client(AdminToken);
    }

    public async ValueTask DisposeAsync()
    {
        Admin.Dispose();
        await Host.DisposeAsync();
    }

    public static ApiServerOptions Options() => new()
    {
        Listen = [new IPEndPoint(IPAddress.Loopback, 0)],
        Tokens = new Dictionary<string, Caller>
        {
            [AdminToken] = new("admin", [Caller.Masters]),
            [NodeToken] = new("system:node:n1", [Caller.Nodes]),
            [SimulatedToken] = new("system:node:sim-*", [Caller.Nodes]),
            [NobodyToken] = new("joe", []),
        },
        AuthorityPem = () => "-----BEGIN CERTIFICATE-----\n",
        Yaml = new YamlCodec(),
    };

    /// <param name="token">Null for no credentials.</param>
    public HttpClient Client(string? token)
    {
        var client = new HttpClient { BaseAddress = Address, Timeout = TestTimeout.Value };
        if (token is not null) client.DefaultRequestHeaders.Authorization = new("Bearer", token);
        return client;
    }

    /// <summary>Creates a namespace and returns its name.</summary>
    public async Task<string> NewNamespaceAsync(string? name = null)
    {
        name ??= $"space-{Interlocked.Increment(ref _namespaces)}";
        var (code, response) = await SendAsync(
            "POST", "/api/v1/namespaces", $$$"""{"metadata":{"name":"{{{name}}}"}}""");
        Assert.True(code == 201, response?.ToJsonString());
        return name;
    }

    public Task<(int Code, JsonNode? Response)> SendAsync(
        string method,
        string path,
        string? body = null,
        string contentType = "application/json",
        string? accept = null) =>
        SendAsync(Admin, method, path, body, contentType, accept);

    public static async Task<(int Code, JsonNode? Response)> SendAsync(
        HttpClient client,
        string method,
        string path,
        string? body = null,
        string contentType = "application/json",
        string? accept = null)
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), path);
        if (body is not null)
        {
            request.Content = new ByteArrayContent(Encoding.UTF8.GetBytes(body));
            request.Content.Headers.TryAddWithoutValidation("Content-Type", contentType);
        }

        if (accept is not null) request.Headers.TryAddWithoutValidation("Accept", accept);
        using var response = await client.SendAsync(request);
        var text = await response.Content.ReadAsStringAsync();
        var isJson = response.Content.Headers.ContentType?.MediaType?.EndsWith(
            "json", StringComparison.Ordinal) == true;
        return (
            (int)response.StatusCode, text.Length == 0 ? null : isJson ? JsonNode.Parse(text) : JsonValue.Create(text));
    }

    /// <summary>Creates a ConfigMap with data and labels.</summary>
    public async Task<JsonObject> CreateConfigMapAsync(string @namespace, string name, string extra = "")
    {
        var (code, response) = await SendAsync(
            "POST", $"/api/v1/namespaces/{@namespace}/configmaps",
            $$$"""{"metadata":{"name":"{{{name}}}"{{{extra}}}}}""");
        Assert.True(code == 201, response?.ToJsonString());
        return (JsonObject)response!;
    }

    public static ResourceKey ConfigMapKey(string @namespace, string name) => new(ConfigMap.Resource, @namespace, name);

    internal static WriteRequest Write() =>
        new(Caller.Server, ControlPlane.Api.Schemas.FieldValidation.Strict, DryRun: false, []);
}
