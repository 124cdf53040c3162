using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Cli.Access;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;

namespace ControlPlane.Cli.Apps;

/// <summary><c>controlplane app credential</c>: the kubeconfigs with which CI deploys and promotes (ADR 215).</summary>
internal sealed class CiCredential(AppSession app, CancellationToken stop)
{
    private static readonly TimeSpan LifetimeMin = TimeSpan.FromMinutes(10);

    private readonly Cluster _cluster = app.Cluster;
    private readonly CiBindings _bindings = new(app.Store);
    private readonly UserApi _users = new(app.Cluster.Connection);
    private readonly TerminalWriter _notes = app.Terminal.Error;

    /// <param name="targets">The namespaces to promote to, in the order in which a release reaches them.</param>
    public async Task PrintAsync(string[] targets, TimeSpan lifetime)
    {
        if (lifetime < LifetimeMin) throw new InputException("--ttl must be at least 10m");
        List<string> namespaces = [.. targets.Prepend(app.Store.Namespace).Distinct()];

        // Anyone with "edit" in a namespace can use or delete its accounts, so this is in the most trusted one.
        var key = CiIdentity.AccountOf(namespaces[^1], app.Store.Name);
        var account = new OwnedAccount(_cluster, key, CiIdentity.Label, app.Store.Name, "controlplane-app-credential");
        var authority = await _users.AuthorityAsync(stop);
        var (token, expires, revocation) = await IssueAsync(account, namespaces, lifetime);
        foreach (var @namespace in namespaces) await ReportLevelAsync(@namespace);
        var servers = _cluster.ServersForKubeConfig;
        var kubeconfig = KubeConfigWriter.ToYaml(
            "controlplane", key.Name, servers, authority, token: token, @namespace: namespaces[0]);
        app.Terminal.WriteSecret(kubeconfig.TrimEnd().Split('\n'));
        _notes.WriteLine($"This kubeconfig has the role edit in {string.Join(" and ", namespaces)} until {expires}.");
        _notes.WriteLine($"To revoke it: controlplane {revocation}");
        if (servers.All(server => server.IsLoopback))
        {
            _notes.WriteLine($"warning: the server address {servers[0].Authority} works only on this host");
        }
    }

    public async Task ListAsync(bool isJson)
    {
        var grants = await _bindings.ListAsync(stop);
        if (isJson)
        {
            app.Terminal.Out.WriteJson(JsonOutput.ListOf(grants.Select(grant => new JsonObject
            {
                ["id"] = grant.Identity.Id,
                ["namespaces"] = JsonOutput.ArrayOf(grant.Namespaces.Split(',')),
                ["expires"] = grant.Expires,
            })));
            return;
        }

        var rows = grants.Select(grant => new[] { grant.Identity.Id, grant.Namespaces, grant.Expires });
        if (grants.Count == 0) _notes.WriteLine($"{app.Store.Name} has no credentials with an ID.");
        else new TablePrinter(app.Terminal.Out).Print([["ID", "NAMESPACES", "EXPIRES"], .. rows]);
    }

    public async Task RevokeAsync(string id)
    {
        await _bindings.RevokeAsync(id, stop);
        app.Terminal.Out.WriteLine($"Revoked {id}. If it has leaked, also replace the Secrets of its namespaces.");
    }

    private async Task<Issued> IssueAsync(OwnedAccount account, List<string> namespaces, TimeSpan lifetime)
    {
        var home = namespaces[^1];
        var name = app.Store.Name;
        var hasAccount = await account.ExistsAsync(stop);
        foreach (var shared in namespaces.Select(one => _bindings.SharedKeyOf(home, one)))
        {
            if (await _cluster.Client.FindAsync(shared, stop) is null) continue;
            if (!hasAccount)
            {
                // It is left from a revoked credential, and would apply to the new account.
                await _cluster.Client.DeleteIfExistsAsync(shared, stop);
                continue;
            }

            _notes.WriteLine($"warning: an older credential's account has edit in {shared.Namespace}, and this one "
                + $"can get tokens for it. Once CI has switched: controlplane delete rolebinding {shared.Name} "
                + $"-n {shared.Namespace}");
        }

        await account.EnsureAsync(stop);
        var seconds = (long)lifetime.TotalSeconds;
        var request = new JsonObject { ["namespace"] = home, ["app"] = name, ["lifetimeSeconds"] = seconds };
        var response = JsonNode.Parse(await _cluster.Connection.FetchAsync(
            HttpMethod.Post, CiIdentity.TokensPath, JsonBytes.Of(request), cancellationToken: stop));
        var identity = new CiIdentity(home, name, response.Text("id"));
        await _bindings.GrantAsync(identity, namespaces, response.Text("expires"), stop);
        var revocation = $"app credential -a {name} -n {namespaces[0]} --revoke {identity.Id}";
        return new(response.Text("token"), response.Text("expires"), revocation);
    }

    private async Task ReportLevelAsync(string @namespace)
    {
        var remedy = $"kubectl label --overwrite namespace {@namespace} {UserApi.PodSecurityLabel}=baseline";
        var risk = $"warning: through a privileged pod in {@namespace}, this credential can be root on the nodes. "
            + $"To prevent that, an administrator runs: {remedy}";
        try
        {
            var level = await _users.PodSecurityLevelAsync(@namespace, stop);
            var isOpen = level is "" or "privileged";
            _notes.WriteLine(isOpen ? risk : $"Pods in {@namespace} must meet the Pod Security level {level}.");
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            _notes.WriteLine($"Pods in {@namespace} must meet its Pod Security level, which you may not read.");
        }
    }

    /// <param name="Revocation">The arguments of the command that revokes it.</param>
    private sealed record Issued(string Token, string Expires, string Revocation);
}
