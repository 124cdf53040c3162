using System.Net;
using System.Net.WebSockets;
using System.Text;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Client.Yaml;
using ControlPlane.Dashboard;
using ControlPlane.Dashboard.Actions;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Components;
using ControlPlane.Dashboard.Objects;
using ControlPlane.Dashboard.Pages;
using ControlPlane.Harness;
using ControlPlane.Server.Hosting;
using ControlPlane.Server.Security;
using ControlPlane.Tests.ApiServer;
using ControlPlane.Tests.ApiServer.Authorization;
using ControlPlane.Tests.Apps;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Tests.Dashboard;

/// <summary>The dashboard on a real API server, used by users with roles.</summary>
public sealed partial class DashboardPermissionTests(ServerFixture server)
    : IClassFixture<ServerFixture>, IAsyncLifetime
{
    private const string Container = "containers: [{name: c, image: i}]";
    private const string Selected =
        $"selector: {{matchLabels: {{a: b}}}}, template: {{metadata: {{labels: {{a: b}}}}, spec: {{{Container}}}}}";

    private const string Job = $"template: {{spec: {{restartPolicy: Never, {Container}}}}}";

    private static readonly Dictionary<string, string> SpecsByKind = new()
    {
        ["Pod"] = Container,
        ["Node"] = "",
        ["Service"] = "ports: [{port: 80}]",
        ["Deployment"] = Selected,
        ["StatefulSet"] = Selected,
        ["ReplicaSet"] = Selected,
        ["DaemonSet"] = Selected,
        ["Job"] = Job,
        ["CronJob"] = $"schedule: '@daily', jobTemplate: {{spec: {{{Job}}}}}",
        ["Workflow"] = $"steps: [{{name: a, job: {{{Job}}}}}]",
        ["WorkflowRun"] = $"steps: [{{name: a, job: {{{Job}}}}}]",
    };

    private readonly DashboardLogin _login =
        new(CertificateAuthority.Create(DateTimeOffset.UtcNow).DeriveKey, TimeProvider.System);

    private readonly CancellationTokenSource _stopping = new();
    private WebApplication _app = null!;

    public async ValueTask InitializeAsync()
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.Services.AddDashboard();
        _app = builder.Build();
        _app.Urls.Add("http://127.0.0.1:0");
        _app.UseWebSockets();
        var api = server.Host;
        _app.MapDashboard(
            new(api.Client, api.Logs, () => api.Kinds, document => YamlDocuments.Write(document),
                text => YamlDocuments.Read(text, "edit")[0].Root.AsObject(),
                identity => new DashboardUser(api, DashboardLogin.CallerOf(identity)), () => api.Revisions,
                new FakeServerAccess(), api.UsageHistory),
            _login, TimeProvider.System, _stopping.Token);
        await _app.StartAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _app.DisposeAsync();
        _stopping.Dispose();
    }

    [Fact]
    public void Every_route_is_static_or_covered_by_a_test_below()
    {
        string[] covered =
            ["/live", "/log", "/home", "/user", "/do", "/shell", "/manifests", "/hubs/page", "/hubs/page/negotiate"];
        var routes = ((IEndpointRouteBuilder)_app).DataSources.SelectMany(source => source.Endpoints)
            .Select(endpoint => ((RouteEndpoint)endpoint).RoutePattern.RawText!)
            .Except([.. PageView.Tabs.Select(tab => tab.Path), "/o/{**object}", "/k/{**kind}", "/login", "/logout"])
            .Except(["/assets/{version}/{**name}"])
            .Where(route => !Path.HasExtension(route) && route is not ("/tools/{asset}" or AppKey.Route));
        Assert.Equal(covered.Order(), routes.Order());
    }

    [Fact]
    public async Task Every_action_rejects_a_user_who_may_only_read()
    {
        var space = await server.NewNamespaceAsync();
        await server.GrantAsync(space, null, "apiGroups: ['*'], resources: ['*'], verbs: [get, list, watch]");
        using var browser = LogIn(space);
        var tried = new HashSet<string>();
        foreach (var resource in ObjectActions.Kinds)
        {
            var item = await CreateAsync(resource.Kind.Kind, space, "target");
            var actions = ObjectActions.Of(item, new([], default), default).Select(action => action.Name);
            foreach (var action in actions.Concat(["edit", "revert"]))
            {
                using var response = await DoAsync(browser, item, action);
                Assert.Contains($"is forbidden: User \"{space}\" cannot", await response.Content.ReadAsStringAsync());
                tried.Add(action);
            }

            Assert.DoesNotContain("data-do", await ReadPageAsync(browser, ObjectAddresses.Of(item.Key), "target"));
        }

        Assert.Superset(new HashSet<string> { "delete", "drain", "run", "scale" }, tried);
    }

    [Fact]
    public async Task A_viewer_sees_only_valid_releases_of_their_own_namespace_and_cannot_roll_back()
    {
        var space = await server.NewNamespaceAsync();
        var other = await server.NewNamespaceAsync();
        await server.BindAsync(space, space, "ClusterRole", "view");
        await ReleaseAsync(other, "theirs", 1);
        string[] malformed = ["{", "[]", """{"number": 1, "number": 2}""", """{"user": "\ud800"}"""];
        foreach (var (index, text) in malformed.Index()) await ReleaseAsync(space, "malformed", index + 1, text);
        var first = await ReleaseAsync(space, "shop", 1);
        await ReleaseAsync(space, "shop", 2);

        using var browser = LogIn(space);
        Assert.DoesNotMatch("theirs|malformed", await ReadPageAsync(browser, "/apps", $"/apps/{space}/shop"));
        await ReadPageAsync(browser, "/apps%3Fq=sho", $"/apps/{space}/shop");
        await ReadPageAsync(browser, $"/apps/{other}/theirs", "has no release, or you may not");
        Assert.DoesNotContain("data-do", await ReadPageAsync(browser, $"/apps/{space}/shop", "Deploy 1"));
        Assert.Equal(HttpStatusCode.Forbidden, (await DoAsync(browser, first, "rollback")).StatusCode);
        Assert.Equal(HttpStatusCode.Forbidden, (await DoAsync(browser, first, "app-set")).StatusCode);
        Assert.Equal("/", await browser.GetStringAsync("/home"));
        Assert.Equal(HttpStatusCode.Forbidden, (await browser.GetAsync($"/log?at=/apps/{other}/theirs")).StatusCode);

        async Task<ResourceObject> ReleaseAsync(string place, string app, int number, string? text = null)
        {
            var store = new AppStore(server.Host.Client, place, app);
            var version = new AppVersion(app, place, "image", new Dictionary<string, string>(), 80);
            var document = new AppRelease(number, version, $"Deploy {number}", "ann").ToConfigMap();
            if (text is not null) document["data"]!["release.json"] = text;
            return text is null ? await AppRig.RecordAsync(store, document)
                : await store.CreateAsync(ConfigMap.Resource, document, default);
        }
    }

    [Fact]
    public async Task An_action_is_offered_to_an_editor_and_recorded_under_that_name()
    {
        var space = await server.NewNamespaceAsync();
        await server.BindAsync(space, space, "ClusterRole", "edit");
        using var browser = LogIn(space);
        var item = await CreateAsync("Deployment", space, "web");
        Assert.Contains("data-do", await ReadPageAsync(browser, ObjectAddresses.Of(item.Key), "web"));
        Assert.Equal(HttpStatusCode.OK, (await DoAsync(browser, item, "pause")).StatusCode);
        var paused = await server.Host.Client.GetAsync(item.Key, default);
        Assert.True(paused.ToDocument().Flag("spec", "paused"));
        Assert.Contains(space, server.Host.WriterOf(paused.ResourceVersion));
    }

    [Fact]
    public async Task Pages_search_logs_and_the_shell_reveal_nothing_of_another_namespace()
    {
        var mine = await server.NewNamespaceAsync();
        var theirs = await server.NewNamespaceAsync();
        var hidden = await CreateAsync("Pod", theirs, "app-hidden");
        await CreateAsync("Node", theirs, "app-hidden-node");
        await CreateAsync("Pod", mine, "app-visible");
        await server.BindAsync(mine, mine, "ClusterRole", "edit");
        using var browser = LogIn(mine);
        using var administrator = LogIn("root", Caller.Masters);

        // The administrator's page stays open, so that a page cache that ignored the user would leak it.
        await ReadPageAsync(administrator, "/nodes", "app-hidden-node");
        await ReadPageAsync(administrator, "/work", $"{theirs}/app-hidden");
        await using var open = await administrator.GetStreamAsync("/live?at=/work?q=app");
        Assert.Contains(FakeServerAccess.Title, await ReadPageAsync(administrator, "/cluster", ""));
        foreach (var (path, _) in PageView.Tabs)
        {
            var page = await ReadPageAsync(browser, $"{path}?q=app", "app-visible");
            Assert.DoesNotContain("app-hidden", page);
            Assert.DoesNotContain(FakeServerAccess.Title, page);
        }

        var address = ObjectAddresses.Of(hidden.Key);
        Assert.DoesNotContain(hidden.Uid, await ReadPageAsync(browser, address, "cannot get resource"));
        Assert.Equal(HttpStatusCode.Forbidden, (await browser.GetAsync($"/log?at={address}")).StatusCode);
        using var shell = new ClientWebSocket();
        shell.Options.AddSubProtocol("shell");
        shell.Options.AddSubProtocol(browser.DefaultRequestHeaders.Authorization!.Parameter!);
        await shell.ConnectAsync(new($"ws://{browser.BaseAddress!.Authority}/shell?at={address}"), default);
        var buffer = new byte[4096];
        var count = (await shell.ReceiveAsync(buffer, default)).Count;
        Assert.Contains("cannot create resource \"pods/exec\"", Encoding.UTF8.GetString(buffer, 0, count));
    }

    [Fact]
    public async Task Every_kind_has_a_list_that_shows_only_what_the_user_may_list()
    {
        var mine = await server.NewNamespaceAsync();
        var theirs = await server.NewNamespaceAsync();
        foreach (var kind in (string[])["Pod", "Service"])
        {
            await CreateAsync(kind, theirs, "kept-hidden");
            await CreateAsync(kind, mine, "kept-visible");
        }

        await server.Host.Client.CreateAsync(
            Secret.Resource, mine, """{"metadata":{"name":"kept-hidden"}}"""u8.ToArray(), WriteQuery.Default, default);
        await server.BindAsync(mine, mine, "ClusterRole", "view");
        using var browser = LogIn(mine);
        using var administrator = LogIn("root", Caller.Masters);
        foreach (var kind in (string[])["pods", "services", "secrets"])
        {
            await ReadPageAsync(administrator, $"/k/core/{kind}?q=kept", $"/{kind}/{mine}/kept-");
        }

        foreach (var kind in new ObjectCatalog(server.Host.Kinds).Listable)
        {
            var address = ObjectAddresses.Of(kind);
            await ReadPageAsync(administrator, address, kind.Kind.ApiVersion);
            var page = await ReadPageAsync(browser, address, kind.Plural is "pods" or "services" ? "kept-visible" : "");
            Assert.DoesNotContain("kept-hidden", page);
            if (kind.Plural is "secrets" or "nodes") Assert.Contains("You do not have permission", page);
        }

        var found = await ReadPageAsync(browser, "/?q=kept", "service/kept-visible");
        var foreign = await ReadPageAsync(browser, $"/k/core/services?ns={theirs}", "You do not have permission");
        Assert.DoesNotContain("kept-hidden", found + foreign);
    }

    [Fact]
    public async Task An_open_list_gains_new_objects_and_loses_them_when_the_permission_is_withdrawn()
    {
        var space = await server.NewNamespaceAsync();
        var binding = await server.BindAsync(space, space, "ClusterRole", "view");
        using var browser = LogIn(space);
        using var live = new StreamReader(await browser.GetStreamAsync($"/live?at=/k/core/services?ns={space}"));
        await CreateAsync("Service", space, "arrived");
        await ReadUntilAsync(live, "arrived");
        await server.SendAsync("DELETE", binding);
        await ReadUntilAsync(live, "You do not have permission to list Services");
    }

    [Fact]
    public async Task Usage_is_shown_only_to_a_user_who_may_list_metrics()
    {
        var space = await server.NewNamespaceAsync();
        await server.GrantAsync(space, null, "apiGroups: [''], resources: [nodes], verbs: [get, list]");
        var address = ObjectAddresses.Of((await CreateAsync("Node", space, space)).Key);
        using var browser = LogIn(space);
        using var administrator = LogIn("root", Caller.Masters);
        await ReadPageAsync(administrator, address, "No metrics");
        Assert.DoesNotContain("No metrics", await ReadPageAsync(browser, address, "To see usage"));
    }

    [Fact]
    public async Task An_open_page_loses_its_object_when_the_permission_is_withdrawn()
    {
        var space = await server.NewNamespaceAsync();
        var binding = await server.BindAsync(space, space, "ClusterRole", "view");
        var pod = await CreateAsync("Pod", space, "seen");
        using var browser = LogIn(space);
        using var live = new StreamReader(await browser.GetStreamAsync($"/live?at={ObjectAddresses.Of(pod.Key)}"));
        await ReadUntilAsync(live, pod.Uid);
        await server.SendAsync("DELETE", binding);
        await ReadUntilAsync(live, "cannot get resource");
    }

    [Fact]
    public async Task A_session_and_its_open_page_end_when_the_user_is_revoked()
    {
        var pod = await CreateAsync("Pod", await server.NewNamespaceAsync(), "bound");
        var credential = new Credential([new(pod.Key, pod.Uid)]).ToString();
        using var browser = LogIn(new Caller("robot", [Caller.Authenticated]) { Credential = credential });
        using var live = new StreamReader(await browser.GetStreamAsync("/live"));
        await server.Host.Client.DeleteAsync(pod.Key, new(GracePeriodSeconds: 0), default);
        await live.ReadToEndAsync().OrTimeoutAsync();
        Assert.Equal(HttpStatusCode.Unauthorized, (await browser.GetAsync("/live")).StatusCode);
    }

    [Fact]
    public void A_session_carries_the_whole_identity_and_cannot_be_given_another()
    {
        var caller = new Caller("ann", ["a", "b"])
        {
            Uid = "1",
            Credential = "c",
            Extra = Caller.Anonymous.Extra.Add("scope", ["x", "y"]),
        };
        var session = _login.Redeem(_login.IssueLink(caller))!;
        var user = DashboardLogin.CallerOf(_login.IdentityOf(session)!);
        Assert.Equal(
            "ann a b 1 c x y",
            string.Join(' ', (string[])[user.Name, .. user.Groups, user.Uid, user.Credential, .. user.Extra["scope"]]));
        var parts = session.Split('.');
        Assert.Null(_login.IdentityOf($"{parts[0]}.{parts[1]}.{parts[3]}"));
    }

    private static Task<HttpResponseMessage> DoAsync(HttpClient browser, ResourceObject item, string action) =>
        browser.PostAsync(
            $"/do?at={ObjectAddresses.Of(item.Key)}",
            new StringContent($$"""{"do":"{{action}}","before":"{}","after":"{}"}"""));

    // Returns the whole page, once it contains a string. The dashboard's cache follows the store asynchronously.
    private static async Task<string> ReadPageAsync(HttpClient browser, string address, string wanted)
    {
        using var timeout = TestTimeout.CreateSource();
        while (true)
        {
            using var live = new StreamReader(await browser.GetStreamAsync($"/live?at={address}", timeout.Token));
            var page = "";
            while (await live.ReadLineAsync(timeout.Token) is { Length: > 0 } line) page += line;
            if (page.Contains(wanted, StringComparison.Ordinal)) return page;
        }
    }

    private static async Task ReadUntilAsync(StreamReader live, string wanted)
    {
        using var timeout = TestTimeout.CreateSource();
        while (await live.ReadLineAsync(timeout.Token) is { } line)
        {
            if (line.Contains(wanted, StringComparison.Ordinal)) return;
        }

        Assert.Fail($"the stream ended without \"{wanted}\"");
    }

    private HttpClient LogIn(string user, string group = Caller.Authenticated) => LogIn(new Caller(user, [group]));

    private HttpClient LogIn(Caller caller) => new()
    {
        BaseAddress = new(_app.Urls.First()),
        DefaultRequestHeaders = { Authorization = new("Bearer", _login.Redeem(_login.IssueLink(caller))) },
    };

    private Task<ResourceObject> CreateAsync(string kind, string space, string name)
    {
        var resource = server.Host.Kinds.All.First(one => one.Kind.Kind == kind);
        var json = RbacSetup.Json($"metadata: {{name: {name}}}, spec: {{{SpecsByKind[kind]}}}");
        return server.Host.Client.CreateAsync(
            resource, resource.IsNamespaced ? space : null, Encoding.UTF8.GetBytes(json), WriteQuery.Default, default);
    }

    private sealed class FakeServerAccess : IServerAccess
    {
        public const string Title = "Certificates of the server";

        public Task<IReadOnlyList<StatusTable>> ReadFactsAsync(CancellationToken cancellationToken) =>
            Task.FromResult<IReadOnlyList<StatusTable>>([new(Title, "", [], [])]);

        public string? WriterOf(long revision) => null;
    }
}
