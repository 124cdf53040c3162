using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Api.Kinds.Csi;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Cli.Hosting;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Server.Security;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using PkiDirectory = ControlPlane.Server.Security.PkiDirectory;

namespace ControlPlane.Tests.Security;

/// <summary>An agent joins a server over TLS with a join token, as <c>controlplane agent</c> does.</summary>
public sealed class JoiningTests : IAsyncLifetime
{
    private readonly string _directory = Directory.CreateTempSubdirectory("joining").FullName;
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow);
    private PkiDirectory _identity = null!;
    private ApiServerHost _host = null!;

    public async ValueTask InitializeAsync()
    {
        _identity = SharedPki.CopyTo(Path.Combine(_directory, "server"), ["127.0.0.1"], _time);
        _host = await ApiServerHost.StartAsync(
            new ApiServerOptions
            {
                Listen = [new IPEndPoint(IPAddress.Loopback, 0)],
                ServerCertificate = _identity.Certificate,
                ClientTrust = _identity.Trust,
                AuthorityPem = () => _identity.AuthorityPem,
                Nodes = _identity.Nodes,
            },
            new LocalStore(),
            CancellationToken.None);
        await _host.Ready.OrTimeoutAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _host.DisposeAsync();
        Directory.Delete(_directory, true);
    }

    // Connects with a certificate of the cluster's CA whose lifetime is a year.
    private ApiConnection Connect(string subject, int daysLeft, List<string> warnings)
    {
        var pki = Path.Combine(_directory, "server", "pki");
        using var authority = X509Certificate2.CreateFromPemFile($"{pki}/ca.crt", $"{pki}/ca.key");
        var signer = authority.GetECDsaPrivateKey() is { } curve ? X509SignatureGenerator.CreateForECDsa(curve)
            : X509SignatureGenerator.CreateForRSA(authority.GetRSAPrivateKey()!, RSASignaturePadding.Pkcs1);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var end = _time.GetUtcNow().AddDays(daysLeft);
        var certificate = new CertificateRequest(subject, key, HashAlgorithmName.SHA256)
            .Create(authority.SubjectName, signer, end.AddDays(-365), end, [1]).CopyWithPrivateKey(key);
        var config = new ClientConfig
        {
            Servers = [_host.Addresses[0]],
            ClientCertificate = () => certificate,
            CertificateAuthorities = [_identity.Authority],
        };
        return new ApiConnection(config) { OnWarning = warnings.Add };
    }

    [Fact]
    public async Task A_token_is_exchanged_for_a_node_certificate_that_is_reused_on_restart()
    {
        var directory = Path.Combine(_directory, "agent");
        var joined = await JoinAsync(
            directory, "worker-1", _identity.Nodes.IssueJoinToken(TimeSpan.FromHours(1)).Token);
        using (var connection = new ApiConnection(joined.Config))
        {
            var client = new HttpResourceClient(connection);
            await client.CreateAsync(Node.Resource, null, """{"metadata":{"name":"worker-1"}}"""u8.ToArray(),
                WriteQuery.Default, CancellationToken.None);
            var rejection = await Assert.ThrowsAsync<ApiException>(() =>
                client.CreateAsync(Node.Resource, null, """{"metadata":{"name":"worker-2"}}"""u8.ToArray(),
                    WriteQuery.Default, CancellationToken.None));
            Assert.Equal(403, rejection.Status.Code);
        }

        Assert.NotNull(NodeCredentials.Open(directory, new("worker-1"), null, _time));
        Assert.Null(NodeCredentials.Open(directory, new("worker-2"), null, _time));
        _time.Advance(TimeSpan.FromDays(400));
        Assert.Null(NodeCredentials.Open(directory, new("worker-1"), null, _time));
    }

    [Fact]
    public async Task Only_a_certificate_that_an_administrator_requested_is_verified_also_after_its_renewal()
    {
        var byToken = await JoinAsync("agent", "n1", _identity.Nodes.IssueJoinToken(TimeSpan.FromHours(1)).Token);
        using var admin = Connect("CN=admin, O=system:masters", daysLeft: 300, []);
        var byAdmin = await RequestAsync(admin.Config);
        NodeCredentials[] all =
            [byToken, await RequestAsync(byToken.Config), byAdmin, await RequestAsync(byAdmin.Config)];
        Assert.Equal([false, false, true, true],
            all.Select(one => one.Config.ClientCertificate!().Subject.Contains(Caller.VerifiedNodes)));

        Task<NodeCredentials> RequestAsync(ClientConfig caller) =>
            NodeCredentials.JoinAsync(_directory, new("n1"), caller, _time, CancellationToken.None);
    }

    [Fact]
    public async Task An_expired_certificate_is_named_with_its_date_and_the_remedy()
    {
        var directory = Path.Combine(_directory, "agent");
        var joined = await JoinAsync(directory, "a1", _identity.Nodes.IssueJoinToken(TimeSpan.FromHours(1)).Token);
        Assert.Null(NodeCredentials.ExpiryOf(directory, new("a1"), _time));
        var end = $"expired on {joined.Config.ClientCertificate!().NotAfter.ToUniversalTime():yyyy-MM-dd}";
        _time.Advance(TimeSpan.FromDays(400));
        Assert.Matches($"{end}.*token create --node a1", NodeCredentials.ExpiryOf(directory, new("a1"), _time));

        // The server closes the connection, as it does not know the issuer.
        using var key = ECDsa.Create();
        var now = DateTimeOffset.UtcNow;
        using var expired = new CertificateRequest("CN=admin", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(now.AddDays(-9), now.AddDays(-2));
        using var connection = new ApiConnection(
            joined.Config with { ClientCertificate = () => expired, ClientCertificateContext = null });
        var error = await Assert.ThrowsAsync<ServerUnreachableException>(
            () => connection.FetchAsync(HttpMethod.Get, "/api"));
        Assert.Contains($"expired on {now.AddDays(-2):yyyy-MM-dd}", error.Message);
        using var down = new ApiConnection(
            connection.Config with { Servers = [new Uri($"https://127.0.0.1:{Scratch.FreePorts(1)[0]}")] });
        error = await Assert.ThrowsAsync<ServerUnreachableException>(() => down.FetchAsync(HttpMethod.Get, "/api"));
        Assert.Contains($"expired on {now.AddDays(-2):yyyy-MM-dd}", error.Message);
    }

    [Theory]
    [InlineData("CN=admin, O=system:masters", "copy the current kubeconfig")]
    [InlineData("CN=system:node:a, O=system:nodes", "token create")]
    [InlineData("CN=alice", "request a new one")]
    public async Task An_expired_certificate_of_the_cluster_gets_a_401_with_its_date(string subject, string remedy)
    {
        using var connection = Connect(subject, daysLeft: -2, []);
        foreach (var path in (string[])["/api/v1/nodes", "/version", "/controlplane/v1/members"])
        {
            var error = await Assert.ThrowsAsync<ApiException>(() => connection.FetchAsync(HttpMethod.Get, path));
            Assert.Equal(401, error.Status.Code);
            Assert.Matches($"expired on {_time.GetUtcNow().AddDays(-2):yyyy-MM-dd}.*{remedy}", error.Message);
        }
    }

    [Theory]
    [InlineData(29, 1)]
    [InlineData(31, 0)]
    public async Task Responses_announce_the_expiry_of_a_certificate_for_thirty_days(int daysLeft, int warningCount)
    {
        var warnings = new List<string>();
        using var connection = Connect("CN=admin, O=system:masters", daysLeft, warnings);
        await connection.FetchAsync(HttpMethod.Get, "/api/v1/nodes");
        Assert.Equal(warningCount, warnings.Count(warning => warning.Contains("certificate expires on")));
    }

    [Fact]
    public async Task A_certificate_that_is_not_valid_yet_fails_the_handshake()
    {
        using var connection = Connect("CN=admin, O=system:masters", daysLeft: 400, []);
        await Assert.ThrowsAsync<ServerUnreachableException>(() => connection.FetchAsync(HttpMethod.Get, "/api"));
    }

    [Fact]
    public async Task A_token_is_valid_only_for_joining()
    {
        var config = await JoinToken.Parse(_identity.Nodes.IssueJoinToken(TimeSpan.FromHours(1)).Token)
            .DiscoverAsync(_host.Addresses[0].ToString(), CancellationToken.None);
        using var connection = new ApiConnection(config);
        foreach (var path in (string[])["/api/v1/secrets", "/api/v1/pods", "/api/v1/nodes", "/controlplane/v1/members"])
        {
            Assert.Equal(
                403, (await Assert.ThrowsAsync<ApiException>(() =>
                    connection.FetchAsync(HttpMethod.Get, path))).Status.Code);
        }
    }

    [Fact]
    public async Task A_token_cannot_claim_an_existing_node()
    {
        await _host.Client.CreateAsync(Node.Resource, null, """{"metadata":{"name":"taken"}}"""u8.ToArray(),
            WriteQuery.Default, CancellationToken.None);
        await _host.Client.CreateAsync(Node.Resource, null, """{"metadata":{"name":"farm-00001"}}"""u8.ToArray(),
            WriteQuery.Default, CancellationToken.None);
        var token = _identity.Nodes.IssueJoinToken(TimeSpan.FromHours(1)).Token;
        Assert.Contains(
            "kubectl delete node taken",
            (await Assert.ThrowsAsync<UserException>(() => JoinAsync("a", "taken", token))).Message,
            StringComparison.Ordinal);
        Assert.Contains("node farm-00001 already exists",
            (await Assert.ThrowsAsync<UserException>(() => JoinAsync("a", "farm-*", token))).Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_token_cannot_claim_the_name_of_a_deleted_node_until_its_volumes_are_detached()
    {
        await _host.Client.CreateAsync(CsiKinds.Attachments, null, """
            {"metadata":{"name":"disk"},"spec":{"attacher":"d","nodeName":"lost","source":{"persistentVolumeName":"v"}}}
            """u8.ToArray(), WriteQuery.Default, CancellationToken.None);
        var token = _identity.Nodes.IssueJoinToken(TimeSpan.FromHours(1)).Token;
        var rejection = await Assert.ThrowsAsync<UserException>(() => JoinAsync("a", "lost", token));
        Assert.Contains("kubectl delete volumeattachment disk", rejection.Message);

        await JoinAsync("b", "other", token);
        await _host.Client.DeleteAsync(new(CsiKinds.Attachments, null, "disk"), new(), CancellationToken.None);
        await JoinAsync("a", "lost", token);
    }

    [Fact]
    public void A_token_of_the_old_form_is_rejected_with_the_upgrade_steps() => Assert.Contains(
        "old, non-expiring format",
        Assert.Throws<UserException>(() => JoinToken.Parse($"{new string('a', 64)}.{new string('b', 32)}")).Message);

    [Fact]
    public void The_kubeconfig_has_an_rsa_key_and_follows_the_port_and_the_certificate()
    {
        var path = Path.Combine(_directory, "kubeconfig");
        var oldAdmin = _identity.IssueNode(new("any"));
        File.WriteAllText(Path.Combine(_directory, "server/pki/admin.crt"), oldAdmin.CertificatePem);
        File.WriteAllText(Path.Combine(_directory, "server/pki/admin.key"), oldAdmin.KeyPem);
        AdminKubeConfig.Write(path, [new("https://public.example:6443")], _identity);
        var reopened = PkiDirectory.OpenOrCreate(Path.Combine(_directory, "server"), [], _time);

        var config = KubeConfig.Load(AdminKubeConfig.Refresh(path, new("https://127.0.0.1:6443"), reopened)).Resolve();
        Assert.Equal("public.example", config.Servers[0].Host);
        Assert.Equal(reopened.Admin.CertificatePem, config.ClientCertificate!().ExportCertificatePem());
        Assert.Equal(2048, config.ClientCertificate().GetRSAPrivateKey()?.KeySize);
        config = KubeConfig.Load(AdminKubeConfig.Refresh(path, new("https://127.0.0.1:7443"), reopened)).Resolve();
        Assert.Equal(7443, config.Servers[0].Port);
    }

    [Fact]
    public async Task An_expired_or_altered_token_is_rejected_with_the_command_to_create_a_new_one()
    {
        var token = _identity.Nodes.IssueJoinToken(TimeSpan.FromHours(1)).Token;
        var parts = token.Split('.');
        var longer = $"{parts[0]}.{long.Parse(parts[1]) + 86_400}.{parts[2]}.{parts[3]}";
        Assert.Contains(
            "controlplane token create",
            (await Assert.ThrowsAsync<UserException>(() => JoinAsync("a", "n", longer))).Message,
            StringComparison.Ordinal);
        _time.Advance(TimeSpan.FromHours(1));
        Assert.Contains(
            "controlplane token create",
            (await Assert.ThrowsAsync<UserException>(() => JoinAsync("a", "n", token))).Message,
            StringComparison.Ordinal);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task An_agent_renews_its_certificate_while_it_runs()
    {
        var joined = await JoinAsync(
            Path.Combine(_directory, "agent"), "worker-1", _identity.Nodes.IssueJoinToken(TimeSpan.FromHours(1)).Token);
        var first = joined.Config.ClientCertificate!().NotAfter;
        using var connection = new ApiConnection(joined.Config);
        using var stopping = new CancellationTokenSource();
        var renewed = new TaskCompletionSource<string>();
        // More than two thirds of the certificate's one-year lifetime.
        _time.Advance(TimeSpan.FromDays(300));
        var renewal = joined.RenewAsync(connection, new LineLogger(text => renewed.TrySetResult(text)), stopping.Token);
        Assert.StartsWith("the certificate of worker-1 was renewed",
            await renewed.Task.OrTimeoutAsync(), StringComparison.Ordinal);
        Assert.True(joined.Config.ClientCertificate!().NotAfter > first);
        await stopping.CancelAsync();
        await renewal;
    }

    [Fact]
    public async Task A_renewal_that_reaches_no_server_is_repeated_at_the_next_poll()
    {
        var joined = await JoinAsync("agent", "a", _identity.Nodes.IssueJoinToken(TimeSpan.FromHours(1)).Token);
        var down = new Uri($"https://127.0.0.1:{Scratch.FreePorts(1)[0]}");
        using var connection = new ApiConnection(joined.Config with { Servers = [down] });
        using var stopping = new CancellationTokenSource();
        var first = joined.Config.ClientCertificate!().NotAfter;
        _time.Advance(TimeSpan.FromDays(300));
        var hourLater = _time.GetUtcNow().AddMinutes(59);
        var renewal = joined.RenewAsync(connection, NullLogger.Instance, stopping.Token);
        await Eventually.BecomesAsync(() => Task.FromResult(connection.WhenReachable.IsCompleted), isUp => !isUp);

        connection.LearnServers(_host.Addresses);
        await Eventually.BecomesAsync(NextPollAsync, end => end > first);
        await stopping.CancelAsync();
        await renewal;

        Task<DateTime> NextPollAsync()
        {
            if (_time.GetUtcNow() < hourLater) _time.Advance(joined.PollInterval.Current);
            return Task.FromResult(joined.Config.ClientCertificate!().NotAfter);
        }
    }

    [Fact]
    public void A_request_with_another_kind_of_key_is_rejected()
    {
        using var key = RSA.Create(2048);
        var request = new CertificateRequest("CN=agent", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1)
            .CreateSigningRequestPem();
        Assert.Contains("P-256", Assert.Throws<FormatException>(() =>
            _identity.Nodes.IssueNode(new NodeScope("n"), request)).Message, StringComparison.Ordinal);
        Assert.Contains("not a PEM certificate request", Assert.Throws<FormatException>(() =>
            _identity.Nodes.IssueNode(new NodeScope("n"), "no")).Message, StringComparison.Ordinal);
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_stream_is_not_dialed_during_an_outage_until_the_API_reaches_a_server()
    {
        await JoinAsync("agent", "worker-1", _identity.Nodes.IssueJoinToken(TimeSpan.FromHours(1)).Token);
        var directory = Path.Combine(_directory, "agent");
        var down = $"127.0.0.1:{Scratch.FreePorts(1)[0]}";
        await using var connector = new AgentConnector(
            NodeCredentials.Open(directory, new("worker-1"), $"https://{down}", _time)!, NullLogger.Instance);
        var api = connector.Client.Connection;
        await Assert.ThrowsAsync<ServerUnreachableException>(() => api.FetchAsync(HttpMethod.Get, "/version"));

        // A dial fails on this scheme before it awaits anything.
        var dial = connector.Options(directory).ConnectStreamAsync!(new($"none://{down}"), CancellationToken.None);
        Assert.False(dial.IsCompleted);

        api.LearnServers(_host.Addresses);
        await api.FetchAsync(HttpMethod.Get, "/version");
        await Assert.ThrowsAsync<ArgumentException>(() => dial.OrTimeoutAsync());
    }

    [Fact]
    public async Task An_agent_resumes_its_TLS_session_with_its_identity_and_may_not_use_the_relay()
    {
        var joined = await JoinAsync("agent", "worker-1", _identity.Nodes.IssueJoinToken(TimeSpan.FromHours(1)).Token);
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var config = joined.Config with { Servers = [new($"https://{listener.LocalEndpoint}")] };
        var helloSizes = new List<int>();
        for (var round = 0; round < 3; round++)
        {
            using var connection = ApiConnection.ForAgent(config);
            var request = connection.Affinity!.OpenSocketAsync(ServerRoutes.AgentRelay, default);
            using var client = await listener.AcceptTcpClientAsync();
            using var server = new TcpClient("127.0.0.1", _host.Addresses[0].Port);
            _ = client.GetStream().CopyToAsync(server.GetStream());
            var header = new byte[5];
            await server.GetStream().ReadExactlyAsync(header);
            helloSizes.Add((header[3] << 8) | header[4]);
            await client.GetStream().WriteAsync(header);
            _ = server.GetStream().CopyToAsync(client.GetStream());
            var denial = await Assert.ThrowsAsync<ApiException>(() => request);
            Assert.Equal(403, denial.Status.Code);
            Assert.Contains("system:node:worker-1", denial.Message, StringComparison.Ordinal);
        }

        // A ServerHello that resumes a session has the extension pre_shared_key, which takes six bytes.
        Assert.Equal([0, 6, 6], helloSizes.Select(size => size - helloSizes[0]));
    }

    private async Task<NodeCredentials> JoinAsync(string directory, string nodes, string token)
    {
        var config = await JoinToken.Parse(token).DiscoverAsync(_host.Addresses[0].ToString(), CancellationToken.None);
        return await NodeCredentials.JoinAsync(
            Path.Combine(_directory, directory), new(nodes), config, _time, CancellationToken.None);
    }
}
