using System.Text;
using System.Text.Json;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>The ServiceAccount with which benchmarks send their load.</summary>
internal static class LoadAccount
{
    /// <summary>The token is bound to a pod, so that each request checks two objects, as for a real workload.</summary>
    public static async Task<string> CreateTokenAsync(string url, string pki)
    {
        const string Core = "/api/v1/namespaces/default", Rbac = "/apis/rbac.authorization.k8s.io/v1";
        using var admin = new ApiConnection(url, pki, connectSecondsMax: 30);
        foreach (var (path, fields) in new[]
        {
            ($"{Rbac}/clusterroles", """
                "rules":[{"apiGroups":["","apps"],"resources":["configmaps","pods","nodes","deployments"],
                "verbs":["create","get","patch","list","watch"]}]
                """),
            ($"{Rbac}/clusterrolebindings", """
                "roleRef":{"kind":"ClusterRole","name":"load"},
                "subjects":[{"kind":"ServiceAccount","name":"load","namespace":"default"}]
                """),
            ($"{Core}/serviceaccounts", """ "secrets":[] """),
            ($"{Core}/pods", """ "spec":{"serviceAccountName":"load","containers":[{"name":"c","image":"i"}]} """),
        })
        {
            await admin.CreateAsync(path, $$"""{"metadata":{"name":"load"}, {{fields}} }""", default);
        }

        using var request = new StringContent(
            """{"spec":{"expirationSeconds":86400,"boundObjectRef":{"apiVersion":"v1","kind":"Pod","name":"load"}}}""",
            Encoding.UTF8, "application/json");
        using var response =
            await admin.SendAsync(HttpMethod.Post, $"{Core}/serviceaccounts/load/token", request, default);
        var issued = JsonElement.Parse(await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync());
        return issued.GetProperty("status").GetProperty("token").GetString()!;
    }
}
