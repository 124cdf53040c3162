using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Dashboard.Components;
using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer.Authorization;

namespace ControlPlane.Tests.Dashboard;

// The apply page, log downloads, and the problems that not every user may see.
public sealed partial class DashboardPermissionTests
{
    private const string Settings = "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {a: one}}";

    private const string Web =
        $"{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web}}, spec: {{{Selected}}}}}";

    [Fact]
    public async Task A_preview_stores_nothing_and_an_apply_is_recorded_under_the_users_name()
    {
        var space = await server.NewNamespaceAsync();
        await server.BindAsync(space, space, "ClusterRole", "edit");
        using var browser = LogIn(space);
        var path = $"/api/v1/namespaces/{space}/configmaps/settings";
        Assert.Equal(["created"], Outcomes(await ApplyAsync(browser, "preview", space, Settings)));
        Assert.Equal(404, await server.Admin.CodeAsync("GET", path));
        Assert.Equal(["created"], Outcomes(await ApplyAsync(browser, "apply", space, Settings)));
        Assert.Equal(["unchanged"], Outcomes(await ApplyAsync(browser, "preview", space, Settings)));

        var changed = Settings.Replace("one", "two");
        var diff = (await ApplyAsync(browser, "preview", space, changed)).Items("objects").Single().Text("diff");
        Assert.Matches(@"(?ms)^- .*one.*\n\+ .*two", diff);
        Assert.Equal(["configured"], Outcomes(await ApplyAsync(browser, "apply", space, changed)));
        var stored = await server.Host.Client.GetAsync(new(ConfigMap.Resource, space, "settings"), default);
        Assert.Equal("two", stored.ToDocument().Text("data", "a"));
        Assert.Equal($"{space} (dashboard)", server.Host.WriterOf(stored.ResourceVersion));
    }

    [Theory]
    [InlineData("preview")]
    [InlineData("apply")]
    public async Task Applying_needs_a_session_and_the_permission_to_write_in_that_namespace(string action)
    {
        var mine = await server.NewNamespaceAsync();
        var theirs = await server.NewNamespaceAsync();
        await server.BindAsync(mine, mine, "ClusterRole", "edit");
        await server.BindAsync(mine, theirs, "ClusterRole", "view");
        using var stranger = new HttpClient { BaseAddress = new(_app.Urls.First()) };
        Assert.Equal(HttpStatusCode.Unauthorized, (await PostAsync(stranger, action, mine, Settings)).StatusCode);

        // After a new ServiceAccount, a preview admits objects against a copy, which must not skip authorization.
        using var browser = LogIn(mine);
        var report = await ApplyAsync(browser, action, theirs,
            $"{{apiVersion: v1, kind: ServiceAccount, metadata: {{name: robot, namespace: {mine}}}}}", Settings,
            "{apiVersion: v1, kind: Namespace, metadata: {name: invented}}");
        Assert.Equal(["rejected", "created", "rejected"], Outcomes(report));
        Assert.Contains("cannot create resource \\u0022configmaps", report.ToJsonString());
        Assert.Equal(404, await server.Admin.CodeAsync("GET", $"/api/v1/namespaces/{theirs}/configmaps/settings"));
    }

    [Fact]
    public async Task Placement_is_shown_only_to_users_who_may_see_the_whole_cluster()
    {
        var space = await server.NewNamespaceAsync();
        await CreateAsync("Node", space, "unseen-node");
        await server.BindAsync(space, space, "ClusterRole", "edit");
        using var editor = LogIn(space);
        var report = await ApplyAsync(editor, "preview", space, Web);
        Assert.Contains("permission to list", report.Text("placementError"));
        Assert.DoesNotContain("nodes are available", report.ToJsonString());

        using var administrator = LogIn("root", Caller.Masters);
        report = await ApplyAsync(
            administrator, "preview", "planned", Web, "{apiVersion: v1, kind: Namespace, metadata: {name: planned}}");
        Assert.Equal(["created", "created"], Outcomes(report));
        Assert.StartsWith("1 pod would be pending", report.Items("objects").Last().Text("placement"));
        Assert.Equal(404, await server.Admin.CodeAsync("GET", "/api/v1/namespaces/planned"));
    }

    [Fact]
    public async Task A_definition_and_its_objects_are_applied_together_and_warnings_are_shown()
    {
        var space = await server.NewNamespaceAsync();
        using var browser = LogIn("root", Caller.Masters);
        string[] objects =
        [
            "{apiVersion: apply.test/v1, kind: Box, metadata: {name: b}}",
            """
            {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: boxes.apply.test},
             spec: {group: apply.test, scope: Namespaced, names: {plural: boxes, kind: Box}, versions: [
              {name: v1, served: true, storage: true, deprecated: true, schema: {openAPIV3Schema: {type: object}}}]}}
            """,
        ];
        Assert.Equal(["created", "created"], Outcomes(await ApplyAsync(browser, "preview", space, objects)));
        Assert.Equal(["created", "created"], Outcomes(await ApplyAsync(browser, "apply", space, objects)));

        await server.Admin.CodeAsync("PATCH", $"/api/v1/namespaces/{space}",
            "metadata: {labels: {pod-security.kubernetes.io/warn: restricted}}");
        Assert.Contains("would violate PodSecurity", (await ApplyAsync(browser, "preview", space, Web)).ToJsonString());
    }

