using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Differential;

/// <summary>Has both servers call webhooks whose certificates <c>go/certificates.go</c> generates.</summary>
public sealed class TrustDifferentialTests(ITestOutputHelper output)
{
    private const string ConfigMaps = $"/api/v1/namespaces/{ServerPair.Namespace}/configmaps?dryRun=All";

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "operators")]
    public async Task Certificates_of_a_Go_program_get_the_same_verdict_for_admission_and_conversion()
    {
        using var scratch = new Scratch();
        var built = await BinaryProcess.RunAsync(KubernetesTools.Require("go"), scratch.DirectoryPath,
            new Dictionary<string, string> { ["GO111MODULE"] = "off", ["CGO_ENABLED"] = "0" },
            ["build", "-o", "webhooks", $"{Repository.Root}/tests/ControlPlane.Conformance/go/certificates.go"]);
        Assert.True(built.ExitCode == 0, built.ToString());
        await using var webhooks = BinaryProcess.Start(scratch["webhooks"], scratch.DirectoryPath, null, []);
        await using var servers = new ServerPair();
        await servers.StartAsync();
        await webhooks.WaitForLineAsync("ready");
        var shapes = JsonNode.Parse(await File.ReadAllTextAsync(scratch["shapes.json"])).Items().ToList();
        Assert.NotEmpty(shapes);
        foreach (var shape in shapes) await RegisterAsync(servers, shape);

        var differences = new List<string>();
        foreach (var shape in shapes)
        {
            var name = shape.Text("name");
            // The webhook denies every request that reaches it, so a success means that it is not registered yet.
            var labeled = Seeds.Parse($"{{metadata: {{name: a, labels: {{shape: {name}}}}}}}");
            var admitted = await Eventually.BecomesAsync(() => servers.SendAsync(HttpMethod.Post, ConfigMaps, labeled),
                both => !both.Real.IsSuccess && !both.Ours.IsSuccess);
            var item = Seeds.Parse($"{{apiVersion: {name}.example.com/v2, kind: Item, metadata: {{name: a}}}}");
            var converted = await Eventually.BecomesAsync(
                () => servers.SendAsync(HttpMethod.Post, $"/apis/{name}.example.com/v2/items", item),
                both => both.Real.Code != 404 && both.Ours.Code != 404);
            output.WriteLine($"{name}: {admitted.Ours}");
            var expected = shape.Flag("trusted") == true ? "reached" : "tls: failed to verify certificate";
            differences.AddRange(new[] { admitted, converted }
                .Where(both => !$"{both.Real}".Contains(expected) || !$"{both.Ours}".Contains(expected))
                .Select(both => $"{name}: expected \"{expected}\"\n  there: {both.Real}\n  here: {both.Ours}"));
        }

        Assert.True(differences.Count == 0, string.Join('\n', differences));
    }

    private static async Task RegisterAsync(ServerPair servers, JsonObject shape)
    {
        var name = shape.Text("name");
        var client = $"clientConfig: {{url: '{shape.Text("url")}', caBundle: '{shape.Text("bundle")}'}}";
        await servers.CreateAsync(Seeds.Parse("{apiVersion: admissionregistration.k8s.io/v1, "
            + $"kind: ValidatingWebhookConfiguration, metadata: {{name: {name}}}, webhooks: [{{name: a.example.com, "
            + $"{client}, sideEffects: None, admissionReviewVersions: [v1], "
            + $"objectSelector: {{matchLabels: {{shape: {name}}}}}, "
            + "rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]}]}"));
        const string Version = "served: true, schema: {openAPIV3Schema: {type: object}}";
        await servers.CreateAsync(Seeds.Parse("{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, "
            + $"metadata: {{name: items.{name}.example.com}}, spec: {{group: {name}.example.com, scope: Cluster, "
            + "names: {plural: items, kind: Item}, "
            + $"versions: [{{name: v1, storage: true, {Version}}}, {{name: v2, storage: false, {Version}}}], "
            + $"conversion: {{strategy: Webhook, webhook: {{conversionReviewVersions: [v1], {client}}}}}}}}}"));
    }
}
