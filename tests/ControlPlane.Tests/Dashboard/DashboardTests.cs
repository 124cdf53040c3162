using System.Collections.Immutable;
using System.Net;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Dashboard;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Harness;
using ControlPlane.Health.Objects;
using ControlPlane.Server.Hosting;
using ControlPlane.Server.Security;
using ControlPlane.Tests.Agent;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Dashboard;

/// <summary>Sends browser requests to a real web server on loopback.</summary>
public sealed class DashboardTests
{
    [Theory]
    [InlineData("2026-03", "1.50")]
    [InlineData("2026-03-15..2026-04", "2.25")]
    [InlineData("2026-04", "75% busy, 25% memory")]
    [InlineData("May", "is not a period")]
    public async Task The_queues_page_shows_the_hours_of_a_period(string period, string expected)
    {
        await using var dashboard = await TestDashboard.StartAsync();
        dashboard.Api.Create(QueueUsage.Resource,
            Given.Parse("{'metadata':{'name':'a'},'days':[{'date':'2026-03-14','gpuMilliSeconds':5400000},"
                + "{'date':'2026-04-30','gpuMilliSeconds':8100000,"
                + "'gpuUse':{'heldMilliSeconds':400,'busyMilliSeconds':300,'memoryMilliSeconds':100}}]}"));
        await dashboard.LogInAsync(dashboard.Login.IssueAdministratorLink());
        using var live = new StreamReader(await dashboard.Browser.GetStreamAsync($"/live?at=/queues?period={period}"));
        using var timeout = TestTimeout.CreateSource();
        var line = "";
        while (!line.Contains("This month")) line = await live.ReadLineAsync(timeout.Token) ?? throw new IOException();
        Assert.Contains(expected, line);
    }

    [Fact]
    public async Task Nothing_is_shown_without_a_session_and_a_login_link_works_once()
    {
        await using var dashboard = await TestDashboard.StartAsync();
        dashboard.Api.AddPod("secretive", TestAgent.Sh("true"));
        Assert.DoesNotContain("secretive", await dashboard.Browser.GetStringAsync("/"));
        Assert.Equal(HttpStatusCode.Unauthorized, (await dashboard.Browser.GetAsync("/live")).StatusCode);
        Assert.Equal(HttpStatusCode.Unauthorized,
            (await dashboard.Browser.PostAsync("/login", new StringContent("guess"))).StatusCode);

        var ticket = dashboard.Login.IssueAdministratorLink();
        await dashboard.LogInAsync(ticket);
        Assert.Equal(HttpStatusCode.Unauthorized,
            (await dashboard.Browser.PostAsync("/login", new StringContent(ticket))).StatusCode);
        Assert.Equal(HttpStatusCode.OK, await dashboard.GetLiveStatusAsync());

        await dashboard.Browser.PostAsync("/logout", null);
        Assert.Equal(HttpStatusCode.Unauthorized, await dashboard.GetLiveStatusAsync());
    }

    [Fact]
    public void Sessions_are_valid_on_every_server_and_across_restarts_until_they_expire()
    {
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        var keys = CertificateAuthority.Create(time.GetUtcNow()).DeriveKey;
        var one = new DashboardLogin(keys, time);
        var other = new DashboardLogin(keys, time);
        var stranger = new DashboardLogin(CertificateAuthority.Create(time.GetUtcNow()).DeriveKey, time);
        var session = one.Redeem(other.IssueAdministratorLink())!;
        Assert.NotNull(one.IdentityOf(session));
        Assert.NotNull(other.IdentityOf(session));
        Assert.Null(stranger.IdentityOf(session));
        Assert.Null(stranger.Redeem(one.IssueAdministratorLink()));
        // Links and sessions are not interchangeable.
        Assert.Null(one.Redeem(session));
        Assert.Null(one.IdentityOf(one.IssueAdministratorLink()));

        var link = one.IssueAdministratorLink();
        time.Advance(TimeSpan.FromHours(1));
        Assert.Null(one.Redeem(link));
        time.Advance(TimeSpan.FromHours(11));
        Assert.Null(one.IdentityOf(session));
    }

