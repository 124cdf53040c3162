using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Patches;
using ControlPlane.Applying;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Access;

/// <summary>A ServiceAccount that a command creates, binds to roles and issues tokens for.</summary>
/// <param name="Label">The key of the label that marks the command's objects.</param>
/// <param name="Owner">That label's value.</param>
internal sealed record OwnedAccount(Cluster Cluster, ResourceKey Key, string Label, string Owner, string FieldManager)
{
    private const string RbacGroup = "rbac.authorization.k8s.io";

    public static ResourceDescriptor Rbac(string kind) => KindTable.Served.Get(new(RbacGroup, "v1", kind));

    /// <exception cref="UserException">Someone else created it, so it may have other permissions.</exception>
    public async Task<bool> ExistsAsync(CancellationToken cancellationToken)
    {
        if (await Cluster.Client.FindAsync(Key, cancellationToken) is not { } account) return false;
        if (account.ToDocument().Text("metadata", "labels", Label) == Owner) return true;
        throw new UserException($"the ServiceAccount {Key.Namespace}/{Key.Name} was not created by this command; "
            + "choose another name, or delete it");
    }

    public async Task EnsureAsync(CancellationToken cancellationToken)
    {
        await new UserApi(Cluster.Connection).RequireRbacAsync(cancellationToken);
        if (!await ExistsAsync(cancellationToken)) await ApplyAsync(Key, [], cancellationToken);
    }

    /// <param name="role">The name of a ClusterRole.</param>
    public Task BindAsync(ResourceKey binding, string role, CancellationToken cancellationToken)
    {
        var subject = new JsonObject
        {
            ["kind"] = "ServiceAccount",
            ["namespace"] = Key.Namespace,
            ["name"] = Key.Name,
        };
        var document = new JsonObject
        {
            ["roleRef"] = new JsonObject { ["apiGroup"] = RbacGroup, ["kind"] = "ClusterRole", ["name"] = role },
            ["subjects"] = new JsonArray(subject),
        };
        return ApplyAsync(binding, document, cancellationToken);
    }

    public async Task<(string Token, string Expires)> IssueTokenAsync(
        TimeSpan lifetime, CancellationToken cancellationToken)
    {
        var request = new JsonObject
        {
            ["spec"] = new JsonObject { ["expirationSeconds"] = (long)lifetime.TotalSeconds },
        };
        var response = JsonNode.Parse(await Cluster.Connection.FetchAsync(HttpMethod.Post,
            $"/api/v1/namespaces/{Uri.EscapeDataString(Key.Namespace!)}/serviceaccounts/{Key.Name}/token",
            Manifests.Bytes(request), cancellationToken: cancellationToken));
        return (response.Text("status", "token"), response.Text("status", "expirationTimestamp"));
    }

    /// <summary>Applies an object with the label.</summary>
    public Task ApplyAsync(ResourceKey key, JsonObject document, CancellationToken cancellationToken)
    {
        document["apiVersion"] = key.Resource.Kind.ApiVersion;
        document["kind"] = key.Resource.Kind.Kind;
        document["metadata"] = new JsonObject { ["name"] = key.Name, ["labels"] = new JsonObject { [Label] = Owner } };
        var write = new WriteQuery(FieldManager) { Force = true };
        return Cluster.Client.PatchAsync(
            key, null, PatchKind.Apply, Manifests.Bytes(document), write, cancellationToken);
    }
}
