using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer;
using ControlPlane.Tests.ApiServer.Authorization;

namespace ControlPlane.Tests.Cli;

/// <summary><c>diff</c>, and the dry run and prune of <c>apply</c>, on an API server without controllers.</summary>
public sealed class ApplyCommandTests(ServerFixture server) : IClassFixture<ServerFixture>, IDisposable
{
    private const string Prune = "--prune --applyset shop";
    private const string Settings = "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}}";
    private const string Account = "{apiVersion: v1, kind: ServiceAccount, metadata: {name: web}}";

    private const string Claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: files}, "
        + "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";

    private const string Definition = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, "
        + "metadata: {name: crates.test.dev}, spec: {group: test.dev, scope: Namespaced, "
        + "names: {kind: Crate, plural: crates}, versions: [{name: v1, served: true, storage: true, "
        + "schema: {openAPIV3Schema: {type: object, properties: {size: {type: integer}}}}}]}}";

    private readonly Scratch _scratch = new();
    private string _token = ServerFixture.AdminToken;

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public async Task A_team_keeps_its_files_in_step_with_diff_and_prune()
    {
        var team = await server.NewNamespaceAsync();
        await server.GrantAsync("joe", team, "apiGroups: ['', controlplane.dev], verbs: [get, list, create, patch, "
            + "delete], resources: [configmaps, secrets, serviceaccounts, persistentvolumeclaims, databaseservers]");
        _token = ServerFixture.NobodyToken;
        string[] first = [Account, Settings, Secret("user: ann, password: hunter2"), Claim];
        var initial = await RunAsync($"diff -n {team} {Prune}", 1, first);
        Assert.Contains("secret/db would be created", initial.Output);
        await RunAsync($"apply -n {team} {Prune}", 0, first);
        Assert.Empty((await RunAsync($"diff -n {team} {Prune}", 0, first)).Output);

        // A copy has the set's label, but no apply wrote it.
        var path = $"/api/v1/namespaces/{team}/configmaps";
        var labels = (await server.SendAsync("GET", $"{path}/settings")).Response.At("metadata", "labels");
        var copy = $$"""{"metadata":{"name":"copy","labels":{{labels!.ToJsonString()}} } }""";
        await server.SendAsync("POST", path, copy);

        string[] second = [Account, Secret("user: ann, password: swordfish")];
        var changed = await RunAsync($"diff -n {team} {Prune}", 1, second);
        Assert.Matches(@"(?s)- +password: \(old value\)\n\+ +password: \(new value\)", changed.Output);
        Assert.EndsWith("configmap/settings would be pruned\n", changed.Output);
        Assert.DoesNotMatch("hunter2|aHVudGVy|swordfish|c3dvcmRm|ann\\b|YW5u", initial.Output + changed.Output);

        var pruned = await RunAsync($"apply -n {team} {Prune}", 0, second);
        Assert.Equal("serviceaccount/web unchanged\nsecret/db configured\nconfigmap/settings pruned\n", pruned.Output);
        Assert.Contains("persistentvolumeclaim/files is in no file, but is kept", pruned.Error);
        Assert.Equal(404, (await server.SendAsync("GET", $"{path}/settings")).Code);
        Assert.Equal(200, (await server.SendAsync("GET", $"{path}/copy")).Code);
        var forced = await RunAsync($"apply -n {team} {Prune} --prune-data", 0, second);
        Assert.EndsWith("persistentvolumeclaim/files pruned\n", forced.Output);
    }

    [Theory]
    [InlineData("", "{apiVersion: v1, kind: ConfigMap, metadata: {name: Bad}}", 1, "Nothing is pruned")]
    [InlineData("", "# nothing", 1, "no objects")]
    [InlineData("--dry-run", Account, 0, "configmap/settings pruned (server dry run)")]
    public async Task Nothing_is_pruned_after_an_error_without_input_or_in_a_dry_run(
        string flag, string manifest, int exitCode, string message)
    {
        var team = await server.NewNamespaceAsync();
        await RunAsync($"apply -n {team} {Prune}", 0, Settings);
        var result = await RunAsync($"apply -n {team} {Prune} {flag}", exitCode, manifest);
        Assert.Contains(message, result.Output + result.Error);
        Assert.Equal(200, (await server.SendAsync("GET", $"/api/v1/namespaces/{team}/configmaps/settings")).Code);
    }

    [Fact]
    public async Task A_prune_keeps_the_indirect_owner_of_a_claim_and_what_another_set_has_taken()
    {
        var team = await server.NewNamespaceAsync();
        await RunAsync($"apply -n {team} {Prune}", 0, Settings, Secret("a: b"));
        await RunAsync($"apply -n {team} --prune --applyset other", 0, Secret("a: b"));
        var child = await OwnedByAsync(Settings.Replace("name: settings", "name: child"), "settings");
        await RunAsync($"apply -n {team}", 0, child);
        await RunAsync($"apply -n {team}", 0, await OwnedByAsync(Claim, "child"));

        var result = await RunAsync($"apply -n {team} {Prune}", 0, Account);
        Assert.Equal("serviceaccount/web created\n", result.Output);
        Assert.Contains("configmap/settings is in no file, but is kept because its claims", result.Error);

        async Task<string> OwnedByAsync(string manifest, string owner)
        {
            var uid = (await server.SendAsync("GET", $"/api/v1/namespaces/{team}/configmaps/{owner}")).Response
                .Text("metadata", "uid");
            return manifest.Replace("metadata: {",
                $"metadata: {{ownerReferences: [{{apiVersion: v1, kind: ConfigMap, name: {owner}, uid: '{uid}'}}], ");
        }
    }

    [Fact]
    public async Task A_dry_run_accepts_files_that_bring_their_namespace_and_kind()
    {
        const string Crate = "{apiVersion: test.dev/v1, kind: Crate, metadata: {name: c}, size: 1}";
        string[] files = [Crate, Settings, Definition, "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}"];
        var predicted = await RunAsync("apply -n shop --dry-run", 0, files);
        Assert.Contains("configmap/settings created (server dry run)\ncrate.test.dev/c not checked", predicted.Output);
        await RunAsync("apply -n shop", 0, files);

        Assert.Contains("crate.test.dev/c unchanged", (await RunAsync("apply -n shop --dry-run", 0, files)).Output);
        await RunAsync("diff -n shop", 2, Definition, Crate.Replace("size: 1", "size: large"));
        await RunAsync("delete --ignore-not-found --yes", 0,
            Definition.Replace("test.dev", "gone.dev"), Crate.Replace("test.dev", "gone.dev"));
    }

    [Fact]
    public async Task Two_different_definitions_of_an_object_are_an_error_before_any_write()
    {
        var team = await server.NewNamespaceAsync();
        var result = await RunAsync($"apply -n {team}", 1, Account, Secret("a: b"), Secret("a: c"));
        Assert.Matches("standard input:5: Secret \"db\" is also defined at standard input:3", result.Error);
        Assert.Empty(result.Output);
        var repeated = await RunAsync($"apply -n {team}", 0, Secret("a: b"), Secret("a: b"));
        Assert.Equal("secret/db created\n", repeated.Output);
    }

    [Fact]
    public async Task A_Kustomization_points_to_kubectl()
    {
        var result = await RunAsync("apply", 1, "{apiVersion: kustomize.config.k8s.io/v1beta1, kind: Kustomization}");
        Assert.Contains("kubectl apply -k", result.Error);
    }

    private static string Secret(string keys) =>
        $"{{apiVersion: v1, kind: Secret, metadata: {{name: db}}, stringData: {{{keys}}}}}";

    private async Task<Finished> RunAsync(string line, int exitCode, params string[] manifests)
    {
        var kubeconfig = CommandRunner.WriteKubeconfig(_scratch, $"{server.Address}", _token);
        var result = await CommandRunner.RunAsync(
            [.. line.Split(' ', StringSplitOptions.RemoveEmptyEntries), "-f", "-", "--kubeconfig", kubeconfig],
            new StringReader(string.Join("\n---\n", manifests)));
        Assert.True(result.ExitCode == exitCode, $"{line}: {result}");
        return result;
    }
}