    [Fact]
    public async Task A_new_pod_appears_live_and_its_status_is_HTML_escaped()
    {
        await using var dashboard = await TestDashboard.StartAsync();
        await dashboard.LogInAsync(dashboard.Login.IssueAdministratorLink());
        using var live = new StreamReader(await dashboard.Browser.GetStreamAsync("/live?at=/work"));
        var pod = dashboard.Api.AddPod("seen", TestAgent.Sh("true"));
        dashboard.Api.Patch(new(Pod.Resource, "default", pod.Metadata.Name),
            new() { ["status"] = new JsonObject { ["phase"] = "Failed", ["reason"] = "odd<script>" } }, "status");
        using var timeout = TestTimeout.CreateSource();
        var text = "";
        while (!text.Contains("odd", StringComparison.Ordinal))
        {
            text = await live.ReadLineAsync(timeout.Token) ?? throw new IOException("the stream ended");
        }

        Assert.StartsWith("{\"id\":\"work\",", text, StringComparison.Ordinal);
        Assert.DoesNotContain("<script>", text);
    }

    [Theory]
    [InlineData("v1beta1")]
    [InlineData("v1")]
    public async Task An_open_list_follows_a_new_column_or_version_of_its_kind(string version)
    {
        await using var dashboard = await TestDashboard.StartAsync();
        await dashboard.LogInAsync(dashboard.Login.IssueAdministratorLink());
        var definition = dashboard.Api.Create(CustomResourceDefinition.Resource, Given.Parse(
            "{'metadata':{'name':'gizmos.t.dev'},'spec':{'group':'t.dev','scope':'Namespaced',"
                + "'names':{'plural':'gizmos','kind':'Gizmo'},'versions':[" + Version("v1beta1", true, "") + "]}}"));
        dashboard.Api.Create(CustomDefinition.Read(definition)!.Stored, Given.Parse(
            "{'apiVersion':'t.dev/v1beta1','kind':'Gizmo','metadata':{'name':'first'},'spec':{'color':'mauve'}}"));
        using var timeout = TestTimeout.CreateSource();
        using var before = await OpenUntilAsync("first");

        var versions = Version(version, true, "{'name':'Color','type':'string','jsonPath':'.spec.color'}");
        if (version != "v1beta1") versions += "," + Version("v1beta1", false, "");
        dashboard.Api.Patch(definition.Key, Given.Parse("{'spec':{'versions':[" + versions + "]}}"));
        using var after = await OpenUntilAsync("mauve");
        await before.ReadToEndAsync(timeout.Token);

        async Task<StreamReader> OpenUntilAsync(string wanted)
        {
            var live = new StreamReader(await dashboard.Browser.GetStreamAsync("/live?at=/k/t.dev/gizmos"));
            for (var line = ""; !line.Contains(wanted, StringComparison.Ordinal);)
            {
                line = await live.ReadLineAsync(timeout.Token) ?? throw new IOException("the stream ended");
            }

            return live;
        }

        static string Version(string name, bool isServed, string column) =>
            $"{{'name':'{name}','served':{(isServed ? "true,'storage':true" : "false,'storage':false")},"
                + $"'additionalPrinterColumns':[{column}],"
                + "'schema':{'openAPIV3Schema':{'type':'object','x-kubernetes-preserve-unknown-fields':true}}}";
    }

    [Theory]
    [InlineData("/o/apps/deployments/ns/web")]
    [InlineData("/o/core/namespaces/ns")]
    public async Task A_page_opens_with_an_hour_of_history_and_the_recommended_patch(string path)
    {
        await using var dashboard = await TestDashboard.StartAsync();
        await dashboard.LogInAsync(dashboard.Login.IssueAdministratorLink());
        dashboard.Api.Create(Deployment.Resource, Given.Parse("""
            {'metadata':{'name':'web'},'spec':{'selector':{'matchLabels':{'a':'b'}},
             'template':{'metadata':{'labels':{'a':'b'}},'spec':{'containers':[{'name':'c','image':'i'}]}}}}
            """));
        using var live = new StreamReader(await dashboard.Browser.GetStreamAsync($"/live?at={path}"));
        using var timeout = TestTimeout.CreateSource();
        var text = "";
        while (!text.Contains("kubectl patch deployment/web -n ns", StringComparison.Ordinal))
        {
            text += await live.ReadLineAsync(timeout.Token) ?? throw new IOException("the stream ended");
        }

        Assert.Contains("230m", text);
        Assert.Contains("60 min ago", text);
    }

