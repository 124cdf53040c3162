using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Client.Http;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Cli.Access;

/// <summary>The requests behind <c>controlplane user</c>. A null namespace means the cluster scope.</summary>
internal sealed class UserApi(ApiConnection connection)
{
    public const string PodSecurityLabel = "pod-security.kubernetes.io/enforce";
    public const string QueueViewer = "controlplane:queue-viewer";

    private const string RbacGroup = "rbac.authorization.k8s.io", Rbac = $"/apis/{RbacGroup}/v1";
    private const string Records = $"/api/v1/namespaces/{UserRecords.Namespace}/configmaps";

    /// <exception cref="UserException">The server has no RBAC.</exception>
    public Task RequireRbacAsync(CancellationToken cancellationToken) => GetAsync(Rbac, cancellationToken);

    /// <exception cref="UserException">The ClusterRole does not exist.</exception>
    public async Task RequireRoleAsync(string role, CancellationToken cancellationToken)
    {
        var roles = (await GetAsync($"{Rbac}/clusterroles", cancellationToken))
            .Items("items").Select(item => item.Text("metadata", "name")).ToList();
        if (roles.Contains(role)) return;
        throw new UserException($"--role: no ClusterRole \"{role}\"{Hints.DidYouMean(role, roles)}; use view, "
            + "edit, admin or another name from `controlplane get clusterroles`");
    }

    /// <summary>Returns the level that a namespace enforces, or "" if it has none.</summary>
    public async Task<string> PodSecurityLevelAsync(string @namespace, CancellationToken cancellationToken) =>
        (await GetAsync(NamespacePath(@namespace), cancellationToken)).Text("metadata", "labels", PodSecurityLabel);

    /// <summary>Returns the CA certificates in PEM.</summary>
    public async Task<string> AuthorityAsync(CancellationToken cancellationToken) =>
        connection.Config.CertificateAuthorities is { Count: > 0 } trusted
            ? trusted.ExportCertificatePems()
            : Encoding.UTF8.GetString(
                await connection.FetchAsync(HttpMethod.Get, "/cacerts", cancellationToken: cancellationToken));

    public async Task<(string Token, string Expires)> IssueTokenAsync(
        string user, TimeSpan lifetime, CancellationToken cancellationToken)
    {
        var response = await SendAsync(HttpMethod.Post, UserRecords.TokensPath,
            new() { ["user"] = user, ["lifetimeSeconds"] = (long)lifetime.TotalSeconds }, cancellationToken);
        var expires = response.Text("expires");
        var annotations = new JsonObject
        {
            [CredentialRules.ExpiresAnnotation] = expires,
            [CredentialRules.IssuedAnnotation] = Timestamps.Format(TimeProvider.System.GetUtcNow()),
        };
        await SendAsync(HttpMethod.Patch, $"{Records}/{UserRecords.KeyOf(user).Name}",
            new() { ["metadata"] = new JsonObject { ["annotations"] = annotations } }, cancellationToken);
        return (response.Text("token"), expires);
    }

    public async Task BindAsync(
        string user, string role, string? @namespace, CancellationToken cancellationToken, bool isDryRun = false)
    {
        var query = isDryRun ? "?dryRun=All" : "";
        var binding = new JsonObject
        {
            ["metadata"] = new JsonObject
            {
                ["name"] = $"controlplane:user:{user}:{role}",
                ["labels"] = new JsonObject { [UserRecords.Label] = UserRecords.IdOf(user) },
            },
            ["roleRef"] = new JsonObject { ["apiGroup"] = RbacGroup, ["kind"] = "ClusterRole", ["name"] = role },
            ["subjects"] = new JsonArray(
                new JsonObject { ["apiGroup"] = RbacGroup, ["kind"] = "User", ["name"] = user }),
        };
        try
        {
            await SendAsync(HttpMethod.Post, BindingsPath(@namespace) + query, binding, cancellationToken);
        }
        catch (ApiException exists) when (exists.IsAlreadyExists)
        {
            await SendAsync(HttpMethod.Patch, PathOf(@namespace, binding) + query, binding, cancellationToken);
        }
    }

    /// <summary>
    /// Returns the default namespace for a user's next kubeconfig. A further role never moves it. Call it before
    /// granting that role.
    /// </summary>
    /// <param name="earlier">
    /// That of the kubeconfig that is replaced. Bindings alone must not choose it, because any team can bind any user.
    /// </param>
    public async Task<string?> DefaultNamespaceAsync(
        string user, string? @namespace, string? earlier, CancellationToken cancellationToken)
    {
        if (earlier is null) return @namespace;
        var hasRoleThere = (await BindingsAsync(cancellationToken)).Exists(binding => Names(binding, user)
            && (NamespaceOf(binding) ?? earlier) == earlier && binding.Text("roleRef", "name") != QueueViewer);
        return hasRoleThere ? earlier : @namespace;
    }

