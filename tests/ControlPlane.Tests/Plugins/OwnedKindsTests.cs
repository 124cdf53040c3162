using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.Cli.Plugins;
using ControlPlane.Harness;
using ControlPlane.Plugin;
using ControlPlane.PluginHosting;
using ControlPlane.Tests.ApiServer;
using ControlPlane.Tests.ApiServer.Authorization;

namespace ControlPlane.Tests.Plugins;

/// <summary>Writes our kinds with a plug-in's token, and only the rights that <c>plugin add</c> binds.</summary>
public sealed class OwnedKindsTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string Steps = "steps: [{name: a, job: {template: {spec: {containers: [{name: a, image: a}]}}}}]";

    // Each sets the fields that require the most rights.
    private static readonly Dictionary<string, string> Specs = new()
    {
        ["apps"] = "image: a, processes: {web: a, release: a}, settings: {databases: {redis: {version: 7}}, "
            + "processes: {web: {volumes: {a: {path: /a}}}}, schedules: {b: {schedule: '@daily', command: b}}}",
        ["databaseservers"] = "engine: postgres, version: 17, source: {backup: data-0.postgres-17.at-latest}",
        ["frameworks"] = "tasks: 0, resources: {cpu: 1}",
        ["volumebackups"] = "claim: data",
        ["volumemoves"] = "claim: data, node: b",
        ["volumerestores"] = "claim: data, backup: first, replace: true",
        ["workflowruns"] = Steps,
        ["workflows"] = Steps,
    };

    private static IEnumerable<ResourceDescriptor> Creatable => KindTable.Served.All
        .Where(kind => kind is { Group: "controlplane.dev", IsNamespaced: true } && kind.Verbs.Contains("create"));

    [Fact]
    public async Task A_plugin_creates_changes_and_deletes_each_namespaced_kind_that_it_owns()
    {
        Assert.Equal(Specs.Keys.Order(), Creatable.Select(kind => kind.Plural).Order());
        var team = await server.NewNamespaceAsync();
        foreach (var kind in Creatable)
        {
            using var plugin = await AddAsync($"owns-{kind.Plural}", kind.Plural, [team]);
            var (code, response) = await ApplyAsync(plugin, kind.Plural, team);
            Assert.True(code == 201, $"{kind.Plural}: {response.Text("message")}");
            var path = kind.Path(team, "a-postgres");
            Assert.Equal(200, await plugin.CodeAsync("PATCH", path, "metadata: {labels: {a: b}}"));
            Assert.Equal(200, await plugin.CodeAsync("DELETE", path));
        }
    }

    [Fact]
    public async Task The_rights_of_a_database_exist_only_in_the_namespaces_of_the_current_revision()
    {
        var first = await server.NewNamespaceAsync();
        var second = await server.NewNamespaceAsync();
        using var plugin = await AddAsync("tenant", "databaseservers", [first, "not-yet-created"]);
        Assert.Equal(404, await ReadSecretAsync(first));
        Assert.Equal(403, await ReadSecretAsync(second));

        var (code, response) = await ApplyAsync(plugin, "databaseservers", second);
        Assert.Equal(403, code);
        var message = response.Text("message");
        Assert.Contains("statefulsets.apps (get, create, update, delete), persistentvolumeclaims (", message);
        Assert.Contains("pods/exec (create)", message);
        Assert.EndsWith($"add plug-in tenant again with --allow-in {second}", message);

        using var changed = await AddAsync("tenant", "databaseservers", [second]);
        Assert.Equal(403, await ReadSecretAsync(first));
        Assert.Equal(404, await ReadSecretAsync(second));

        await PluginGrants.PruneAsync(server.Host.Client, new HashSet<string>(), default);
        var (_, bindings) = await server.SendAsync("GET", RbacSetup.PathOf("RoleBinding", second));
        Assert.Empty(bindings.Items("items"));
        Assert.Equal(404, await server.Admin.CodeAsync(
            "GET", RbacSetup.PathOf("ClusterRole", null, "plugin.tenant:namespaced")));

        Task<int> ReadSecretAsync(string team) => plugin.CodeAsync("GET", $"/api/v1/namespaces/{team}/secrets/a");
    }

    [Fact]
    public void A_rejection_and_the_guide_name_the_type_of_each_kind()
    {
        var types = typeof(IResource).Assembly.GetExportedTypes().Concat(typeof(Ingress).Assembly.GetExportedTypes())
            .Where(type => type.IsAssignableTo(typeof(IResource))).Select(type => type.Name).ToHashSet();
        var guide = Repository.Read("docs/guides/plugins.md");
        Assert.All(KindTable.Served.All.Where(kind => kind.Verbs.Contains("watch")), kind =>
        {
            var type = PluginUser.TypeOf(kind.Kind.Kind);
            Assert.Contains(type, types);
            if (type != kind.Kind.Kind) Assert.Contains($"`{type}`", guide);
        });
    }

    private static Task<(int Code, JsonNode? Response)> ApplyAsync(HttpClient plugin, string plural, string team)
    {
        var kind = Creatable.Single(one => one.Plural == plural);
        var body = RbacSetup.Json($"apiVersion: controlplane.dev/v1, kind: {kind.Kind.Kind}, "
            + $"metadata: {{name: a-postgres}}, spec: {{{Specs[plural]}}}");
        return ServerFixture.SendAsync(
            plugin, "PATCH", $"{kind.Path(team, "a-postgres")}?fieldManager=a", body, "application/apply-patch+yaml");
    }

    private async Task<HttpClient> AddAsync(string name, string plural, ImmutableArray<string> namespaces)
    {
        var owns = RbacSetup.Json($"owns: [{{group: controlplane.dev, version: v1, resource: {plural}}}]");
        var declaration = new PluginDeclaration(JsonNode.Parse(owns)!.AsObject());
        var stored = NamespaceRights.Parse(PluginNamespaces.RightsOf(declaration, namespaces).Format());
        var account = await PluginGrants.ApplyAsync(server.Host.Client, name, declaration, stored, default);
        return server.Client(server.Host.Tokens.IssueFor(account, TimeSpan.FromHours(1)));
    }
}
