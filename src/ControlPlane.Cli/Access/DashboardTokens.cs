using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Access;

/// <param name="Namespace">Null for all.</param>
internal sealed record DashboardToken(string Name, string? Namespace, string Created);

/// <summary>
/// The objects behind <c>controlplane dashboard token</c>: a ServiceAccount that is bound to the role <c>view</c>.
/// </summary>
/// <param name="namespace">The namespace that the tokens can read, or null for all.</param>
internal sealed class DashboardTokens(Cluster cluster, string? @namespace)
{
    /// <summary>The label on these objects. Its value is the tokens' name.</summary>
    private const string Label = "controlplane.dev/dashboard-token";

    // Covers the cluster-scoped kinds that a dashboard needs and that "view" omits.
    private const string ClusterRole = "controlplane:dashboard-token";

    private const string ClusterPrefix = "cluster-dashboard-";

    private string[] Roles => @namespace is null ? ["view", ClusterRole] : ["view"];

    public async Task<(string Token, string Expires)> IssueAsync(
        string name, TimeSpan lifetime, CancellationToken cancellationToken)
    {
        var account = AccountOf(name);
        await account.EnsureAsync(cancellationToken);
        if (@namespace is null)
        {
            var rules = new JsonArray(Rule("", "nodes"), Rule("controlplane.dev", "queues"));
            var key = new ResourceKey(OwnedAccount.Rbac("ClusterRole"), null, ClusterRole);
            await (account with { Owner = "" }).ApplyAsync(key, new() { ["rules"] = rules }, cancellationToken);
        }

        foreach (var role in Roles) await account.BindAsync(BindingOf(name, role), role, cancellationToken);
        return await account.IssueTokenAsync(lifetime, cancellationToken);
    }

    /// <summary>Returns each name with its namespace and the time of its first token.</summary>
    public async Task<List<DashboardToken>> ListAsync(CancellationToken cancellationToken)
    {
        var accounts = await cluster.Client.ListAsync(
            ServiceAccount.Resource, new(@namespace, Label), cancellationToken);
        return [.. from account in accounts.Items
            let metadata = account.ToDocument().Metadata()
            let isClusterWide = account.Name.StartsWith(ClusterPrefix, StringComparison.Ordinal)
            select new DashboardToken(metadata.Text("labels", Label), isClusterWide ? null : account.Namespace,
                metadata.Text("creationTimestamp"))];
    }

    /// <returns>False if there is no such name.</returns>
    public async Task<bool> RevokeAsync(string name, CancellationToken cancellationToken)
    {
        var account = AccountOf(name);
        if (!await account.ExistsAsync(cancellationToken)) return false;
        // Deleting the account revokes its tokens, and a later account with this name has another UID.
        foreach (var key in Roles.Select(role => BindingOf(name, role)).Prepend(account.Key))
        {
            // A binding is missing if an earlier command failed before it created it.
            await cluster.Client.DeleteIfExistsAsync(key, cancellationToken);
        }

        return true;
    }

    private static JsonObject Rule(string group, string resource) => new()
    {
        ["apiGroups"] = new JsonArray(group),
        ["resources"] = new JsonArray(resource),
        ["verbs"] = new JsonArray("get", "list", "watch"),
    };

    // Whoever can create pods in a namespace can use its accounts, so a cluster-wide one is stored in kube-system.
    private OwnedAccount AccountOf(string name)
    {
        ResourceKey key = @namespace is null
            ? new(ServiceAccount.Resource, "kube-system", ClusterPrefix + name)
            : new(ServiceAccount.Resource, @namespace, $"dashboard-{name}");
        return new(cluster, key, Label, name, "controlplane-dashboard-token");
    }

    private ResourceKey BindingOf(string name, string role) => new(
        OwnedAccount.Rbac(@namespace is null ? "ClusterRoleBinding" : "RoleBinding"), @namespace,
        $"{ClusterRole}:{name}:{(role == ClusterRole ? "cluster" : role)}");
}
