using System.Text.Json.Nodes;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Server.Migrations;

namespace ControlPlane.Conformance.Operations;

// No code reads a retired switch (UpgradeRunnerTests), so only its objects could set an old cluster apart.
public sealed partial class ReleaseDataTests
{
    private const string Settings = "/api/v1/namespaces/kube-system/configmaps/controlplane-features";

    private static readonly string[] BuiltInKinds =
    [
        "/apis/rbac.authorization.k8s.io/v1/clusterroles", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
        "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/roles",
        "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/rolebindings",
        "/apis/scheduling.k8s.io/v1/priorityclasses", "/apis/storage.k8s.io/v1/storageclasses",
        "/apis/controlplane.dev/v1/queues",
    ];

    [SlowFact]
    public async Task A_cluster_whose_switches_were_off_has_the_objects_and_the_behavior_of_a_new_one()
    {
        using var scratch = await ExtractAsync("a4004e55-from-c775efbc.tar.xz");
        var recorded = await ReadSnapshotAsync(scratch);
        var stored = recorded.Documents.Single(one => one.Text("metadata", "name") == "controlplane-features");
        Assert.NotEqual("true", stored.Text("data", "kept-settings"));
        await using var server = await StartServerAsync(scratch, "server");
        await using var newServer = await StartServerAsync(scratch, "new");
        using var connection = new ApiConnection(KubeConfig.Load(scratch["server/kubeconfig"]).Resolve());
        await RequireUpgradedAsync(recorded, connection);
        using var upgraded = new JsonCluster(scratch["server/kubeconfig"]);
        using var created = new JsonCluster(scratch["new/kubeconfig"]);

        var settings = await upgraded.FindAsync(Settings);
        Assert.All(RetiredSwitches.Names, name => Assert.Equal("true", settings.Text("data", name)));
        foreach (var path in BuiltInKinds)
        {
            Assert.Equal("", string.Join('\n', await FindMissingAsync(created, upgraded, path)));
        }

        await RequireCorrectionsAsync(upgraded, recorded);
    }

    [SlowFact]
    public async Task A_server_that_is_killed_between_the_steps_of_the_first_encryption_finishes_it()
    {
        using var scratch = await ExtractAsync("33e61c5.tar.gz");
        var recorded = await ReadSnapshotAsync(scratch);
        await using (var first = await StartServerAsync(scratch, "server"))
        {
            // The recorded agent holds the migration back, so take its first step here.
            using var early = new ApiConnection(KubeConfig.Load(scratch["server/kubeconfig"]).Resolve());
            var status = await CallAsync("status", []);
            Assert.Empty(status.Text("encryptionKey"));
            await CallAsync("prepare",
                new() { ["version"] = status.Text("version"), ["kinds"] = new JsonArray("encryption") });
            first.KillHard();
            await first.WaitForExitAsync();

            async Task<JsonNode?> CallAsync(string action, JsonObject body) => JsonNode.Parse(await early.FetchAsync(
                HttpMethod.Post, $"/controlplane/v1/keys/{action}", JsonBytes.Of(body), cancellationToken: Token));
        }

        await using var server = await StartServerAsync(scratch, "server");
        using var connection = new ApiConnection(KubeConfig.Load(scratch["server/kubeconfig"]).Resolve());
        await RequireUpgradedAsync(recorded, connection);
    }

    // The corrections that a server shows without an agent.
    private static async Task RequireCorrectionsAsync(JsonCluster api, RecordedObjects recorded)
    {
        Assert.Contains("--force", await JsonCluster.RejectionOfAsync(api.DeleteAsync(Settings)));

        var image = recorded.Documents.First(
            one => one.Text("kind") == "ImageTag" && one.Text("spec", "repository") == "shop");
        var images = $"/apis/controlplane.dev/v1/namespaces/{image.Text("metadata", "namespace")}/imagetags";
        Assert.Contains("refers to this image", await JsonCluster.RejectionOfAsync(api.DeleteAsync(images)));

        Assert.Contains("RuntimeClass \"unknown\" not found", await JsonCluster.RejectionOfAsync(api.CreateAsync(
            "/api/v1/namespaces/opened/pods",
            "metadata: {name: a}\nspec: {runtimeClassName: unknown, containers: [{name: c, image: i}]}")));

        var balancer = await api.CreateAsync("/api/v1/namespaces/opened/services",
            "metadata: {name: a}\nspec: {type: LoadBalancer, externalTrafficPolicy: Local, ports: [{port: 8123}]}");
        Assert.NotNull(balancer.Number("spec", "healthCheckNodePort"));
    }

    // Each field that the upgraded cluster lacks. The order of a list, such as a role's rules, has no meaning.
    private static async Task<List<string>> FindMissingAsync(JsonCluster created, JsonCluster upgraded, string path)
    {
        var expected = (await created.FindAsync(path)).Items("items").ToList();
        Assert.NotEmpty(expected);
        var stored = (await upgraded.FindAsync(path)).Items("items").ToLookup(one => one.Text("metadata", "name"));
        return
        [
            .. from item in expected
               let name = item.Text("metadata", "name")
               from field in item
               where field.Key is not ("metadata" or "status")
               from value in ElementsOf(field.Value)
               where !stored[name].SelectMany(one => ElementsOf(one[field.Key]))
                   .Any(other => JsonNode.DeepEquals(value, other))
               select $"{name} {field.Key} {value?.ToJsonString()}",
        ];

        static IEnumerable<JsonNode?> ElementsOf(JsonNode? value) => value is JsonArray list ? [.. list] : [value];
    }
}
