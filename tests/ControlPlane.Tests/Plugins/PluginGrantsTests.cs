using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.Plugin;
using ControlPlane.PluginHosting;
using ControlPlane.Tests.ApiServer;
using ControlPlane.Tests.ApiServer.Authorization;

namespace ControlPlane.Tests.Plugins;

/// <summary>Tests the rights and the admission of a hosted plug-in, with the test in the role of its process.</summary>
public sealed class PluginGrantsTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string Definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    private const string Merge = "application/merge-patch+json";

    [Fact]
    public async Task A_plugin_has_the_rights_of_its_interest_until_it_is_removed()
    {
        using var plugin = await AddAsync("shop");
        const string Core = "/api/v1/namespaces/default";
        Assert.Equal(200, await plugin.CodeAsync("GET", "/api/v1/services"));
        Assert.Equal(404, await plugin.CodeAsync("DELETE", $"{Core}/configmaps/x"));
        Assert.Equal(404, await plugin.CodeAsync("GET", "/apis/test.dev/v1/shops"));
        const string Key = "/api/v1/namespaces/kube-system/secrets/plugin-key.shop";
        var key = (await plugin.ResponseAsync("GET", Key)).Response.Text("data", "key");
        Assert.Equal(32, Convert.FromBase64String(key).Length);
        foreach (var (method, path, remedy) in new[]
        {
            ("GET", "/api/v1/secrets", "add .Watches<Secret>() to the Interest of plug-in shop"),
            ("DELETE", $"{Core}/services/x", "add .Deletes<Service>() to"),
            ("DELETE", "/apis/test.dev/v1/namespaces/default/shops/x", "where T is the record of shops.test.dev"),
            ("PATCH", $"{Definitions}/others.test.dev", "cannot patch"),
            ("POST", $"{Core}/pods/x/exec", "add .Needs(\"create\", \"pods/exec\") to"),
            ("GET", $"{ServerRoutes.PluginReviews}?plugin=other", "the reviews of another plug-in"),
            ("POST", $"{ServerRoutes.PluginReviews}?plugin=other&id=1", "the reviews of another plug-in"),
        })
        {
            var (code, response) = await plugin.ResponseAsync(method, path);
            Assert.Equal(403, code);
            Assert.Contains(remedy, response.Text("message"));
        }

        await PluginGrants.PruneAsync(server.Host.Client, new HashSet<string> { "shop" }, default);
        Assert.Equal(200, await plugin.CodeAsync("GET", "/api/v1/services"));
        await PluginGrants.PruneAsync(server.Host.Client, new HashSet<string>(), default);
        Assert.Equal(401, await plugin.CodeAsync("GET", "/api/v1/services"));

        // Stored call results must stay readable.
        using var again = await AddAsync("shop");
        Assert.Equal(key, (await again.ResponseAsync("GET", Key)).Response.Text("data", "key"));
    }

    [Fact]
    public async Task A_plugin_has_only_the_further_rights_that_it_declares_and_opens_its_kind_to_a_role()
    {
        const string Web = "/apis/apps/v1/namespaces/default/deployments/web";
        const string Writers = "/apis/rbac.authorization.k8s.io/v1/clusterroles/plugin.scaler:edit";
        using var plugin = await AddAsync("scaler", "writers: {scalers.test.dev: edit, secrets: edit}, "
            + "needs: [{verb: patch, group: apps, resource: deployments/scale}], ");
        Assert.Equal(404, (await ServerFixture.SendAsync(plugin, "PATCH", $"{Web}/scale", "{}", Merge)).Code);
        Assert.Equal(403, (await ServerFixture.SendAsync(plugin, "PATCH", Web, "{}", Merge)).Code);
        Assert.Equal(403, await plugin.CodeAsync("DELETE", Web));
        var role = (await server.SendAsync("GET", Writers)).Response;
        Assert.Equal("true", role.Text("metadata", "labels", "rbac.authorization.k8s.io/aggregate-to-edit"));
        Assert.Equal(["scalers"], Assert.Single(role.Items("rules")).Texts("resources"));

        using var successor = await AddAsync("scaler");
        Assert.Equal(404, (await server.SendAsync("GET", Writers)).Code);
        await PluginGrants.DeleteAsync(server.Host.Client, "scaler", default);
    }

    [Fact]
    public async Task While_a_plugin_is_down_only_changes_that_it_would_review_fail()
    {
        const string Tills = "/apis/test.dev/v1/namespaces/default/tills";
        Assert.Equal(201, (await server.SendAsync("POST", Definitions, RbacSetup.Json("""
            apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: tills.test.dev},
            spec: {group: test.dev, scope: Namespaced, names: {kind: Till, plural: tills}, versions: [{name: v1,
              served: true, storage: true,
              schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}
            """))).Code);
        static string Till(string name) => RbacSetup.Json(
            $"apiVersion: test.dev/v1, kind: Till, metadata: {{name: {name}, labels: {{a: b}}}}, spec: {{size: 1}}");
        Assert.Equal(201, (await server.SendAsync("POST", Tills, Till("a"))).Code);
        using var plugin = await AddAsync("till");

        Task<(int Code, JsonNode? Response)> PatchAsync(string members) =>
            server.SendAsync("PATCH", $"{Tills}/a", RbacSetup.Json(members), Merge);
        var failed = await Task.WhenAll(
            server.SendAsync("POST", Tills, Till("b")), PatchAsync("spec: {size: 2}"),
            PatchAsync("spec: null"), PatchAsync("metadata: {labels: null}"),
            PatchAsync("metadata: {annotations: {x: y1}}"));
        Assert.All(failed, one => Assert.EndsWith(
            "plug-in till is not running, or cannot reach this server; see: controlplane plugin describe till",
            one.Response.Text("message")));

        // A plug-in that disconnects during a review fails it too.
        Task<(int Code, JsonNode? Response)> pending;
        using (var stream = await plugin.GetAsync(
            $"{AdmissionClient.Route}?plugin=till", HttpCompletionOption.ResponseHeadersRead))
        {
            pending = PatchAsync("spec: {size: 3}");
            using var lines = new StreamReader(await stream.Content.ReadAsStreamAsync());
            var call = JsonNode.Parse((await lines.ReadLineAsync())!);
            Assert.Equal(3, call.Number("review", "request", "object", "spec", "size"));
        }

        Assert.Contains("plug-in till di", (await pending).Response.Text("message"));

        Assert.Equal(200, (await PatchAsync("metadata: {finalizers: [test.dev/x]}")).Code);
        Assert.Equal(200, (await PatchAsync("metadata: {annotations: {controlplane.dev/results: x}}")).Code);
        Assert.Equal(200, (await PatchAsync("status: {ready: true}")).Code);
        Assert.Equal(200, (await server.SendAsync("DELETE", $"{Tills}/a")).Code);
        Assert.Equal(200, (await PatchAsync("metadata: {finalizers: null, annotations: {x: y1}}")).Code);
        await PluginGrants.DeleteAsync(server.Host.Client, "till", default);
        Assert.Equal(201, (await server.SendAsync("POST", Tills, Till("a"))).Code);
    }

    [Fact]
    public void A_plugin_inherits_no_variable_that_may_hold_a_credential() => Assert.Equal(
        ["HTTP_PROXY", "PATH", "no_proxy"],
        PluginEnvironment.Inherited(new Dictionary<string, string?>
        {
            ["PATH"] = "/bin",
            ["HTTP_PROXY"] = "http://proxy.example",
            ["no_proxy"] = "example",
            ["HTTPS_PROXY"] = "http://me:secret@proxy.example",
            ["CONTROLPLANE_TOKEN"] = "secret",
            ["KUBECONFIG"] = "admin",
        }).Keys.Order(StringComparer.Ordinal));

    [Theory]
    [InlineData("TICKET_URL", true)]
    [InlineData("LD_PRELOAD", false)]
    [InlineData("HOME", false)]
    [InlineData("", false)]
    [InlineData("a b", false)]
    public void Only_harmless_variables_can_be_set(string name, bool isValid) =>
        Assert.Equal(isValid, PluginEnvironment.ProblemOf(name) is null);

    private async Task<HttpClient> AddAsync(string name, string more = "")
    {
        var own = $"[{{group: test.dev, version: v1, resource: {name}s}}]";
        var declaration = (JsonObject)JsonNode.Parse(RbacSetup.Json(
            $"{more}defines: [{name}s.test.dev], reconciles: {own}, validates: {own}, "
            + "owns: [{group: '', resource: configmaps}], watches: [{group: '', resource: services}]"))!;
        var account = await PluginGrants.ApplyAsync(
            server.Host.Client, name, new(declaration), NamespaceRights.None, default);
        return server.Client(server.Host.Tokens.IssueFor(account, TimeSpan.FromHours(1)));
    }
}
