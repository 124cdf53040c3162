using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Conformance;

public sealed class UserCommandTests(DevServer server) : IClassFixture<DevServer>
{
    [SlowFact(budgetSeconds: 90)]
    public async Task A_user_can_list_queues_and_keeps_the_namespace_that_they_may_edit()
    {
        await RunAsync(server.KubeConfig, "user", "add", "ann", "--role", "edit", "-n", "default");
        await RunAsync(server.KubeConfig, "user", "add", "ann", "--role", "view", "-n", "kube-public");
        var own = server.Scratch["ann.kubeconfig"];
        Assert.Contains("namespace: default", (await File.ReadAllTextAsync(own)).Replace("\"", ""));
        Assert.NotNull(JsonNode.Parse(await RunAsync(own, "get", "queues", "-o", "json")).At("items"));
        await RunAsync(server.KubeConfig, "user", "revoke", "ann");
        Assert.DoesNotContain(":ann:", await RunAsync(server.KubeConfig, "get", "clusterrolebindings"));
    }

    private Task<string> RunAsync(string kubeconfig, params string[] arguments) =>
        ToolBrowser.RunAsync(server.Scratch, kubeconfig, null, arguments);
}
