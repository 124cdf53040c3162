using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Http;
using ControlPlane.Cli.Hosting;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Server.Security;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Security;

/// <summary>Hosts ask a server for the cluster's keys over TLS, as <c>controlplane setup</c> does.</summary>
public sealed class ServerJoiningTests : IAsyncLifetime
{
    private static readonly string Request = $$"""{"name":"s2","hostSecret":"{{new string('a', 64)}}"}""";

    private readonly string _directory = Directory.CreateTempSubdirectory("server-joining").FullName;
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow);
    private readonly LocalStore _store = new();
    private PkiDirectory _identity = null!;
    private ApiServerHost _host = null!;

    private ClientConfig Admin => new()
    {
        Servers = [_host.Addresses[0]],
        ClientCertificate = _identity.Admin.ToCertificate,
        CertificateAuthorities = [_identity.Authority],
    };

    public async ValueTask InitializeAsync()
    {
        _identity = SharedPki.CopyTo(Path.Combine(_directory, "s1"), ["127.0.0.1"], _time);
        var options = new ApiServerOptions
        {
            Listen = [new IPEndPoint(IPAddress.Loopback, 0)],
            ServerCertificate = _identity.Certificate,
            ClientTrust = _identity.Trust,
            AuthorityPem = () => _identity.AuthorityPem,
            Nodes = _identity.Nodes,
            Servers = new ServerAuthority(_identity, _time),
        };
        _host = await ApiServerHost.StartAsync(options, _store, CancellationToken.None);
        await _host.Ready.OrTimeoutAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _host.DisposeAsync();
        Directory.Delete(_directory, true);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_token_yields_the_shared_keys_to_one_of_several_racing_hosts_until_it_expires()
    {
        var rotated = _identity.Keys.Prepare(_identity.Keys.Active.WithNewTokenKey());
        Assert.True(_identity.TryReplace(_identity.Keys, rotated, []));
        var token = await CreateTokenAsync();
        string[] hosts = ["s2", "s3", "s4", "s5"];
        var errors = await Task.WhenAll(hosts.Select(host => ErrorOfFetchAsync(host, token)));

        var winner = Assert.Single(hosts, host => PkiDirectory.ExistsIn(Path.Combine(_directory, host)));
        Assert.All(errors.OfType<string>(), error => Assert.Contains($"by the host {winner}, from 127.0.0.1", error));
        var directory = Path.Combine(_directory, winner);
        Assert.Equal(["ca.crt", "ca.key", "encryption.keys", "keyring.json"],
            Directory.GetFiles(directory, "*", SearchOption.AllDirectories).Select(Path.GetFileName).Order());
        var joined = PkiDirectory.OpenOrCreate(directory, [], _time);
        Assert.Equal(rotated.Version, joined.Keys.Version);

        // The name proves nothing.
        Directory.Delete(directory, recursive: true);
        Assert.Contains("already used", await ErrorOfFetchAsync(winner, token));

        // A host whose response was lost asks again with its secret.
        var second = await DiscoverAsync(await CreateTokenAsync());
        var response = await PostAsync(second, IServerAuthority.JoinPath, Request);
        Assert.Contains("PRIVATE KEY", response.Text("files", "ca.key"));
        _time.Advance(TimeSpan.FromMinutes(14));
        Assert.Equal(200, await CodeAsync(second, IServerAuthority.JoinPath, Request));
        var unused = await CreateTokenAsync();
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal(401, await CodeAsync(second, IServerAuthority.JoinPath, Request));
        _time.Advance(TimeSpan.FromMinutes(14));
        Assert.Contains("it has expired", await ErrorOfFetchAsync("s6", unused));
    }

    [Fact]
    public async Task No_other_credential_yields_a_key_or_a_token_and_a_token_opens_nothing_else()
    {
        var nodeToken = _identity.Nodes.IssueJoinToken(TimeSpan.FromHours(1), "s2").Token;
        var joining = await DiscoverAsync(nodeToken);
        var node = Admin with { ClientCertificate = _identity.IssueNode(new("n1")).ToCertificate };
        var server = await DiscoverAsync(await CreateTokenAsync());
        foreach (var other in (ClientConfig[])[joining, node, Admin, Admin with { ClientCertificate = null }])
        {
            Assert.Contains(await CodeAsync(other, IServerAuthority.JoinPath, Request), (int[])[401, 403]);
        }

        foreach (var other in (ClientConfig[])[joining, node, server])
        {
            Assert.Equal(403, await CodeAsync(other, ServerJoinEndpoint.TokensPath, "{}"));
        }

        var relabeled = nodeToken.Insert(65, IServerAuthority.TokenPrefix);
        Assert.Contains("do not accept", await ErrorOfFetchAsync("s2", relabeled));
        string[] paths =
        [
            INodeAuthority.JoinPath, JoinEndpoint.TokensPath, ServerRoutes.DashboardLinks,
            ServerRoutes.Root + "members", "/api/v1/namespaces/default/secrets",
            "/apis/authentication.k8s.io/v1/selfsubjectreviews",
        ];
        foreach (var path in paths) Assert.Equal(403, await CodeAsync(server, path, "{}"));

        // Invalid requests do not use the token up.
        Assert.Equal(400, await CodeAsync(server, IServerAuthority.JoinPath, """{"name":"s2","hostSecret":"a"}"""));
        Assert.Equal(400, await CodeAsync(server, IServerAuthority.JoinPath, Request.Replace("s2", "S 2")));
        Assert.Equal(200, await CodeAsync(server, IServerAuthority.JoinPath, Request));
    }

    [Fact]
    public async Task A_token_is_short_lived_and_goes_only_to_its_cluster_over_TLS()
    {
        Assert.Equal(400, await CodeAsync(Admin, ServerJoinEndpoint.TokensPath, """{"lifetimeSeconds":3601}"""));
        var token = JoinToken.Parse(await CreateTokenAsync());
        var plain = await Assert.ThrowsAsync<UserException>(
            () => token.DiscoverAsync($"http://{_host.Addresses[0].Authority}", CancellationToken.None));
        Assert.Contains("without TLS", plain.Message);
        var foreign = PkiDirectory.OpenOrCreate(Path.Combine(_directory, "foreign"), [], _time);
        var foreignToken = new ServerAuthority(foreign, _time).IssueToken(TimeSpan.FromHours(1)).Token;
        Assert.Contains("a different cluster", await ErrorOfFetchAsync("s2", foreignToken));
    }

    private static async Task<JsonNode?> PostAsync(ClientConfig config, string path, string body)
    {
        using var connection = new ApiConnection(config);
        return JsonNode.Parse(await connection.FetchAsync(HttpMethod.Post, path, Encoding.UTF8.GetBytes(body)));
    }

    private static async Task<int> CodeAsync(ClientConfig config, string path, string body)
    {
        var error = await Record.ExceptionAsync(() => PostAsync(config, path, body));
        return error is null ? 200 : Assert.IsType<ApiException>(error).Status.Code;
    }

    private async Task<string> CreateTokenAsync() =>
        (await PostAsync(Admin, ServerJoinEndpoint.TokensPath, "{}")).Text("token");

    private Task<ClientConfig> DiscoverAsync(string token) =>
        JoinToken.Parse(token).DiscoverAsync(_host.Addresses[0].ToString(), CancellationToken.None);

    private async Task<string?> ErrorOfFetchAsync(string host, string token)
    {
        var directory = Path.Combine(_directory, host);
        var error = await Record.ExceptionAsync(
            async () => await ClusterKeys.FetchAsync(directory, host, await DiscoverAsync(token), default));
        Assert.Equal(error is null, PkiDirectory.ExistsIn(directory));
        return error is null ? null : Assert.IsType<UserException>(error).Message;
    }
}
