using System.Text.Json.Nodes;

namespace ControlPlane.Conformance.Security;

public sealed class UserCommandTests(DevServer server) : IClassFixture<DevServer>
{
    [SlowFact]
    public async Task A_user_can_list_queues_and_keeps_the_default_namespace_with_a_further_role()
    {
        await RunAsync(server.KubeConfig, "user", "add", "ann", "--role", "edit", "-n", "default");
        await RunAsync(server.KubeConfig, "user", "add", "ann", "--role", "edit", "-n", "kube-public");
        var own = server.Scratch["ann.kubeconfig"];
        Assert.Contains("namespace: default", (await File.ReadAllTextAsync(own)).Replace("\"", ""));
        Assert.NotNull(JsonNode.Parse(await RunAsync(own, "get", "queues", "-o", "json")).At("items"));
        var users = JsonNode.Parse(await RunAsync(server.KubeConfig, "user", "list", "-o", "json")).Items("items");
        var roles = users.Single(user => user.Text("name") == "ann").Items("roles");
        Assert.Contains(("edit", "default"), roles.Select(role => (role.Text("name"), role.Text("namespace"))));
        await RunAsync(server.KubeConfig, "user", "revoke", "ann");
        Assert.DoesNotContain(":ann:", await RunAsync(server.KubeConfig, "get", "clusterrolebindings"));
    }

    [SlowFact]
    public async Task A_binding_by_another_team_does_not_become_the_default_namespace()
    {
        await File.WriteAllTextAsync(server.Scratch["binding.yaml"], """
            apiVersion: rbac.authorization.k8s.io/v1
            kind: RoleBinding
            metadata: {name: guests, namespace: kube-node-lease}
            roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
            subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: bob}]
            """);
        await RunAsync(server.KubeConfig, "apply", "-f", "binding.yaml");
        await RunAsync(server.KubeConfig, "user", "add", "bob", "--role", "view", "-n", "kube-public");
        Assert.Contains("kube-public", await File.ReadAllTextAsync(server.Scratch["bob.kubeconfig"]));
    }

    private Task<string> RunAsync(string kubeconfig, params string[] arguments) =>
        ToolBrowser.RunAsync(server.Scratch, kubeconfig, null, arguments);
}