    [Theory(Explicit = true)]
    [Trait("Speed", "Slow")]
    [InlineData("/", "see the whole map", 300)]
    [InlineData("/nodes", "n300", 301)]
    [InlineData("/k/core/nodes?page=99", "301 of 301", 0)]
    [InlineData("/packing", "on 301 nodes", 0)]
    [InlineData("/o/core/nodes/n1", "4 pods: pending", 0)]
    public async Task Many_nodes_and_identical_pods_render_compactly(string address, string wanted, int cellCount)
    {
        await using var dashboard = await TestDashboard.StartAsync();
        await dashboard.LogInAsync(dashboard.Login.IssueAdministratorLink());
        for (var node = 0; node <= 300; node++) dashboard.Api.Create(Node.Resource, Given.NodeDocument($"n{node}"));
        for (var pod = 0; pod < 4; pod++) dashboard.Api.AddPod($"p{pod}", TestAgent.Sh("true"));
        using var timeout = TestTimeout.CreateSource();
        var text = "";
        while (!text.Contains(wanted, StringComparison.Ordinal))
        {
            // A new stream starts with the whole page, followed by an empty line.
            using var live = new StreamReader(await dashboard.Browser.GetStreamAsync($"/live?at={address}"));
            for (text = ""; await live.ReadLineAsync(timeout.Token) is { Length: > 0 } line;) text += line;
        }

        Assert.Equal(cellCount, text.AsSpan().Count("title=\\\"n"));
    }

    [Theory]
    [InlineData("/o/core/secrets/ns/s", "(not shown)")]
    [InlineData("/o/core/secrets/ns/gone", "This object does not exist.")]
    public async Task An_object_is_shown_as_it_is_but_not_the_values_of_a_secret(string address, string wanted)
    {
        await using var dashboard = await TestDashboard.StartAsync();
        await dashboard.LogInAsync(dashboard.Login.IssueAdministratorLink());
        dashboard.Api.Create(Secret.Resource, new()
        {
            ["metadata"] = new JsonObject { ["name"] = "s" },
            ["data"] = new JsonObject { ["password"] = "aHVudGVyMg==" },
        });
        using var live = new StreamReader(await dashboard.Browser.GetStreamAsync($"/live?at={address}"));
        using var timeout = TestTimeout.CreateSource();
        var text = "";
        while (!text.Contains(wanted, StringComparison.Ordinal))
        {
            text += await live.ReadLineAsync(timeout.Token) ?? throw new IOException("the stream ended");
        }

        Assert.DoesNotContain("aHVudGVyMg", text);
    }

    [Fact]
    public async Task A_page_shows_a_deleted_pod_as_it_was_at_a_time()
    {
        // Times in URLs have a resolution of one second.
        var time = new FakeTimeProvider(new(2026, 12, 21, 12, 0, 0, TimeSpan.Zero));
        await using var dashboard = await TestDashboard.StartAsync(time);
        await dashboard.LogInAsync(dashboard.Login.IssueAdministratorLink());
        var pod = dashboard.Api.AddPod("short", TestAgent.Sh("true"));
        time.Advance(TimeSpan.FromSeconds(2));
        var then = Timestamps.Format(time.GetUtcNow());
        time.Advance(TimeSpan.FromSeconds(2));
        dashboard.Api.Delete(new(Pod.Resource, pod.Metadata.Namespace, pod.Metadata.Name), new(GracePeriodSeconds: 0));
        time.Advance(TimeSpan.FromSeconds(2));

        var address = $"/o/core/pods/{pod.Metadata.Namespace}/{pod.Metadata.Name}";
        foreach (var (at, wanted) in new[] { ("", "This object does not exist"), ($"?at={then}", pod.Metadata.Uid) })
        {
            using var live = new StreamReader(
                await dashboard.Browser.GetStreamAsync($"/live?at={Uri.EscapeDataString(address + at)}"));
            using var timeout = TestTimeout.CreateSource();
            var text = "";
            while (!text.Contains(wanted, StringComparison.Ordinal))
            {
                text += await live.ReadLineAsync(timeout.Token) ?? throw new IOException("the stream ended");
            }

            // Historical pages are read-only.
            Assert.DoesNotContain("data-do", text);
        }

        Assert.Equal(HttpStatusCode.NotFound, (await dashboard.Browser.GetAsync("/?at=yesterday")).StatusCode);
    }

