using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Client;
using ControlPlane.Tooling.Applying;
using ControlPlane.Tooling.Messages;

namespace ControlPlane.Commands.Access;

/// <summary>
/// The objects behind <c>controlplane dashboard token</c>: a ServiceAccount that is bound to the role <c>view</c>.
/// </summary>
/// <param name="namespace">The namespace that the tokens can read, or null for all.</param>
internal sealed class DashboardTokens(Cluster cluster, string? @namespace)
{
    /// <summary>The label on these objects. Its value is the tokens' name.</summary>
    private const string Label = "controlplane.dev/dashboard-token";

    private const string RbacGroup = "rbac.authorization.k8s.io";

    // Covers the cluster-scoped kinds that a dashboard needs and that "view" omits.
    private const string ClusterRole = "controlplane:dashboard-token";

    private const string ClusterPrefix = "cluster-dashboard-";

    private static readonly WriteQuery Write = new("controlplane-dashboard-token") { Force = true };

    private string[] Roles => @namespace is null ? ["view", ClusterRole] : ["view"];

    public async Task<(string Token, string Expires)> IssueAsync(
        string name, TimeSpan lifetime, CancellationToken cancellationToken)
    {
        await new UserApi(cluster.Connection).RequireRbacAsync(cancellationToken);
        var account = AccountOf(name);
        if (!await IsOursAsync(name, cancellationToken)) await ApplyAsync(account, name, [], cancellationToken);
        if (@namespace is null)
        {
            var rules = new JsonArray(Rule("", "nodes"), Rule("controlplane.dev", "queues"));
            await ApplyAsync(
                new(Rbac("ClusterRole"), null, ClusterRole), "", new() { ["rules"] = rules }, cancellationToken);
        }

        foreach (var role in Roles)
        {
            await ApplyAsync(BindingOf(name, role), name, new()
            {
                ["roleRef"] = new JsonObject { ["apiGroup"] = RbacGroup, ["kind"] = "ClusterRole", ["name"] = role },
                ["subjects"] = new JsonArray(new JsonObject
                {
                    ["kind"] = "ServiceAccount",
                    ["namespace"] = account.Namespace,
                    ["name"] = account.Name,
                }),
            }, cancellationToken);
        }

        var request = new JsonObject
        {
            ["spec"] = new JsonObject { ["expirationSeconds"] = (long)lifetime.TotalSeconds },
        };
        var response = JsonNode.Parse(await cluster.Connection.FetchAsync(HttpMethod.Post,
            $"/api/v1/namespaces/{Uri.EscapeDataString(account.Namespace!)}/serviceaccounts/{account.Name}/token",
            Manifests.Bytes(request), cancellationToken: cancellationToken));
        return (response.Text("status", "token"), response.Text("status", "expirationTimestamp"));
    }

    /// <summary>Returns each name with its namespace and the time of its first token.</summary>
    public async Task<List<string[]>> ListAsync(CancellationToken cancellationToken)
    {
        var accounts = await cluster.Client.ListAsync(
            ServiceAccount.Resource, new(@namespace, Label), cancellationToken);
        return [.. from account in accounts.Items
            let metadata = account.ToDocument().Metadata()
            let isClusterWide = account.Name.StartsWith(ClusterPrefix, StringComparison.Ordinal)
            select new[]
            {
                metadata.Text("labels", Label), isClusterWide ? "<all>" : account.Namespace!,
                metadata.Text("creationTimestamp"),
            }];
    }

    /// <returns>False if there is no such name.</returns>
    public async Task<bool> RevokeAsync(string name, CancellationToken cancellationToken)
    {
        if (!await IsOursAsync(name, cancellationToken)) return false;
        // Deleting the account revokes its tokens, and a later account with this name has another UID.
        foreach (var key in Roles.Select(role => BindingOf(name, role)).Prepend(AccountOf(name)))
        {
            // A binding is missing if an earlier command failed before it created it.
            await cluster.Client.DeleteIfExistsAsync(key, cancellationToken);
        }

        return true;
    }

    private static ResourceDescriptor Rbac(string kind) => KindTable.Served.Get(new(RbacGroup, "v1", kind));

    private static JsonObject Rule(string group, string resource) => new()
    {
        ["apiGroups"] = new JsonArray(group),
        ["resources"] = new JsonArray(resource),
        ["verbs"] = new JsonArray("get", "list", "watch"),
    };

    // Whoever can create pods in a namespace can use its accounts, so a cluster-wide one is stored in kube-system.
    private ResourceKey AccountOf(string name) => @namespace is null
        ? new(ServiceAccount.Resource, "kube-system", ClusterPrefix + name)
        : new(ServiceAccount.Resource, @namespace, $"dashboard-{name}");

    private ResourceKey BindingOf(string name, string role) => new(
        Rbac(@namespace is null ? "ClusterRoleBinding" : "RoleBinding"), @namespace,
        $"{ClusterRole}:{name}:{(role == ClusterRole ? "cluster" : role)}");

    /// <returns>False if the account does not exist.</returns>
    /// <exception cref="CommandException">Someone else created it, so it may have other permissions.</exception>
    private async Task<bool> IsOursAsync(string name, CancellationToken cancellationToken)
    {
        var key = AccountOf(name);
        if (await cluster.Client.FindAsync(key, cancellationToken) is not { } account) return false;
        if (account.ToDocument().Text("metadata", "labels", Label) == name) return true;
        throw new CommandException(
            $"the ServiceAccount {key.Namespace}/{key.Name} was not created by this command; choose another NAME");
    }

    private Task<ResourceObject> ApplyAsync(
        ResourceKey key, string name, JsonObject document, CancellationToken cancellationToken)
    {
        document["apiVersion"] = key.Resource.Kind.ApiVersion;
        document["kind"] = key.Resource.Kind.Kind;
        document["metadata"] = new JsonObject { ["name"] = key.Name, ["labels"] = new JsonObject { [Label] = name } };
        return cluster.Client.PatchAsync(
            key, null, PatchKind.Apply, Manifests.Bytes(document), Write, cancellationToken);
    }
}
