using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Security;

/// <summary>RBAC with the real binary and kubectl.</summary>
public sealed class PermissionTests(DevServer server) : IClassFixture<DevServer>
{
    [SlowFact]
    public async Task The_commands_in_a_denial_grant_the_permission()
    {
        var kubectl = await KubectlAsync();
        await kubectl.OkAsync("create", "deployment", "web", "--image=none", "--replicas=0");
        string[] requests =
        [
            "get pods --as ann", "get nodes --as system:serviceaccount:default:default", "get --raw /metrics --as ann",
            "get --raw /apis/apps/v1/namespaces/default/deployments/web/scale --as ann",
        ];
        foreach (var request in requests)
        {
            var denial = await kubectl.RejectedAsync("", request.Split(' '));
            foreach (var command in denial.Trim().Split("can grant it with: ")[1].Split(" && "))
            {
                await kubectl.OkAsync(command.Split(' ')[1..]);
            }

            await kubectl.OkAsync(request.Split(' '));
        }
    }

    [SlowFact]
    public async Task A_reconciled_role_is_aggregated_and_shown_by_can_i()
    {
        var kubectl = await KubectlAsync();
        await kubectl.OkAsync("create", "rolebinding", "bob", "--clusterrole=admin", "--user=bob");
        Assert.Contains("violates PodSecurity", await kubectl.RejectedAsync(
            "", "run", "root", "--image=none", "--privileged", "--dry-run=server", "--as=bob"));
        string[] canI = ["auth", "can-i", "list", "runtimeclasses", "--as", "bob"];
        Assert.Equal("no\n", (await kubectl.RunAsync(canI)).Output);
        await kubectl.OkWithInputAsync("""
            apiVersion: rbac.authorization.k8s.io/v1
            kind: ClusterRole
            metadata: {name: classes, labels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}}
            rules: [{apiGroups: [node.k8s.io], resources: [runtimeclasses], verbs: [list]}]
            """, "auth", "reconcile", "-f", "-");
        await Eventually.BecomesAsync(() => kubectl.RunAsync(canI), result => result.Output == "yes\n");
        Assert.Matches(
            @"runtimeclasses.node.k8s.io .*\[list\]", await kubectl.OkAsync("auth", "can-i", "--list", "--as", "bob"));
        Assert.Contains("[ops system:authenticated]", await kubectl.OkAsync(
            "auth", "whoami", "--as", "bob", "--as-group", "ops"));
        Assert.Matches(@"bob +ClusterRole/admin +\w+ +bob", await kubectl.OkAsync("get", "rolebindings", "-o", "wide"));
    }

    [SlowFact]
    public async Task A_dashboard_link_has_the_permissions_of_the_user_who_asked_for_it()
    {
        var kubectl = await KubectlAsync();
        var response = await kubectl.OkWithInputAsync(
            "{}", "create", "--raw", "/controlplane/v1/dashboard-links", "-f", "-", "--as", "guest");
        var link = new Uri(JsonNode.Parse(response)!["link"]!.ToString());
        using var browser = new HttpClient { BaseAddress = link };
        using var login = await browser.PostAsync("/login", new StringContent(link.Fragment[1..]));
        browser.DefaultRequestHeaders.Authorization = new("Bearer", await login.Content.ReadAsStringAsync());
        using var action = await browser.PostAsync(
            "/do?at=/o/core/namespaces/kube-public", new StringContent("""{"do":"delete"}"""));
        Assert.Equal(HttpStatusCode.Forbidden, action.StatusCode);
        Assert.Contains("User \"guest\" cannot", await action.Content.ReadAsStringAsync());
    }

    private Task<Kubectl> KubectlAsync() => Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
}