    [Theory]
    [InlineData("/o/core/pods/ns")]
    [InlineData("/o/apps/pods/ns/p")]
    [InlineData("/o/core/nodes/a/b")]
    [InlineData("/k/core/bindings")]
    [InlineData("/k/apps/pods")]
    public async Task An_invalid_object_URL_returns_404(string address)
    {
        await using var dashboard = await TestDashboard.StartAsync();
        Assert.Equal(HttpStatusCode.NotFound, (await dashboard.Browser.GetAsync(address)).StatusCode);
    }

    [Fact]
    public async Task An_action_is_performed_and_a_rejection_gives_the_reason()
    {
        await using var dashboard = await TestDashboard.StartAsync();
        dashboard.Api.Create(Deployment.Resource, Given.Parse(
            "{'metadata':{'name':'web'},'spec':{'replicas':1,'selector':{'matchLabels':{'app':'web'}},"
            + "'template':{'metadata':{'labels':{'app':'web'}},'spec':{'containers':[{'name':'c','image':'i'}]}}}}"));
        const string Web = "/o/apps/deployments/ns/web";
        Assert.Equal(HttpStatusCode.Unauthorized, (await dashboard.DoAsync(Web, "{'do':'restart'}")).StatusCode);
        await dashboard.LogInAsync(dashboard.Login.IssueAdministratorLink());

        Assert.Equal((200, "{\"text\":\"Done: Scale, web\",\"isDone\":true}"),
            await AskAsync(Web, "{'do':'scale','number':3}"));
        Assert.Equal(3, Current().Replicas);
        Assert.Equal(200, (await AskAsync(Web, "{'do':'pause'}")).Code);
        Assert.True(Current().Spec.Paused);

        Assert.Equal((422, "replicas"), await RejectedAsync(Web, "{'do':'scale','number':-1}", "replicas"));
        Assert.Equal((409, "\"fly\" is not"), await RejectedAsync(Web, "{'do':'fly'}", "\"fly\" is not"));
        Assert.Equal((400, "body"), await RejectedAsync(Web, "{'number':'x'}", "body"));
        Assert.Equal((404, "not found"),
            await RejectedAsync("/o/apps/deployments/ns/gone", "{'do':'restart'}", "not found"));
        Assert.Equal((400, "address of an object"),
            await RejectedAsync("/work", "{'do':'restart'}", "address of an object"));

        Assert.Equal(200, (await AskAsync(Web, "{'do':'delete'}")).Code);
        Assert.Empty(dashboard.Api.All<Deployment>());

        Deployment Current() => dashboard.Api.All<Deployment>().Single();

        async Task<(int Code, string Text)> AskAsync(string at, string body)
        {
            using var response = await dashboard.DoAsync(at, body);
            return ((int)response.StatusCode, await response.Content.ReadAsStringAsync());
        }

        async Task<(int Code, string Found)> RejectedAsync(string at, string body, string wanted)
        {
            var (code, text) = await AskAsync(at, body);
            return (code, text.Contains(wanted, StringComparison.Ordinal) ? wanted : text);
        }
    }