    /// <summary>Returns each user's name, creation time and roles.</summary>
    public async Task<List<ListedUser>> ListAsync(CancellationToken cancellationToken)
    {
        var records = await GetAsync($"{Records}?labelSelector={UserRecords.Label}", cancellationToken);
        var bindings = await BindingsAsync(cancellationToken);
        return [.. from record in records.Items("items")
            let user = record.Text("data", "user")
            where record.Text("metadata", "name") == UserRecords.KeyOf(user).Name
            let roles = bindings.Where(binding => Names(binding, user))
                .Select(binding => (binding.Text("roleRef", "name"), NamespaceOf(binding)))
            orderby user
            select new ListedUser(user, record.Text("metadata", "creationTimestamp"), [.. roles],
                record.TextOrNull("metadata", "annotations", CredentialRules.ExpiresAnnotation))];
    }

    /// <returns>False if there is no such user.</returns>
    public Task<bool> DeleteRecordAsync(string user, CancellationToken cancellationToken) =>
        DeleteAsync($"{Records}/{UserRecords.KeyOf(user).Name}", cancellationToken);

    /// <summary>Deletes the bindings that <see cref="BindAsync"/> created.</summary>
    /// <returns>The other bindings that name the user.</returns>
    public async Task<List<string>> UnbindAsync(string user, CancellationToken cancellationToken)
    {
        var remaining = new List<string>();
        foreach (var binding in (await BindingsAsync(cancellationToken)).Where(binding => Names(binding, user)))
        {
            var @namespace = NamespaceOf(binding);
            var name = binding.Text("metadata", "name");
            if (binding.Text("metadata", "labels", UserRecords.Label) == UserRecords.IdOf(user))
            {
                await DeleteAsync(PathOf(@namespace, binding), cancellationToken);
            }
            else remaining.Add(@namespace is null ? $"ClusterRoleBinding {name}" : $"RoleBinding {@namespace}/{name}");
        }

        return remaining;
    }

    private static bool Names(JsonObject binding, string user) =>
        binding.Items("subjects").Any(subject => subject.Text("kind") == "User" && subject.Text("name") == user);

    private static string? NamespaceOf(JsonObject binding) => binding.TextOrNull("metadata", "namespace");

    private static string NamespacePath(string name) => $"/api/v1/namespaces/{Uri.EscapeDataString(name)}";

    private static string BindingsPath(string? @namespace) => @namespace is null
        ? $"{Rbac}/clusterrolebindings" : $"{Rbac}/namespaces/{Uri.EscapeDataString(@namespace)}/rolebindings";

    private static string PathOf(string? @namespace, JsonObject binding) =>
        $"{BindingsPath(@namespace)}/{Uri.EscapeDataString(binding.Text("metadata", "name"))}";

    private async Task<List<JsonObject>> BindingsAsync(CancellationToken cancellationToken) =>
    [
        .. (await GetAsync(BindingsPath(null), cancellationToken)).Items("items"),
        .. (await GetAsync($"{Rbac}/rolebindings", cancellationToken)).Items("items"),
    ];

    private async Task<bool> DeleteAsync(string path, CancellationToken cancellationToken) =>
        await connection.FetchAsync(HttpMethod.Delete, path, cancellationToken: cancellationToken).OrNullIfNotFound()
            is not null;

    private async Task<JsonNode?> GetAsync(string path, CancellationToken cancellationToken)
    {
        try
        {
            return JsonNode.Parse(
                await connection.FetchAsync(HttpMethod.Get, path, cancellationToken: cancellationToken));
        }
        catch (ApiException missing) when (missing.IsNotFound && path.StartsWith(Rbac, StringComparison.Ordinal))
        {
            throw new UserException($"server {connection.CurrentServer.Authority} has no RBAC; upgrade it first");
        }
    }

    private async Task<JsonNode?> SendAsync(
        HttpMethod method, string path, JsonObject body, CancellationToken cancellationToken) =>
        JsonNode.Parse(await connection.FetchAsync(method, path, Encoding.UTF8.GetBytes(body.ToJsonString()),
            method == HttpMethod.Patch ? "application/merge-patch+json" : "application/json",
            cancellationToken: cancellationToken));
}