    [Fact]
    public async Task A_preview_never_shows_the_values_of_a_secret()
    {
        const string Secret = "{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {a: hunter2}}";
        var space = await server.NewNamespaceAsync();
        using var browser = LogIn("root", Caller.Masters);
        var created = await ApplyAsync(browser, "preview", space, Secret);
        await ApplyAsync(browser, "apply", space, Secret);
        var changed = await ApplyAsync(browser, "preview", space, Secret.Replace("hunter2", "hunter3"));
        Assert.Equal(["configured"], Outcomes(changed));
        Assert.DoesNotMatch("hunter|aHVudGVy", created.ToJsonString() + changed.ToJsonString());
    }

    [Theory]
    [InlineData("apply", "# nothing", 400, "no objects")]
    [InlineData("apply", "a: b\n c: [", 400, "line 2")]
    [InlineData("apply", "\n```yaml\r\nkind: Pod\r\n```\r\n", 400, "line 3: apiVersion is missing")]
    [InlineData("apply", "kind: Pod", 400, "apiVersion is missing")]
    [InlineData("", Settings, 400, "use preview or apply")]
    [InlineData("apply", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: x}\ndatta: {}", 200, "line 4: ")]
    [InlineData("apply", "{apiVersion: v1, kind: Binding, metadata: {name: x}}", 200, "cannot be applied")]
    [InlineData("apply", "{apiVersion: v1, kind: ConfigMap, metadata: {name: [x]}}", 400, "not a string")]
    [InlineData("apply", "{apiVersion: v1, kind: ConfigMap, metadata: {name: a/b}}", 200, "rejected")]
    [InlineData("preview", "{apiVersion: v1, kind: Cat, metadata: {name: x}}", 200, "does not recognize the kind")]
    public async Task Invalid_YAML_is_rejected_with_its_cause(string action, string yaml, int code, string message)
    {
        using var browser = LogIn("root", Caller.Masters);
        using var response = await PostAsync(browser, action, "default", yaml);
        Assert.Contains(message, await response.Content.ReadAsStringAsync());
        Assert.Equal(code, (int)response.StatusCode);
    }

    [Fact]
    public async Task YAML_past_a_limit_is_rejected()
    {
        using var browser = LogIn("root", Caller.Masters);
        using var many = await PostAsync(browser, "apply", "default", [.. Enumerable.Repeat(Settings, 501)]);
        Assert.Contains("has 501 objects", await many.Content.ReadAsStringAsync());
        using var large = await PostAsync(browser, "apply", "default", new string('#', (3 << 20) + 1));
        Assert.Equal(HttpStatusCode.RequestEntityTooLarge, large.StatusCode);
    }

    [Fact]
    public async Task A_log_download_needs_the_permission_to_read_logs_and_ends_by_itself()
    {
        var space = await server.NewNamespaceAsync();
        var path = $"/log?download=true&at={ObjectAddresses.Of((await CreateAsync("Pod", space, "p")).Key)}";
        await server.GrantAsync(space, space, "apiGroups: [''], resources: [pods], verbs: [get, list]");
        using var browser = LogIn(space);
        Assert.Equal(HttpStatusCode.Forbidden, (await browser.GetAsync(path)).StatusCode);
        await server.BindAsync(space, space, "ClusterRole", "view");
        Assert.Equal("", await browser.GetStringAsync(path).OrTimeoutAsync());
    }

    [Fact]
    public async Task Plugin_problems_are_shown_only_to_users_who_may_list_the_plugins()
    {
        var (code, _) = await server.Admin.ResponseAsync("POST", "/api/v1/namespaces/kube-system/secrets", """
            type: controlplane.dev/plugin, metadata: {name: plugin.billing, labels: {controlplane.dev/plugin: billing},
             annotations: {controlplane.dev/plugin-state: '{"state":"Waiting","lastError":"Stack overflow"}'}}
            """);
        Assert.Equal(201, code);
        await server.BindAsync("cluster-viewer", null, "ClusterRole", "view");
        using var administrator = LogIn("root", Caller.Masters);
        using var viewer = LogIn("cluster-viewer");
        Assert.Contains("controlplane plugin logs billing", await ReadPageAsync(administrator, "/", "Stack overflow"));
        Assert.DoesNotMatch("billing|Stack overflow", await ReadPageAsync(viewer, "/", "Needs attention"));
    }

    private static IEnumerable<string> Outcomes(JsonNode report) =>
        report.Items("objects").Select(result => result.Text("outcome"));

    private static Task<HttpResponseMessage> PostAsync(
        HttpClient browser, string action, string space, params string[] objects) => browser.PostAsync(
        $"/manifests?do={action}&namespace={space}", new StringContent(string.Join("\n---\n", objects)));

    private static async Task<JsonNode> ApplyAsync(
        HttpClient browser, string action, string space, params string[] objects)
    {
        var preview = action == "apply" ? await ApplyAsync(browser, "preview", space, objects) : null;
        if (preview is not null) action += $"&shown={preview.Text("shown")}";
        using var response = await PostAsync(browser, action, space, objects);
        var body = await response.Content.ReadAsStringAsync();
        Assert.True(response.IsSuccessStatusCode, body);
        return JsonNode.Parse(body)!;
    }
}