    [Fact]
    public async Task An_edit_is_shown_before_it_is_saved_and_keeps_what_others_wrote()
    {
        await using var dashboard = await TestDashboard.StartAsync();
        await dashboard.LogInAsync(dashboard.Login.IssueAdministratorLink());
        const string Address = "/o/core/configmaps/ns/m";
        var made = dashboard.Api.Create(
            ConfigMap.Resource, Given.Parse("{'metadata':{'name':'m'},'data':{'a':'1','b':'1'}}"));
        var before = made.ToDocument();
        var after = before.DeepClone().AsObject();
        after["data"]!["a"] = "2";
        dashboard.Api.Patch(made.Key, Given.Parse("{'data':{'b':'3'}}"));

        string BodyOf(bool isTrial) => new JsonObject
        {
            ["do"] = "edit",
            ["isTrial"] = isTrial,
            ["before"] = before.ToJsonString(),
            ["after"] = after.ToJsonString(),
        }.ToJsonString();
        Assert.Contains("2", await (await dashboard.DoAsync(Address, BodyOf(true))).Content.ReadAsStringAsync());
        Assert.Equal("1", Data("a"));
        Assert.Equal(HttpStatusCode.OK, (await dashboard.DoAsync(Address, BodyOf(false))).StatusCode);
        Assert.Equal(("2", "3"), (Data("a"), Data("b")));

        string Data(string name) => dashboard.Api.Find(made.Key)!.ToDocument().Text("data", name);
    }

    [Fact]
    public async Task Reverting_a_secret_change_hides_its_values_and_keeps_later_changes()
    {
        await using var dashboard = await TestDashboard.StartAsync();
        await dashboard.LogInAsync(dashboard.Login.IssueAdministratorLink());
        const string Address = "/o/core/secrets/ns/s";
        var key = dashboard.Api.Create(
            Secret.Resource, Given.Parse("{'metadata':{'name':'s'},'data':{'a':'b2xk'}}")).Key;
        var wrong = dashboard.Api.Patch(key, Given.Parse("{'data':{'a':'bmV3'}}")).ResourceVersion;
        dashboard.Api.Patch(key, Given.Parse("{'data':{'b':'bmV3'}}"));

        using var live = new StreamReader(await dashboard.Browser.GetStreamAsync($"/live?at={Address}"));
        var page = "";
        while (await live.ReadLineAsync() is { Length: > 0 } line) page += line;
        Assert.Contains($"by writer {wrong}", page);
        Assert.DoesNotMatch("b2xk|bmV3", page);
        Assert.Equal(HttpStatusCode.Conflict, (await dashboard.DoAsync(Address, "{'do':'revert'}")).StatusCode);
        await dashboard.DoAsync(Address, $"{{'do':'revert','revision':{wrong}}}");
        Assert.Equal("""{"a":"b2xk","b":"bmV3"}""", dashboard.Api.Find(key)!.ToDocument()["data"]!.ToJsonString());
    }

    [Fact]
    public async Task A_shell_needs_a_session_and_ends_with_it()
    {
        await using var dashboard = await TestDashboard.StartAsync();
        await Assert.ThrowsAsync<WebSocketException>(() => OpenAsync("guess"));
        var session = dashboard.Login.Redeem(dashboard.Login.IssueAdministratorLink())!;
        using var shell = await OpenAsync(session);
        await dashboard.Login.LogOutAsync(session);
        await Assert.ThrowsAsync<WebSocketException>(() => shell.ReceiveAsync(new byte[1], default).OrTimeoutAsync());

        async Task<WebSocket> OpenAsync(string shown)
        {
            var socket = new ClientWebSocket();
            socket.Options.AddSubProtocol("shell");
            socket.Options.AddSubProtocol(shown);
            var server = dashboard.Browser.BaseAddress!.Authority;
            await socket.ConnectAsync(new($"ws://{server}/shell?at=/o/core/pods/ns/p"), default);
            return socket;
        }
    }

    private sealed class QuietServer : IServerAccess
    {
        public Task<IReadOnlyList<StatusTable>> ReadFactsAsync(CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public string WriterOf(long revision) => $"writer {revision}";
    }

    /// <summary>An administrator who drains no nodes, and whose shells only wait for input.</summary>
    private sealed class StubAdministrator(IResourceClient client) : IDashboardUser
    {
        public string Name => "admin";

        public bool IsAdministrator => true;

        public IResourceClient Client => client;

