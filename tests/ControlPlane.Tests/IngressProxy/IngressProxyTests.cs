using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.IngressProxy;
using ControlPlane.IngressProxy.Certificates;
using ControlPlane.IngressProxy.Listeners;
using ControlPlane.IngressProxy.Routing;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.IngressProxy;

/// <summary>The proxy in process, between real HTTP clients and servers on loopback.</summary>
public sealed class IngressProxyTests : IAsyncDisposable
{
    private readonly IngressForwarder _forwarder = new(TimeProvider.System, NullLogger.Instance);
    private readonly IngressCertificates _certificates = new(NullLogger.Instance);
    private readonly Stack<IAsyncDisposable> _servers = [];
    private readonly HttpClient _http;
    private string? _subject;

    public IngressProxyTests() => _http = new(new SocketsHttpHandler
    {
        UseProxy = false,
        AllowAutoRedirect = false,
        PooledConnectionLifetime = TimeSpan.Zero,
        SslOptions = { RemoteCertificateValidationCallback = (_, server, _, _) => (_subject = server!.Subject) != "" },
    });

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        _forwarder.Dispose();
        foreach (var server in _servers) await server.DisposeAsync();
    }

    [Theory]
    [InlineData("a.test", "/api", 2)]
    [InlineData("A.Test.", "/api/", 1)]
    [InlineData("a.test", "/api/v1", 1)]
    [InlineData("a.test", "/api/v2/x", 3)]
    [InlineData("a.test", "/%61pi/v%32?q=/../..", 3)]
    [InlineData("a.test", "/api/v2/group%2Fproject//a/../b", 3)]
    [InlineData("a.test", "/api/%252e%252e/v2", 1)]
    [InlineData("a.test", "/apis", null)]
    [InlineData("a.test", "/API", null)]
    [InlineData("a.test", "/stolen", null)]
    [InlineData("c.b.test", "/anything", 6)]
    [InlineData("d.c.b.test", "/", 7)]
    [InlineData("test", "/", 7)]
    public void The_longest_path_of_the_hosts_owner_wins(string host, string path, int? expected)
    {
        List<IngressView> oldestFirst =
        [
            IngressOf("one", "a.test", "/api/", 1), IngressOf("one", "a.test", "/api", 2, "Exact"),
            IngressOf("one", "a.test", "/api/v2", 3), IngressOf("one", "a.test", "/api", 4),
            IngressOf("two", "a.test", "/stolen", 5), IngressOf("two", "*.b.test", "/", 6),
            new() { Metadata = new() { Namespace = "two" }, Spec = new(DefaultBackend: BackendOf(7)) },
        ];
        var ids = Enumerable.Range(1, 7).Select(id => (Namespace: id < 5 ? "one" : "two", Id: id)).ToList();
        var routes = new IngressRoutes(IngressClaims.Of(oldestFirst, [], []),
            ids.Select(one => ServiceOf(one.Namespace, one.Id)),
            ids.Select(one => SliceOf(one.Namespace, one.Id, one.Id)));
        Assert.Equal(expected, routes.Match(host, path).Route?.Upstream.Value.Next(null)?.Port);
        Assert.All(routes.SecretsFor("a.test"), secret => Assert.Equal("one", secret.Namespace));
    }

    [Theory]
    [InlineData("/public/../private")]
    [InlineData("/private/../public")]
    [InlineData("/public/%2e%2E/private")]
    [InlineData("/public/..%2fprivate")]
    [InlineData("/public/..;x/private")]
    [InlineData("/public/..%5Cprivate")]
    [InlineData("/public//../private")]
    [InlineData("/public/a%2Fb/../../private")]
    [InlineData("/public/..#")]
    [InlineData("/public%2Fx")]
    [InlineData("//public")]
    public void A_path_that_a_pod_could_take_for_one_of_another_rule_is_rejected(string target)
    {
        var routes = new IngressRoutes(IngressClaims.Of([IngressOf("one", null, "/public", 1)], [], []), [], []);
        Assert.Throws<Microsoft.AspNetCore.Http.BadHttpRequestException>(() => routes.Match("a.test", target));
    }

    [Theory]
    [InlineData(HttpProtocols.Http1)]
    [InlineData(HttpProtocols.Http2)]
    public async Task An_HTTP2_clients_target_headers_and_body_reach_the_pod(HttpProtocols protocol)
    {
        var pod = await StartPodAsync(async context =>
        {
            var body = await new StreamReader(context.Request.Body).ReadToEndAsync(Token);
            context.Response.Headers.StrictTransportSecurity = "max-age=1";
            await context.Response.WriteAsync($"{context.Features.Get<IHttpRequestFeature>()!.RawTarget} "
                + $"{context.Request.Host} {context.Request.Headers["X-Forwarded-Proto"]} {body}");
        }, protocol);
        var service = ServiceOf("one", 1);
        var port = service.Spec.Ports[0] with { AppProtocol = protocol == HttpProtocols.Http2 ? "h2c" : null };
        _forwarder.Routes = new(IngressClaims.Of([IngressOf("one", null, "/", 1)], [], []),
            [service with { Spec = new() { Ports = [port] } }], [pod]);
        LoadCertificate("first");
        const string Target = "/a%2Fb/%41/../c%3B;d?q=%26%zz";
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(
            $"https://{await ListenAsync(hasTls: true)}{Target}",
            new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true }));
        request.Version = HttpVersion.Version20;
        request.VersionPolicy = HttpVersionPolicy.RequestVersionExact;
        request.Headers.Host = "a.test";
        request.Content = new StringContent("order");
        request.Headers.Add("X-Forwarded-Proto", "forged");
        using var response = await _http.SendAsync(request, Token);
        Assert.Equal($"{Target} a.test https order", await response.Content.ReadAsStringAsync(Token));
        Assert.Equal(["max-age=1"], response.Headers.GetValues("Strict-Transport-Security"));
    }

    [Fact]
    public async Task A_post_moves_on_from_a_closed_port_even_to_a_terminating_pod()
    {
        using var closed = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        closed.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        var echo = await StartPodAsync(context => context.Request.Body.CopyToAsync(context.Response.Body));
        Route(SliceOf("one", 1, ((IPEndPoint)closed.LocalEndPoint!).Port),
            echo with { Endpoints = [echo.Endpoints[0] with { Conditions = new(false, true, true) }] });
        using var response = await _http.PostAsync($"http://{await ListenAsync()}", new StringContent("order"), Token);
        Assert.Equal("order", await response.Content.ReadAsStringAsync(Token));
    }

    [Theory]
    [InlineData("a.test", "/x%2F?q=%26", "http", "308 https://a.test/x%2F?q=%26")]
    [InlineData("A.test:PORT", "/", "http", "308 https://A.test:8443/")]
    [InlineData("a.test", "/", "https", "200 pod")]
    [InlineData("b.test", "/", "http", "200 pod")]
    [InlineData("a.test", "/.well-known/acme-challenge/token", "http", "200 token.key")]
    [InlineData("a.test", "/.well-known/acme-challenge/other", "http", "200 pod")]
    [InlineData("b.test", "/.well-known/acme-challenge/token", "http", "200 pod")]
    public async Task Only_a_host_with_an_ACME_certificate_is_redirected_and_never_its_challenges(
        string host, string target, string balancerScheme, string expected)
    {
        AcmeHost issued = new("a.test", [], null), waiting = new("b.test", [], null);
        LoadCertificate("a.test", new(BuiltInIngress.Namespace, issued.SecretName));
        using var forwarder = new IngressForwarder(TimeProvider.System, NullLogger.Instance)
        {
            Acme = new(_certificates, () => 8443, TimeProvider.System),
            Routes = RoutesTo(await StartPodAsync(context => context.Response.WriteAsync("pod"))),
            Forwarded = new([IPNetwork.Parse("127.0.0.1/32")], []),
        };
        forwarder.Acme.SetHosts([issued, waiting]);
        await using var listener = new IngressListener(forwarder.HandleAsync, null, TimeProvider.System);
        await listener.ListenAsync("127.0.0.1:0", Token);
        _http.DefaultRequestHeaders.Host = host.Replace("PORT", $"{listener.Address.Port}");
        _http.DefaultRequestHeaders.Add("X-Forwarded-Proto", balancerScheme);
        using var response = await _http.GetAsync($"http://{listener.Address}{target}", Token);
        var body = await response.Content.ReadAsStringAsync(Token);
        Assert.Equal(expected, $"{(int)response.StatusCode} {response.Headers.Location?.OriginalString}{body}");
    }

    [Theory]
    [InlineData("new", null)]
    [InlineData("new old", "it leads to other pods")]
    [InlineData("", "it responds with 503")]
    public async Task A_probe_succeeds_only_if_all_ready_pods_are_the_expected_ones(string ready, string? problem)
    {
        var slice = await StartPodAsync(context => context.Response.WriteAsync("pod"));
        var pods = ready.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(uid => slice.Endpoints[0] with { TargetRef = new() { Uid = uid } });
        Route(slice with { Endpoints = [.. pods] });
        var url = new Uri($"http://shop.test:{(await ListenAsync()).Port}/");
        var probe = await UrlProbe.SendAsync(url, "127.0.0.1", ["new", "starting"], Token);
        Assert.Equal(
            new(url, problem, IsRefuted: problem is not null) { Status = problem is null ? 200 : null }, probe);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(4)]
    public async Task A_get_that_pods_drop_is_sent_twice_also_over_idle_connections(int earlierRequests)
    {
        var count = 0;
        Task Serve(HttpContext context)
        {
            if (context.Request.Path != "/fatal") return Task.CompletedTask;
            Interlocked.Increment(ref count);
            context.Abort();
            return Task.CompletedTask;
        }

        Route(await StartPodAsync(Serve), await StartPodAsync(Serve), await StartPodAsync(Serve));
        var proxy = await ListenAsync();
        for (var i = 0; i < earlierRequests; i++) await _http.GetStringAsync($"http://{proxy}", Token);
        using var response = await _http.GetAsync($"http://{proxy}/fatal", Token);
        Assert.Equal((HttpStatusCode.BadGateway, 2), (response.StatusCode, count));
    }

    [Fact]
    public async Task A_post_that_reached_a_pod_is_not_repeated()
    {
        var count = 0;
        Task Crash(HttpContext context)
        {
            Interlocked.Increment(ref count);
            context.Abort();
            return Task.CompletedTask;
        }

        Route(await StartPodAsync(Crash), await StartPodAsync(Crash));
        using var response = await _http.PostAsync($"http://{await ListenAsync()}", null, Token);
        Assert.Equal((HttpStatusCode.BadGateway, 1), (response.StatusCode, count));
    }

    [Theory]
    [InlineData("ws", "1.1")]
    [InlineData("wss", "1.1")]
    [InlineData("wss", "2.0")]
    public async Task A_WebSocket_outlives_its_route(string scheme, string version)
    {
        Route(await StartPodAsync(async context =>
        {
            using var server = await context.WebSockets.AcceptWebSocketAsync();
            var message = new byte[4];
            await server.ReceiveAsync(message, Token);
            await server.SendAsync(message, WebSocketMessageType.Text, true, Token);
            await server.CloseAsync(WebSocketCloseStatus.NormalClosure, "", Token);
        }));
        LoadCertificate("first");
        var address = await ListenAsync();
        using var client = new ClientWebSocket();
        client.Options.HttpVersion = new(version);
        client.Options.HttpVersionPolicy = HttpVersionPolicy.RequestVersionExact;
        await client.ConnectAsync(new($"{scheme}://{await ListenAsync(hasTls: scheme == "wss")}"), _http, Token);
        Route();
        Assert.Equal(HttpStatusCode.ServiceUnavailable, (await _http.GetAsync($"http://{address}", Token)).StatusCode);
        await client.SendAsync("ping"u8.ToArray(), WebSocketMessageType.Text, true, Token);
        var reply = new byte[4];
        await client.ReceiveAsync(reply, Token);
        Assert.Equal("ping"u8.ToArray(), reply);
    }

    [Fact]
    public async Task A_gRPC_call_streams_in_both_directions_and_gets_its_status()
    {
        Route(await StartPodAsync(async context =>
        {
            context.Response.ContentType = "application/grpc";
            await context.Request.Body.CopyToAsync(context.Response.Body, Token);
            context.Response.AppendTrailer("grpc-status", "0");
        }, HttpProtocols.Http2));
        LoadCertificate("first");
        using var channel = Grpc.Net.Client.GrpcChannel.ForAddress(
            $"https://{await ListenAsync(hasTls: true)}", new() { HttpClient = _http });
        var text = Grpc.Core.Marshallers.StringMarshaller;
        var method = new Grpc.Core.Method<string, string>(Grpc.Core.MethodType.DuplexStreaming, "a", "b", text, text);
        using var call = channel.CreateCallInvoker().AsyncDuplexStreamingCall(method, null, new());
        foreach (var message in (string[])["one", "two"])
        {
            await call.RequestStream.WriteAsync(message, Token);
            Assert.True(await call.ResponseStream.MoveNext(Token));
            Assert.Equal(message, call.ResponseStream.Current);
        }

        await call.RequestStream.CompleteAsync();
        Assert.False(await call.ResponseStream.MoveNext(Token));
        Assert.Equal(Grpc.Core.StatusCode.OK, call.GetStatus().StatusCode);
    }

    [Fact]
    public async Task An_invalid_Secret_leaves_the_previous_certificate_in_use()
    {
        Route();
        var url = $"https://{await ListenAsync(hasTls: true)}";
        await Assert.ThrowsAsync<HttpRequestException>(() => _http.GetAsync(url, Token));
        LoadCertificate("first");
        LoadCertificate("second");
        _certificates.Load(new("one", "tls"), new() { Data = new Dictionary<string, byte[]> { ["tls.crt"] = [1] } });
        await _http.GetAsync(url, Token);
        Assert.Equal("CN=second", _subject);
    }

    [Theory]
    [InlineData("xn--bcher-kva.test")]
    [InlineData("xn--fa-hia.xn--p1ai")]
    public async Task An_internationalized_host_gets_its_certificate(string host)
    {
        _forwarder.Routes = new(IngressClaims.Of([IngressOf("one", host, "/", 1)], [], []), [ServiceOf("one", 1)], []);
        LoadCertificate("international");
        using var request = new HttpRequestMessage(HttpMethod.Get, $"https://{await ListenAsync(hasTls: true)}");
        request.Headers.Host = host;
        await _http.SendAsync(request, Token);
        Assert.Equal("CN=international", _subject);
    }

    [Fact]
    public async Task A_port_in_use_is_not_taken_while_its_owner_restarts()
    {
        var time = new FakeTimeProvider();
        using var owner = new TcpListener(IPAddress.Loopback, 0);
        owner.Start();
        var address = $"{owner.LocalEndpoint}";
        await using var listener = new IngressListener(_forwarder.HandleAsync, null, time);
        await listener.ListenAsync(address, Token);

        ListeningSocket.Close(owner.Server);
        await listener.ListenAsync(address, Token);
        Assert.StartsWith($"port {address} is in use", listener.Error);
        time.Advance(TimeSpan.FromSeconds(30));
        await listener.ListenAsync(address, Token);
        await listener.ListenAsync("eighty", Token);
        Assert.Contains("\"eighty\" is not IP:PORT", listener.Error);
        Assert.Equal(HttpStatusCode.NotFound, (await _http.GetAsync($"http://{address}", Token)).StatusCode);
    }

    internal static IngressRoutes RoutesTo(params EndpointSlice[] pods) =>
        new(IngressClaims.Of([IngressOf("one", null, "/", 1)], [], []), [ServiceOf("one", 1)], pods);

    private static IngressBackend BackendOf(int id) =>
        new(Service: new IngressServiceBackend($"s{id}", new IngressServicePort(Number: 80)));

    internal static IngressView IngressOf(
        string @namespace, string? host, string path, int id, string type = "Prefix")
    {
        IngressRule rule = new(host, new IngressHttpRule(Paths: [new(path, type, BackendOf(id))]));
        IngressSpec spec = new(Tls: [new(null, "tls")], Rules: [rule]);
        return new() { Metadata = new() { Namespace = @namespace }, Spec = spec };
    }

    internal static Service ServiceOf(string @namespace, int id) => new()
    {
        Metadata = new() { Namespace = @namespace, Name = $"s{id}" },
        Spec = new() { Ports = [new() { Port = 80 }] },
    };

    internal static EndpointSlice SliceOf(string @namespace, int id, int port) => new()
    {
        Metadata = new()
        {
            Namespace = @namespace,
            Labels = ImmutableDictionary<string, string>.Empty.Add("kubernetes.io/service-name", $"s{id}"),
        },
        Ports = [new() { Port = port }],
        Endpoints = [new() { Addresses = ["127.0.0.1"] }],
    };

    private void Route(params EndpointSlice[] pods) =>
        _forwarder.Routes = RoutesTo(pods);

    private void LoadCertificate(string name, ObjectName? secret = null)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        var data = new Dictionary<string, byte[]>
        {
            ["tls.crt"] = Encoding.UTF8.GetBytes(certificate.ExportCertificatePem()),
            ["tls.key"] = Encoding.UTF8.GetBytes(key.ExportPkcs8PrivateKeyPem()),
            [AcmeHost.ChallengeKey] = "token.key"u8.ToArray(),
        };
        _certificates.Load(secret ?? new("one", "tls"), new() { Data = data });
    }

    private async Task<IPEndPoint> ListenAsync(bool hasTls = false)
    {
        var listener = new IngressListener(_forwarder.HandleAsync,
            hasTls ? name => _certificates.Find(_forwarder.Routes.SecretsFor(name)) : null, TimeProvider.System);
        _servers.Push(listener);
        await listener.ListenAsync("127.0.0.1:0", Token);
        return listener.Address;
    }

    private async Task<EndpointSlice> StartPodAsync(RequestDelegate handler, HttpProtocols http = HttpProtocols.Http1)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore()
            .ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, port => port.Protocols = http));
        var pod = builder.Build();
        _servers.Push(pod);
        pod.UseWebSockets().Run(handler);
        await pod.StartAsync(Token);
        return SliceOf("one", 1, new Uri(pod.Urls.Single()).Port);
    }
}