        public IAppAccess Apps => new DashboardApps(this, null!);

        public INodeDrain Drain => throw new NotSupportedException();

        public IManifestApplier Manifests => throw new NotSupportedException();

        public bool May(ViewerPermission permission) => true;

        public ApiException DenialOf(ViewerPermission permission) => throw new NotSupportedException();

        public ValueTask<bool> IsRevokedAsync(CancellationToken cancellationToken) => new(false);

        public IDisposable? WatchRevocation(Action onRevoked) => null;

        public Task RunTerminalAsync(ResourceKey pod, string container, ImmutableArray<string> command,
            WebSocket browser, CancellationToken cancellationToken) =>
            browser.ReceiveAsync(new byte[1], cancellationToken);
    }

    /// <summary>A stub for tests that read no logs.</summary>
    /// <summary>The container <c>c</c> of the Deployment <c>web</c> uses 200m and 100Mi.</summary>
    private sealed class DayOfUsage : IUsageHistory
    {
        public Task<UsageHistoryReport> ReadAsync(UsageHistoryQuery query, CancellationToken cancellationToken)
        {
            var series = new UsageSeries
            {
                Node = "n",
                Namespace = "ns",
                Container = "c",
                Workload = "Deployment/web",
                Samples = [new(DateTimeOffset.UtcNow.ToUnixTimeSeconds() - 86_400, 86_460, 200, 200, 100 << 20)],
            };
            return Task.FromResult(new UsageHistoryReport { Series = [series], MissingNodes = [] });
        }
    }

    private sealed class NoLogs : IPodLogs
    {
        public IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(
            PodLogQuery query, CancellationToken cancellationToken) => AsyncEnumerable.Empty<ReadOnlyMemory<byte>>();
    }

    private sealed class TestDashboard(
        WebApplication app, TestApi api, DashboardLogin login, CancellationTokenSource stopping)
        : IAsyncDisposable
    {
        public TestApi Api => api;

        public DashboardLogin Login => login;

        public HttpClient Browser { get; } = new() { BaseAddress = new(app.Urls.First()) };

        public static async Task<TestDashboard> StartAsync(TimeProvider? time = null)
        {
            var builder = WebApplication.CreateSlimBuilder();
            builder.Logging.ClearProviders();
            builder.Services.AddDashboard();
            var app = builder.Build();
            app.Urls.Add("http://127.0.0.1:0");
            var login = new DashboardLogin(
                CertificateAuthority.Create(DateTimeOffset.UtcNow).DeriveKey, TimeProvider.System);
            var api = new TestApi();
            var stopping = new CancellationTokenSource();
            app.UseWebSockets();
            app.MapDashboard(
                new(api, new NoLogs(), () => api.Kinds, document => document.ToJsonString(),
                    text => JsonNode.Parse(text)!.AsObject(), _ => new StubAdministrator(api),
                    () => (1, api.Revision), new QuietServer(), new DayOfUsage()),
                login, time ?? TimeProvider.System, stopping.Token);
            await app.StartAsync();
            return new(app, api, login, stopping);
        }

        public Task<HttpResponseMessage> DoAsync(string at, string body) => Browser.PostAsync(
            $"/do?at={at}", new StringContent(body.Replace('\'', '"'), Encoding.UTF8, "application/json"));

        /// <summary>Redeems a login link, as the page does.</summary>
        public async Task LogInAsync(string ticket)
        {
            using var response = await Browser.PostAsync("/login", new StringContent(ticket));
            Assert.Equal(HttpStatusCode.OK, response.StatusCode);
            Browser.DefaultRequestHeaders.Authorization = new("Bearer", await response.Content.ReadAsStringAsync());
        }

        public async Task<HttpStatusCode> GetLiveStatusAsync()
        {
            using var response = await Browser.GetAsync("/live", HttpCompletionOption.ResponseHeadersRead);
            return response.StatusCode;
        }

        public async ValueTask DisposeAsync()
        {
            Browser.Dispose();
            await stopping.CancelAsync();
            await app.DisposeAsync();
            stopping.Dispose();
        }
    }
}
